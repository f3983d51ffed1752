"""Uploads many small files as one archive with MinIO's Python client."""

import hashlib
import io
import os

import urllib3
from minio import Minio
from minio.commonconfig import SnowballObject

BUCKET = "snowball"
CONTENTS = {
    **{f"logs/{n:04}.txt": b"line\n" * n for n in range(int(os.environ["FILES"]))},
    "größe/" + "long" * 50: b"not ASCII",
    "large.bin": hashlib.shake_128(b"large").digest(7 * 1024 * 1024),
}

endpoint = urllib3.util.parse_url(os.environ["ENDPOINT"])
client = Minio(
    endpoint.netloc,
    "minioadmin",
    "minioadmin",
    secure=endpoint.scheme == "https",
    http_client=urllib3.PoolManager(ca_certs=os.environ.get("AUTHORITY"), retries=False),
)


def archived():
    for key, content in CONTENTS.items():
        yield SnowballObject(key, data=io.BytesIO(content), length=len(content))


client.make_bucket(BUCKET)
for compression in False, True:
    result = client.upload_snowball_objects(BUCKET, archived(), compression=compression)
    stored = {item.object_name: item for item in client.list_objects(BUCKET, recursive=True)}
    assert stored.keys() == CONTENTS.keys(), stored.keys() ^ CONTENTS.keys()
    for key, content in CONTENTS.items():
        assert stored[key].etag == hashlib.md5(content).hexdigest(), key
        client.remove_object(BUCKET, key)
    assert result.object_name not in stored
