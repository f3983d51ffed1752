/** Uses SQS with the AWS SDK for JavaScript, which connects to the host in a queue's URL. */

const assert = require("node:assert/strict");
const process = require("node:process");
const { QueueDoesNotExist, SQS } = require("@aws-sdk/client-sqs");

async function main() {
  const sqs = new SQS({ maxAttempts: 1 });
  const { QueueUrl } = await sqs.createQueue({
    QueueName: "js.fifo",
    Attributes: { FifoQueue: "true" },
  });
  assert.equal(new URL(QueueUrl).origin, process.env.AWS_ENDPOINT_URL);
  await assert.rejects(sqs.getQueueUrl({ QueueName: "missing" }), QueueDoesNotExist);
  const polling = sqs.receiveMessage({
    QueueUrl,
    WaitTimeSeconds: 20,
    MessageAttributeNames: ["All"],
  });
  // The SDK verifies the MD5 of each body.
  const { Successful } = await sqs.sendMessageBatch({
    QueueUrl,
    Entries: [{
      Id: "1",
      MessageBody: "ä 😀\n",
      MessageGroupId: "group",
      MessageDeduplicationId: "1",
      MessageAttributes: { bytes: { DataType: "Binary", BinaryValue: Uint8Array.of(0, 255) } },
    }],
  });
  assert.equal(Successful.length, 1);
  const { Messages: [{ Body, MessageAttributes, ReceiptHandle }] } = await polling;
  assert.deepEqual([Body, [...MessageAttributes.bytes.BinaryValue]], ["ä 😀\n", [0, 255]]);
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
  await sqs.deleteQueue({ QueueUrl });
}

main();
