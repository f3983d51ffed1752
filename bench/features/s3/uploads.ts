/** The parts and the completion of multipart uploads. */

import { KiB, MiB } from "../../../src/base/limits.ts";
import { readElement } from "../../harness/client.ts";
import type { Payload } from "../../harness/requests.ts";
import { singleServers } from "../deployments.ts";
import type { Operation, Suite } from "../operation.ts";
import {
  etagOf,
  requireElements,
  requireHeader,
  requireText,
  runTasks,
  type Session,
  type Task,
  textPayload,
} from "../session.ts";
import { atTwoSizes, formatSize } from "../sizes.ts";
import { storeObject } from "./transfers.ts";

interface Upload {
  readonly id: string;
  /** Uploads a part, and remembers its ETag. */
  sendPart(number: number, payload: Payload): Promise<void>;
  readonly complete: Task;
}

export const UPLOADS: Suite = {
  deployment: singleServers(),
  operations: [
    {
      name: "s3-parts-early",
      title: "One client: a part of 1 KiB",
      count: 300,
      connections: 1,
      prepare: partsAfter(0),
    },
    {
      name: "s3-parts-late",
      title: "One client: a part of 1 KiB after 2,000 others",
      count: 300,
      connections: 1,
      prepare: partsAfter(2000),
    },
    {
      name: "s3-complete-1",
      title: "Completing an upload of 1 part",
      count: 300,
      prepare: completions(1, 128 * KiB),
    },
    {
      name: "s3-complete-12",
      title: "Completing an upload of 12 parts",
      count: 10,
      // The smallest drawn size still exceeds S3's minimum of 5 MiB.
      prepare: completions(12, 5.75 * MiB),
    },
    {
      name: "s3-uploads-abort",
      title: "Creating and aborting an upload",
      count: 300,
      prepare: (session) =>
        session.names().map((key) => async () => {
          const query = [["uploadId", (await beginUpload(session, key)).id]] as const;
          await session.request(session.draft("DELETE", key, { query }), { status: 204 });
        }),
    },
    ...atTwoSizes({
      name: "s3-uploads-list",
      title: (size) => `Listing ${size} uploads of a key`,
      sizes: [20, 200],
      counts: [300, 40],
      isRead: true,
      async prepare(session, size) {
        const key = session.name();
        const uploads = session.population(size).map(() => () => beginUpload(session, key));
        await runTasks(uploads);
        // MinIO lists uploads only if the prefix is their whole key.
        const query = [["uploads", ""], ["prefix", key]] as const;
        return session.repeat(async () =>
          requireElements(await session.ask("GET", "", { query }), "Upload", uploads.length)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-parts-list",
      title: (size) => `Listing ${size} parts`,
      sizes: [50, 500],
      counts: [300, 40],
      isRead: true,
      async prepare(session, size) {
        const key = session.name();
        const upload = await beginUpload(session, key);
        const payload = session.payload(KiB);
        const parts = session.population(size).map((_, at) => () =>
          upload.sendPart(at + 1, payload)
        );
        await runTasks(parts);
        const query = [["uploadId", upload.id]] as const;
        return session.repeat(async () =>
          requireElements(await session.ask("GET", key, { query }), "Part", parts.length)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-parts-copy",
      title: (size) => `UploadPartCopy of ${formatSize(size)}`,
      sizes: [KiB, 8 * MiB],
      counts: [300, 20],
      async prepare(session, sizeBytes) {
        const { key, bytes } = await storeObject(session, sizeBytes);
        const md5 = etagOf(bytes).slice(1, -1);
        const { id } = await beginUpload(session, key);
        const headers = [["x-amz-copy-source", `${session.bucket}/${key}`]] as const;
        return Array.from({ length: session.count }, (_, at) => async () => {
          const query = [["partNumber", `${at + 1}`], ["uploadId", id]] as const;
          requireText(await session.ask("PUT", key, { query, headers }), md5);
        });
      },
    }),
  ],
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
    id,
    async sendPart(number, payload): Promise<void> {
      const query = [["partNumber", `${number}`], ["uploadId", id]] as const;
      const answer = await session.send("PUT", key, { query, payload });
      const etag = etagOf(payload.bytes);
      requireHeader(answer, "etag", etag);
      parts[number] = `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part>`;
    },
    async complete(): Promise<void> {
      const xml = await session.ask("POST", key, {
        query: [["uploadId", id]],
        payload: textPayload(
          `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`,
        ),
      });
      // The ETag ends with the number of parts.
      requireText(readElement(xml, "ETag"), `-${parts.length - 1}`);
    },
  };
}
