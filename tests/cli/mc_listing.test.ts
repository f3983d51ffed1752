import { assertEquals, assertRejects } from "@std/assert";
import { listBuckets, listObjects } from "../../src/cli/mc/listing.ts";

const answering = (text: string) => ({ call: () => Promise.resolve({ text }) });

Deno.test("mc ls does not take a web page for an empty listing", async () => {
  for (const page of ["", "<!doctype html><p>Sign in", "<html><body/></html>"]) {
    for (
      const lines of [listBuckets(answering(page)), listObjects(answering(page), "b", "", false)]
    ) {
      await assertRejects(() => Array.fromAsync(lines), Error, "not a listing");
    }
  }
  assertEquals(await Array.fromAsync(listBuckets(answering("<ListAllMyBucketsResult/>"))), []);
});
