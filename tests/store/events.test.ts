/** Tests the matching and validation of notification rules. */

import { assertEquals, assertThrows } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { eventRecord, sqsMessage, webhookMessage } from "../../src/jobs/events/message.ts";
import { parseNotificationXml } from "../../src/api/s3/notification/notification_rules.ts";
import { type EventName, matchesEvent, selectNotifications } from "../../src/store/events.ts";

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

Deno.test("a rule's filter matches as it is written, and as S3 spells it", () => {
  const select = (key, ...rules) =>
    selectNotifications(
      rules.map((it) => ({
        events: ["ObjectCreated:*"],
        prefix: "",
        suffix: "",
        target: "t",
        ...it,
      })),
      { name: "ObjectCreated:Put", key },
    );
  const cases = [
    [{ prefix: "year%3D2026/" }, ["year=2026/a", "year%3D2026/a"], ["year=2025/a"]],
    [{ prefix: "year=2026/" }, ["year=2026/a"], ["year%3D2026/a"]],
    [{ prefix: "my+photos/" }, ["my photos/a", "my+photos/a"], ["myphotos/a"]],
    [{ prefix: "c%2b%2B%2F", suffix: "+%C3%A4" }, ["c++/a ä"], ["c  /a ä", "c++/a"]],
    [{ prefix: "100%+%FF" }, ["100%+%FF", "100% %FF"], ["100"]],
    [{ prefix: "my+photos/", isMinio: true }, ["my+photos/a"], ["my photos/a"]],
  ];
  for (const [rule, matching, others] of cases) {
    assertEquals(
      [...matching, ...others].filter((key) => select(key, rule).length === 1),
      matching,
    );
  }
  const both = [{ id: "encoded", prefix: "a%3D" }, { id: "plain", prefix: "a=" }];
  const selected = select("a=1", ...both, { id: "other", prefix: "a%3D", target: "u" });
  assertEquals(selected.map(({ id }) => id), ["plain", "other"]);
});

Deno.test("a queue gets an IPv4 address or S3's name, and a webhook the address as it is", () => {
  const context = { region: "r", notificationId: "n", sequencer: "01" };
  const cases = [
    ["10.0.0.1", "10.0.0.1"],
    ["::ffff:10.0.0.1", "10.0.0.1"],
    ["::1", "127.0.0.1"],
    ["2001:db8::1", "0.0.0.0"],
    [undefined, "s3.amazonaws.com"],
  ];
  for (const [address, expected] of cases) {
    const event = { name: "ObjectCreated:Put", timeMs: 0, key: "k", cause: { address } };
    const sent = [sqsMessage, webhookMessage].map((format) =>
      JSON.parse(format(event, context)).Records[0].requestParameters.sourceIPAddress
    );
    assertEquals(sent, [expected, address ?? ""]);
  }
});
