"""Tests boto3's retries against injected faults. The manual's example defines `testing`."""

import io
import os

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

BUCKET = "uploads"


def connect(attempts=3, **options):
    retries = {"mode": "standard", "total_max_attempts": attempts}
    config = Config(retries=retries, **options)
    return boto3.client("s3", endpoint_url=os.environ["ENDPOINT"], config=config)


def inject(operation, fault, times=1):
    testing("POST", "inject", operation=operation, fault=fault, times=times)


def statuses(operation):
    requests = testing("GET", "requests")["requests"]
    return [each.get("status") for each in requests if each["operation"] == operation]


def error_of(call, **parameters):
    try:
        call(Bucket=BUCKET, **parameters)
    except ClientError as error:
        return error.response["Error"]["Code"]
    raise AssertionError("the call succeeded")


s3 = connect()
body = os.urandom(300_000)
testing("POST", "reset")

inject("PutObject", "SlowDown")
inject("PutObject", {"kind": "cut"})
s3.put_object(Bucket=BUCKET, Key="a", Body=body)
assert statuses("PutObject") == [503, None, 200], statuses("PutObject")

# The transfer manager restarts a download whose body ends early.
inject("GetObject", {"kind": "cut"})
inject("GetObject", {"kind": "bandwidth", "bytesPerSecond": 3_000_000})
received = io.BytesIO()
s3.download_fileobj(BUCKET, "a", received)
assert received.getvalue() == body
assert statuses("GetObject") == [200, 200], statuses("GetObject")

inject("CopyObject", {"kind": "errorIn200"})
copied = s3.copy_object(Bucket=BUCKET, Key="b", CopySource=f"{BUCKET}/a")
assert copied["ResponseMetadata"]["RetryAttempts"] == 1
assert statuses("CopyObject") == [200, 200], statuses("CopyObject")

# The retry of a stored write adds a second version.
s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
inject("PutObject", {"kind": "errorAfterWrite"})
s3.put_object(Bucket=BUCKET, Key="twice", Body=b"text")
assert len(s3.list_object_versions(Bucket=BUCKET, Prefix="twice")["Versions"]) == 2

inject("HeadBucket", {"kind": "delay", "ms": 600_000})
# On a busy machine, the retries may time out too.
impatient = connect(attempts=10, read_timeout=2)
assert impatient.head_bucket(Bucket=BUCKET)["ResponseMetadata"]["RetryAttempts"] >= 1

inject("DeleteObject", "AccessDenied", times=3)
assert error_of(s3.delete_object, Key="a") == "AccessDenied"
assert statuses("DeleteObject") == [403], statuses("DeleteObject")
