"""Exercises typical boto3 calls. Raises AssertionError at the first unexpected result."""

import concurrent.futures
import hashlib
import io
import os
import urllib.error
import urllib.request
import ssl

import boto3
import botocore
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import ClientError

ENDPOINT = os.environ["ENDPOINT"]
BUCKET = "boto3"
MIB = 1024 * 1024
RETRY_NEVER = {"total_max_attempts": 1, "mode": "standard"}


def client(**config):
    return boto3.client(
        "s3", endpoint_url=ENDPOINT, config=Config(retries=RETRY_NEVER, **config)
    )


def pattern(length, seed=1):
    return hashlib.shake_128(bytes([seed])).digest(length)


def error_code(call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def objects(s3):
    """Uploads each kind of body. The checksum is a header over HTTP, and a trailer over HTTPS."""
    s3.create_bucket(Bucket=BUCKET)
    s3.get_waiter("bucket_exists").wait(Bucket=BUCKET)
    for key, body in [
        ("bytes", b"hello"),
        ("empty", b""),
        ("file", io.BytesIO(pattern(100_000))),
        ("signs +%&ü/日本", b"x" * 70_000),
    ]:
        content = body if isinstance(body, bytes) else body.getvalue()
        put = s3.put_object(Bucket=BUCKET, Key=key, Body=body, Metadata={"a": "b"})
        assert put["ETag"] == f'"{hashlib.md5(content).hexdigest()}"', put
        got = s3.get_object(Bucket=BUCKET, Key=key)
        assert got["Body"].read() == content
        assert got["Metadata"] == {"a": "b"}
    assert s3.head_object(Bucket=BUCKET, Key="bytes")["ContentLength"] == 5
    assert error_code(s3.get_object, Bucket=BUCKET, Key="missing") == "NoSuchKey"
    assert error_code(s3.head_object, Bucket=BUCKET, Key="missing") == "404"
    assert error_code(s3.list_objects_v2, Bucket="missing") == "NoSuchBucket"


def checksums(s3):
    algorithms = ["CRC32", "SHA1", "SHA256", "SHA512"]
    try:
        import awscrt  # noqa: F401  (the others need it)

        algorithms += ["CRC32C", "CRC64NVME", "XXHASH64", "XXHASH3", "XXHASH128"]
    except ImportError:
        pass
    for algorithm in algorithms:
        body = pattern(50_000)
        put = s3.put_object(
            Bucket=BUCKET, Key="sum", Body=io.BytesIO(body), ChecksumAlgorithm=algorithm
        )
        got = s3.get_object(Bucket=BUCKET, Key="sum", ChecksumMode="ENABLED")
        assert got["Body"].read() == body
        assert got[f"Checksum{algorithm}"] == put[f"Checksum{algorithm}"]
        two_parts = io.BytesIO(bytes(5 * MIB + 1))
        s3.upload_fileobj(
            two_parts,
            BUCKET,
            "sum",
            Config=TransferConfig(multipart_threshold=5 * MIB, multipart_chunksize=5 * MIB),
            ExtraArgs={"ChecksumAlgorithm": algorithm},
        )
        head = s3.head_object(Bucket=BUCKET, Key="sum", ChecksumMode="ENABLED")
        is_composite = head[f"Checksum{algorithm}"].endswith("-2")
        assert is_composite == (algorithm != "CRC64NVME"), head
    bad = error_code(
        s3.put_object, Bucket=BUCKET, Key="bad", Body=b"x", ChecksumCRC32="AAAAAA=="
    )
    assert bad == "BadDigest", bad
    bad = error_code(
        s3.put_object, Bucket=BUCKET, Key="bad", Body=b"x", ContentMD5="1B2M2Y8AsgTpgAmY7PhCfg=="
    )
    assert bad == "BadDigest", bad
    assert error_code(s3.head_object, Bucket=BUCKET, Key="bad") == "404"


def transfers(s3):
    """Runs multipart, multithreaded transfers with upload_fileobj and download_fileobj."""
    parts = TransferConfig(
        multipart_threshold=6 * MIB, multipart_chunksize=5 * MIB, max_concurrency=4
    )
    body = pattern(17 * MIB + 3)
    s3.upload_fileobj(
        io.BytesIO(body), BUCKET, "big", Config=parts, ExtraArgs={"ContentType": "x/y"}
    )
    back = io.BytesIO()
    s3.download_fileobj(BUCKET, "big", back, Config=parts)
    assert back.getvalue() == body
    head = s3.head_object(Bucket=BUCKET, Key="big")
    assert head["ETag"].endswith('-4"') and head["ContentType"] == "x/y", head
    s3.copy({"Bucket": BUCKET, "Key": "big"}, BUCKET, "big copy", Config=parts)
    assert s3.get_object(Bucket=BUCKET, Key="big copy")["Body"].read() == body


def listings(s3):
    keys = [f"list/{number:04}" for number in range(60)]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket=BUCKET, Key=key, Body=b"."), keys))
    for operation in ["list_objects", "list_objects_v2"]:
        pages = s3.get_paginator(operation).paginate(
            Bucket=BUCKET, Prefix="list/", PaginationConfig={"PageSize": 7}
        )
        assert [item["Key"] for page in pages for item in page["Contents"]] == keys
    deleted = s3.delete_objects(
        Bucket=BUCKET, Delete={"Objects": [{"Key": key} for key in keys]}
    )
    assert len(deleted["Deleted"]) == len(keys) and "Errors" not in deleted
    assert s3.list_objects_v2(Bucket=BUCKET, Prefix="list/")["KeyCount"] == 0


