"""Uses S3 and SQS on one endpoint with boto3, as an application for LocalStack does."""

import json
import os
import threading
import time

import boto3

endpoint = os.environ["AWS_ENDPOINT_URL"]
sqs = boto3.client("sqs", region_name="eu-west-1")
s3 = boto3.client("s3")


def find_arn(url):
    return sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]["QueueArn"]


def receive(url):
    [message] = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
    sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    return message["Body"]


dead = sqs.create_queue(QueueName="py-dead")["QueueUrl"]
policy = json.dumps({"deadLetterTargetArn": find_arn(dead), "maxReceiveCount": 3})
url = sqs.create_queue(QueueName="py", Attributes={"RedrivePolicy": policy})["QueueUrl"]
assert url.startswith(endpoint + "/"), url
assert sqs.get_queue_url(QueueName="py")["QueueUrl"] == url
assert sorted(sqs.list_queues(QueueNamePrefix="py")["QueueUrls"]) == [url, dead]
assert sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"] == [url]
assert find_arn(url).startswith("arn:aws:sqs:eu-west-1:"), find_arn(url)

try:
    sqs.get_queue_url(QueueName="missing")
    raise AssertionError("a missing queue was found")
except sqs.exceptions.QueueDoesNotExist:
    pass

# Set-ups have these spellings of a queue's URL in their configuration.
for spelling in [
    "http://sqs.eu-west-1.localhost.localstack.cloud:4566/000000000000/py",
    "http://localstack:4566/queue/eu-west-1/000000000000/py",
    "http://localhost:4566/queue/py",
    "py",
]:
    body = json.dumps({"QueueUrl": spelling}) + " <QueueUrl>ä+%20&😀</QueueUrl>"
    sqs.send_message(QueueUrl=spelling, MessageBody=body)
    assert receive(url) == body

sqs.send_message(QueueUrl=url, MessageBody="ä" * 100_000)
assert receive(url) == "ä" * 100_000

started = time.monotonic()
threading.Timer(1, lambda: sqs.send_message(QueueUrl=url, MessageBody="late")).start()
assert receive(url) == "late"
assert time.monotonic() - started >= 1

s3.create_bucket(Bucket="tables")
rule = {
    "QueueArn": find_arn(url),
    "Events": ["s3:ObjectCreated:*"],
    "Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": "my+data/year%3D2026/"}]}},
}
configuration = {"QueueConfigurations": [rule]}
s3.put_bucket_notification_configuration(Bucket="tables", NotificationConfiguration=configuration)
assert json.loads(receive(url))["Event"] == "s3:TestEvent"
s3.put_object(Bucket="tables", Key="my data/year=2025/a", Body=b"1")
s3.put_object(Bucket="tables", Key="my data/year=2026/a", Body=b"1")
assert json.loads(receive(url))["Records"][0]["s3"]["object"]["key"] == "my+data/year%3D2026/a"
sqs.delete_queue(QueueUrl=url)
