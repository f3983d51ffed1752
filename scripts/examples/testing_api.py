"""Calls the HTTP API of a server that was started with `zs3 --testing`."""

import json
from urllib.request import Request, urlopen

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials


def testing(method, name, **fields):
    url = f"http://127.0.0.1:9000/_zs3/testing/{name}"
    body = json.dumps(fields).encode() if fields else None
    request = AWSRequest(method, url, data=body)
    S3SigV4Auth(Credentials("minioadmin", "minioadmin"), "s3", "us-east-1").add_auth(request)
    with urlopen(Request(url, body, dict(request.headers), method=method)) as response:
        return json.load(response)


testing("POST", "inject", operation="GetObject", times=1, fault={"kind": "cut"})