def settings(s3):
    """Reads every bucket setting, as account inventory tools do."""
    unnamed = set()
    for name in s3.meta.service_model.operation_names:
        shape = s3.meta.service_model.operation_model(name).input_shape
        if not name.startswith(("GetBucket", "ListBucket")) or "Bucket" not in shape.members:
            continue
        arguments = {"Bucket": BUCKET, **({"Id": "a"} if "Id" in shape.members else {})}
        code = error_code(getattr(s3, botocore.xform_name(name)), **arguments)
        if code is not None and not code.startswith("NoSuch") and "NotFound" not in code:
            unnamed.add((name, code))
    assert unnamed == set(), unnamed
    assert error_code(s3.get_object_lock_configuration, Bucket=BUCKET) == (
        "ObjectLockConfigurationNotFoundError"
    )
    assert error_code(s3.get_public_access_block, Bucket=BUCKET) == (
        "NoSuchPublicAccessBlockConfiguration"
    )
    stranger = {"Bucket": BUCKET, "ExpectedBucketOwner": "111122223333"}
    assert error_code(s3.delete_bucket_tagging, **stranger) == "AccessDenied"


def conditions(s3):
    s3.delete_object(Bucket=BUCKET, Key="lock")
    lock = {"Bucket": BUCKET, "Key": "lock", "Body": b"x", "IfNoneMatch": "*"}
    etag = s3.put_object(**lock)["ETag"]
    assert error_code(s3.put_object, **lock) == "PreconditionFailed"
    matching = {"Bucket": BUCKET, "Key": "lock", "Body": b"y"}
    assert error_code(s3.put_object, IfMatch='"0"', **matching) == "PreconditionFailed"
    s3.put_object(IfMatch=etag, **matching)
    assert s3.get_object(Bucket=BUCKET, Key="lock", IfNoneMatch=etag)["Body"].read() == b"y"


def presigned(s3, mark, signed_headers):
    """Uses presigned URLs. urllib adds a Content-Type, so the URL must be signed for it."""
    trust = ssl.create_default_context(cafile=os.environ.get("AWS_CA_BUNDLE"))
    target = {"Bucket": BUCKET, "Key": "signed ü(+)"}

    def send(operation, method, body=None, headers={}, **parameters):
        url = s3.generate_presigned_url(operation, {**target, **parameters})
        assert mark in url, url
        request = urllib.request.Request(url, body, headers, method=method)
        return urllib.request.urlopen(request, context=trust)

    headers = {"Content-Type": "text/x", **signed_headers}
    send("put_object", "PUT", b"by anyone", headers, ContentType="text/x", Metadata={"a": "b"})
    name = 'attachment; filename="Q&A +ü.txt"'.encode().decode("latin1")
    got = send("get_object", "GET", ResponseContentDisposition='attachment; filename="Q&A +ü.txt"')
    assert (got.read(), got.headers["content-disposition"]) == (b"by anyone", name)
    head = send("head_object", "HEAD").headers
    assert (head["content-type"], head["x-amz-meta-a"]) == ("text/x", "b")
    wrong = urllib.request.Request(s3.generate_presigned_url("get_object", target), method="HEAD")
    try:
        urllib.request.urlopen(wrong, context=trust)
        raise AssertionError("HEAD with a GET's URL")
    except urllib.error.HTTPError as error:
        assert error.code == 403, error
    target.pop("Key")
    assert b"<KeyCount>1</KeyCount>" in send("list_objects_v2", "GET", Prefix="signed").read()


