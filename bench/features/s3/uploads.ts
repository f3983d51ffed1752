/** The parts and the completion of multipart uploads. */

import { KiB, MiB } from "../../../src/base/limits.ts";
import { readElement } from "../../harness/client.ts";
import type { Payload } from "../../harness/requests.ts";
import { singleServers } from "../deployments.ts";
import type { Operation, Suite } from "../operation.ts";
import { runTasks, type Session, type Task, textPayload } from "../session.ts";

interface Upload {
  /** Uploads a part, and remembers its ETag. */
  sendPart(number: number, payload: Payload): Promise<void>;
  readonly complete: Task;
}

export const UPLOADS: Suite = {
  deployment: singleServers(),
  operations: [{
    name: "parts-early",
    title: "One client: a part of 1 KiB",
    count: 300,
    connections: 1,
    prepare: partsAfter(0),
  }, {
    name: "parts-late",
    title: "One client: a part of 1 KiB after 2,000 others",
    count: 300,
    connections: 1,
    prepare: partsAfter(2000),
  }, {
    name: "complete-1",
    title: "Completing an upload of 1 part",
    count: 300,
    prepare: completions(1, 128 * KiB),
  }, {
    name: "complete-12",
    title: "Completing an upload of 12 parts",
    count: 10,
    // The smallest drawn size still exceeds S3's minimum of 5 MiB.
    prepare: completions(12, 5.75 * MiB),
  }],
};

function partsAfter(earlier: number): Operation["prepare"] {
  return async (session) => {
    const upload = await beginUpload(session, session.name());
    const payload = session.payload(KiB);
    const tasks = Array.from(
      { length: earlier + session.count },
      (_, index) => () => upload.sendPart(index + 1, payload),
    );
    await runTasks(tasks.splice(0, earlier));
    return tasks;
  };
}

function completions(parts: number, partBytes: number): Operation["prepare"] {
  return async (session) => {
    const payload = session.payload(partBytes);
    const tasks: Task[] = [];
    await runTasks(
      session.names().map((key) => async () => {
        const upload = await beginUpload(session, key);
        for (let number = 1; number <= parts; number++) await upload.sendPart(number, payload);
        tasks.push(upload.complete);
      }),
    );
    return tasks;
  };
}

async function beginUpload(session: Session, key: string): Promise<Upload> {
  const id = readElement(await session.ask("POST", key, { query: [["uploads", ""]] }), "UploadId");
  const parts: string[] = [];
  return {
    async sendPart(number, payload): Promise<void> {
      const query = [["partNumber", `${number}`], ["uploadId", id]] as const;
      const etag = (await session.send("PUT", key, { query, payload })).headers.get("etag");
      parts[number] = `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part>`;
    },
    complete: () =>
      session.ask("POST", key, {
        query: [["uploadId", id]],
        payload: textPayload(
          `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`,
        ),
      }),
  };
}
