"""A suite of 200 small tests. bench/python.ts runs it once for each value of SUBJECT.

Every subject starts each test empty, and reuses one boto3 client for the whole session.
"""

import os
import socket
import subprocess
import sys
import time
from urllib.request import Request, urlopen

import boto3
import pytest
from botocore.exceptions import ClientError

BODY = b"x" * 1024


def create_client(url=None):
    return boto3.Session("testing", "testing", region_name="us-east-1").client(
        "s3", endpoint_url=url
    )


@pytest.fixture
def with_zs3(zs3):
    return zs3.client


@pytest.fixture(scope="session")
def moto_server():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    command = [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(port)]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as server:
        try:
            url = f"http://127.0.0.1:{port}"
            client = create_client(url)
            deadline = time.monotonic() + 60
            while not is_listening(port):
                assert server.poll() is None, "moto's server ended"
                assert time.monotonic() < deadline, "moto's server did not start"
                time.sleep(0.01)
            yield url, client
        finally:
            server.kill()


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture
def with_moto_server(moto_server):
    url, client = moto_server
    urlopen(Request(f"{url}/moto-api/reset", method="POST")).close()
    return client


@pytest.fixture(scope="session")
def moto_in_process():
    from moto import mock_aws

    with mock_aws() as mock:
        yield mock, create_client()


@pytest.fixture
def with_moto_in_process(moto_in_process):
    # Entering mock_aws for each test is more usual, but slower.
    mock, client = moto_in_process
    mock.reset()
    return client


@pytest.fixture
def s3(request):
    return request.getfixturevalue(f"with_{os.environ['SUBJECT']}")


@pytest.fixture(params=range(50))
def bucket(s3):
    s3.create_bucket(Bucket="uploads")
    return "uploads"


def test_round_trip(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=BODY)
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == BODY


def test_listing(s3, bucket):
    for key in ("in/a", "in/b", "out/c"):
        s3.put_object(Bucket=bucket, Key=key, Body=BODY)
    assert s3.list_objects_v2(Bucket=bucket, Prefix="in/")["KeyCount"] == 2


def test_copy(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=BODY, Metadata={"owner": "me"})
    s3.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/a")
    assert s3.head_object(Bucket=bucket, Key="b")["Metadata"] == {"owner": "me"}


def test_deletion(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=BODY)
    s3.delete_object(Bucket=bucket, Key="a")
    with pytest.raises(ClientError, match="NoSuchKey"):
        s3.get_object(Bucket=bucket, Key="a")