def forms(s3, signature):
    """Uploads a form from generate_presigned_post, which defaults to Signature Version 2."""
    trust = ssl.create_default_context(cafile=os.environ.get("AWS_CA_BUNDLE"))
    body = pattern(100_000)

    def send(fields):
        boundary = "----boto3"
        parts = [f'name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items()]
        parts.append('name="file"; filename="a.bin"\r\n\r\n')
        head = "".join(f"--{boundary}\r\nContent-Disposition: form-data; {part}" for part in parts)
        form = head.encode() + body + f"\r\n--{boundary}--\r\n".encode()
        headers = {"Content-Type": f"multipart/form-data; boundary={boundary}"}
        request = urllib.request.Request(post["url"], form, headers, method="POST")
        return urllib.request.urlopen(request, context=trust)

    post = s3.generate_presigned_post(
        BUCKET,
        "forms/${filename}",
        Fields={"acl": "private", "x-amz-meta-a": "b"},
        Conditions=[{"acl": "private"}, {"x-amz-meta-a": "b"}, ["content-length-range", 1, 200_000]],
    )
    assert signature in post["fields"], post
    assert send(post["fields"]).status == 204
    got = s3.get_object(Bucket=BUCKET, Key="forms/a.bin")
    assert (got["Body"].read(), got["Metadata"]) == (body, {"a": "b"})
    for changed in [{signature: "AAAA"}, {"x-amz-meta-a": "c"}, {"x-amz-meta-b": "c"}]:
        try:
            send({**post["fields"], **changed})
            raise AssertionError(f"a form with {changed}")
        except urllib.error.HTTPError as error:
            assert error.code == 403, error


def resource():
    """Uses boto3's resource API."""
    bucket = boto3.resource("s3", endpoint_url=ENDPOINT).Bucket(BUCKET)
    bucket.Object("resource").put(Body=b"z")
    assert bucket.Object("resource").get()["Body"].read() == b"z"
    assert "resource" in [item.key for item in bucket.objects.all()]
    bucket.object_versions.delete()
    assert list(bucket.objects.all()) == []
    bucket.delete()


def versioned_bucket():
    """Empties and deletes a bucket of 1,000 versions, as the documentation of boto3 shows."""
    s3 = client()
    config = Config(retries=RETRY_NEVER)
    bucket = boto3.resource("s3", endpoint_url=ENDPOINT, config=config).Bucket("boto3-versions")
    bucket.create()
    bucket.Versioning().enable()

    def put(number):
        s3.put_object(Bucket=bucket.name, Key=f"key-{number % 100}", Body=str(number))

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(put, range(1000)))
    pages = bucket.object_versions.delete()
    assert [error for page in pages for error in page.get("Errors", [])] == []
    assert sum(len(page["Deleted"]) for page in pages) == 1000
    bucket.delete()
    assert error_code(s3.head_bucket, Bucket=bucket.name) == "404"


def appends(s3):
    """Appends with the default CRC32, which is a header over HTTP and a trailer over HTTPS."""
    at = {"Bucket": BUCKET, "Key": "app.log"}
    content = b""
    for size in [5, 1, 70_000, 300]:
        tail = pattern(size, size % 251)
        put = s3.put_object(**at, Body=tail, WriteOffsetBytes=len(content))
        content += tail
        assert put["Size"] == len(content), put
    assert error_code(s3.put_object, **at, Body=b"x", WriteOffsetBytes=5) == "InvalidWriteOffset"
    got = s3.get_object(**at, ChecksumMode="ENABLED")
    assert got["ETag"] == put["ETag"] and "ChecksumCRC32" in got, got
    assert got["Body"].read() == content
    s3.delete_object(**at)


def main():
    s3 = client()
    objects(s3)
    checksums(s3)
    if os.environ.get("APPENDS"):
        appends(s3)
    transfers(s3)
    listings(s3)
    settings(s3)
    conditions(s3)
    presigned(s3, "&Signature=", {})
    presigned(client(signature_version="s3v4"), "&X-Amz-Signature=", {"x-amz-meta-a": "b"})
    forms(s3, "signature")
    forms(client(signature_version="s3v4"), "x-amz-signature")
    objects_without_checksums = client(
        request_checksum_calculation="when_required", response_checksum_validation="when_required"
    )
    objects(objects_without_checksums)
    by_version_2 = client(signature_version="s3")
    for session in [objects, transfers, listings, conditions]:
        session(by_version_2)
    resource()
    versioned_bucket()
    print("boto3", boto3.__version__, "botocore", botocore.__version__, "ok")


main()
