/** Sets up a center and its boxes with the commands of the manual's page on recorders. */

import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { VARIABLES } from "../../../../scripts/appliance/expect.ts";
import { StandIn } from "../../../../scripts/appliance/stand_in.ts";
import { clockEnvironment } from "../../../network/host_program.ts";
import { texts } from "../../../support/clients/s3_client.ts";
import { HomeLine } from "../../../support/copies/home_line.ts";
import { readManual } from "../../../support/manual_text.ts";
import { bootMachine, type Machine } from "../../../support/programs/systemd_machine.ts";
import { AlertReceiver } from "../../../support/services/alert_receiver.ts";

export const QUOTA_BYTES = 2 * 1024 * 1024;
/** A box's small disk, which holds the service's data directory and its marker. */
export const DISK = "/var/lib/private";
/** The file from which libfaketime reads the offset of a box's clock, in seconds. */
export const CLOCK_FILE = "/etc/zs3_clock";
const DROP_INS = "/etc/systemd/system/zs3.service.d";

const ADMIN = {
  accessKeyId: VARIABLES.MINIO_ROOT_USER,
  secretAccessKey: VARIABLES.MINIO_ROOT_PASSWORD,
};

export type Fleet = Awaited<ReturnType<typeof openFleet>>;
export type Box = Fleet["boxes"][number];

/** A server's S3 API. Requests are signed with the clock of its machine, and never retried. */
export class Endpoint {
  clockOffsetMs = 0;
  readonly url: string;
  readonly #signer: AwsClient;

  constructor({ port }: Machine, credentials = ADMIN) {
    this.url = `http://127.0.0.1:${port}`;
    this.#signer = new AwsClient({ ...credentials, service: "s3", retries: 0 });
  }

  async send(method: string, path: string, body: Uint8Array | undefined = undefined, headers = {}) {
    const now = new Date(Date.now() + this.clockOffsetMs);
    const aws = { datetime: now.toISOString().replace(/[:-]|\.\d{3}/g, "") };
    const response = await this.#signer.fetch(this.url + path, { method, body, headers, aws });
    return { status: response.status, text: await response.text() };
  }

  /** Returns the MD5 of each object, by the rest of its key. */
  async list(bucket: string, prefix = ""): Promise<Map<string, string>> {
    const { status, text } = await this.send("GET", `/${bucket}?list-type=2&prefix=${prefix}`);
    assertEquals(status, 200, text);
    const sums = texts(text, "ETag").map((etag) => /[0-9a-f]{32}/.exec(etag)[0]);
    return new Map(texts(text, "Key").map((key, at) => [key.slice(prefix.length), sums[at]]));
  }
}

