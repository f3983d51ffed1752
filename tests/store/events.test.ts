/** Tests the matching and validation of notification rules. */

import { assertEquals, assertThrows } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { eventRecord } from "../../src/jobs/events/message.ts";
import { parseNotificationXml } from "../../src/api/s3/notification/notification_rules.ts";
import { type EventName, matchesEvent } from "../../src/store/events.ts";

const ARN = "arn:minio:sqs::hook:webhook";

const MATCHES: readonly (readonly [string, string, string, EventName, string, boolean])[] = [
  ["ObjectCreated:*", "", "", "ObjectCreated:Put", "a", true],
  ["ObjectCreated:*", "", "", "ObjectRemoved:Delete", "a", false],
  ["ObjectCreated:Put", "", "", "ObjectCreated:Post", "a", false],
  ["ObjectCreated:Put", "a/", "", "ObjectCreated:Put", "a/b.jpg", true],
  ["ObjectCreated:Put", "a/", "", "ObjectCreated:Put", "b/a/b.jpg", false],
  ["ObjectCreated:Put", "", ".jpg", "ObjectCreated:Put", "a/b.jpg", true],
  ["ObjectCreated:Put", "", ".jpg", "ObjectCreated:Put", "a/b.jpeg", false],
  ["ObjectCreated:Put", "a", "a", "ObjectCreated:Put", "a", true],
];

Deno.test("a notification matches events by name, prefix and suffix", () => {
  for (const [event, prefix, suffix, name, key, isMeant] of MATCHES) {
    const filter = { events: [event], prefix, suffix };
    assertEquals(matchesEvent(filter, { name, key }), isMeant, JSON.stringify([filter, name, key]));
  }
});

function queue(content: string, kind = "Queue"): string {
  return `<${kind}Configuration><${kind}>${ARN}</${kind}>${content}</${kind}Configuration>`;
}

function rule(name: string, value: string): string {
  return `<FilterRule><Name>${name}</Name><Value>${value}</Value></FilterRule>`;
}

function filter(...rules: readonly string[]): string {
  return `<Filter><S3Key>${rules.join("")}</S3Key></Filter>`;
}

const PUT = "<Event>s3:ObjectCreated:Put</Event>";
const ALL = "<Event>s3:ObjectCreated:*</Event>";
const REMOVED = "<Event>s3:ObjectRemoved:*</Event>";

function parse(content: string) {
  const xml = `<NotificationConfiguration>${content}</NotificationConfiguration>`;
  return parseNotificationXml(new TextEncoder().encode(xml), (arn) => arn === ARN);
}

const REFUSED: readonly (readonly [content: string, code: string])[] = [
  [queue(""), "MalformedXML"],
  ["<QueueConfiguration><Event>s3:ObjectCreated:*</Event></QueueConfiguration>", "MalformedXML"],
  [queue("<Event>s3:ObjectCreated:Nothing</Event>"), "InvalidArgument"],
  [queue("<Event>ObjectCreated:Put</Event>"), "InvalidArgument"],
  [queue(PUT).replace("::hook:", "::other:"), "InvalidArgument"],
  [queue(PUT, "Topic"), "InvalidArgument"],
  [queue(PUT, "CloudFunction"), "InvalidArgument"],
  ["<EventBridgeConfiguration/>", "NotImplemented"],
  ["<Other/>", "MalformedXML"],
  [queue(PUT + filter(rule("infix", "a"))), "InvalidArgument"],
  [queue(PUT + filter(rule("prefix", "a"), rule("prefix", "b"))), "InvalidArgument"],
  [queue(PUT + filter(rule("prefix", "a".repeat(1025)))), "InvalidArgument"],
  [queue(`<Id>a</Id>${PUT}`) + queue(`<Id>a</Id>${REMOVED}`), "InvalidArgument"],
  [queue(PUT) + queue(PUT), "InvalidArgument"],
  [queue(PUT) + queue(ALL), "InvalidArgument"],
  [
    queue(PUT + filter(rule("prefix", "a"))) + queue(ALL + filter(rule("prefix", "a/b"))),
    "InvalidArgument",
  ],
  [
    queue(PUT + filter(rule("suffix", "jpg"))) + queue(ALL + filter(rule("prefix", "a"))),
    "InvalidArgument",
  ],
];

Deno.test("invalid notifications are rejected", () => {
  for (const [content, code] of REFUSED) {
    const error = assertThrows(() => parse(content), S3Error, undefined, content);
    assertEquals(error.code, code, content);
  }
});

Deno.test("notifications that do not overlap are accepted", () => {
  const ACCEPTED = [
    "",
    queue(PUT) + queue(REMOVED),
    queue(PUT + filter(rule("prefix", "a/"))) + queue(PUT + filter(rule("prefix", "b/"))),
    queue(PUT + filter(rule("Suffix", "jpg"))) + queue(PUT + filter(rule("suffix", "png"))),
  ];
  assertEquals(ACCEPTED.map((content) => parse(content).length), [0, 2, 2, 2]);
});

Deno.test("keys in events are form-encoded", () => {
  const event = {
    name: "ObjectCreated:Put",
    timeMs: 0,
    bucket: "b",
    key: "a b/ä+c",
    versionId: undefined,
    bucketOwner: undefined,
    cause: {},
  } as const;
  const record = eventRecord(event, { region: "r", notificationId: "n", sequencer: "01" });
  assertEquals(record.s3.object.key, "a+b/%C3%A4%2Bc");
});