export async function openFleet(boxCount: number, promtool: string) {
  await using stack = new AsyncDisposableStack();
  const standIn = stack.use(await StandIn.make());
  const alerts = stack.use(new AlertReceiver());
  const sections = readSections();
  const unused = new Set(sections.keys());
  const run = (machine: Machine, heading: string, values = {}, launcher = "") => {
    unused.delete(heading);
    const commands = Object.entries({ "dist/zs3": machine.program, ...values })
      .reduce((text, [from, to]) => text.replaceAll(from, to), sections.get(heading));
    return machine.shell(`${launcher} sh -ec "$1"`, commands);
  };

  const machine = stack.use(await bootMachine(standIn));
  const center = { machine, api: new Endpoint(machine) };
  await run(machine, "Set up the center");
  const opening = Array.from({ length: boxCount }, (_, at) => openBox(`box${at + 1}`));
  await Promise.allSettled(opening); // Every machine must be on the stack before a failure.
  const boxes = await Promise.all(opening);
  await run(machine, "Watch the fleet", { promtool });
  for (const each of [center, boxes[0]]) await run(each.machine, "Upgrade the fleet");
  assertEquals([...unused], [], "the sections whose commands have not run");
  const resources = stack.move();
  return { center, boxes, [Symbol.asyncDispose]: () => resources.disposeAsync() };

  async function openBox(name: string) {
    const printed = await run(center.machine, "Give each box an access key", { box1: name });
    const credentials = findCredentials(printed);
    const line = stack.use(new HomeLine(center.api.url));
    const machine = stack.use(await bootMachine(standIn));
    await machine.shell(`mkdir ${DISK} && mount -t tmpfs -o size=32m,mode=700 small ${DISK}`);
    const camera = findCredentials(
      await run(machine, "Set up a box", {
        "box1": name,
        "size=20G": `size=${QUOTA_BYTES}`,
        "https://BOX_ACCESS_KEY": `http://${credentials.accessKeyId}`,
        "BOX_SECRET_KEY": credentials.secretAccessKey,
        "center.example.com:9000": new URL(line.url).host,
        "https://ntfy.sh": alerts.url,
      }),
    );
    await machine.shell("echo clip >clip.mp4 && chmod 644 clip.mp4");
    const values = { CAMERA_SECRET_KEY: camera.secretAccessKey, ":9000": `:${machine.port}` };
    await run(machine, "Record", values, "runuser -u alice --");
    await run(machine, "Check a box");
    assert((await center.api.list("fleet", `${name}/`)).has("000001.mp4"));
    const user = await machine.shell("ps -o uid= -p $(systemctl show --value -p MainPID zs3)");
    assert(Number(user) > 0, `the service runs as ${user}`);
    await addControls(machine);
    const atCenter = new Endpoint(center.machine, credentials);
    return { name, machine, line, api: new Endpoint(machine), atCenter, isArm: false };
  }
}

/** Gives the next start a clock that the test sets, and a log that a restart does not truncate. */
async function addControls({ shell, dir }: Machine): Promise<void> {
  const { FAKETIME: _, ...variables } = clockEnvironment(1);
  const clock = { ...variables, FAKETIME_TIMESTAMP_FILE: CLOCK_FILE, FAKETIME_CACHE_DURATION: 1 };
  await shell(
    `echo +0 >${CLOCK_FILE} && chmod 644 ${CLOCK_FILE}
    printf '[Service]\\n%s\\n' "$1" >${DROP_INS}/test_clock.conf
    printf '[Service]\\nRestartSec=0.2\\nStandardError=append:%s\\n' "$2" >${DROP_INS}/test.conf
    systemctl daemon-reload`,
    Object.entries(clock).map((it) => `Environment=${it.join("=")}`).join("\n"),
    `${dir}/log`,
  );
}

/** Makes the box's next start use Deno for ARM64. `folder` is the output of .ci/install_arm. */
export async function moveToArm(box: Box, folder: string): Promise<void> {
  await box.machine.shell(
    `cd /usr/local/lib/zs3 && cp -r "$1" arm && chmod -R a+rX arm && rm deno
    printf '#!/bin/sh\\nexec %s/arm/deno-arm64 "$@"\\n' "$PWD" >deno && chmod 755 deno
    printf '[Service]\\nMemoryMax=infinity\\n' >${DROP_INS}/with_qemu.conf
    rm ${DROP_INS}/test_clock.conf && systemctl daemon-reload`,
    folder,
  );
  box.isArm = true;
}

/** Returns the commands of each section of the page that has any. */
function readSections(): Map<string, string> {
  const sections = readManual("recorder").split(/^## /m).map((text) => {
    const blocks = Array.from(text.matchAll(/^```sh\n(.*?)^```$/gms), ([, block]) => block);
    return [text.split("\n")[0], blocks.join("")] as const;
  });
  return new Map(sections.filter(([, commands]) => commands !== ""));
}

function findCredentials(printed: string) {
  const match = /^(?:access key +|key +secret\n)(\S+)\s+(?:secret key +)?(\S+)$/m.exec(printed);
  assert(match !== null, printed);
  return { accessKeyId: match[1], secretAccessKey: match[2] };
}
