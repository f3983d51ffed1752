/**
 * Tests that peers detect a man in the middle who records, replays, alters or swaps their messages.
 */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { decodeFrame, encodeFrame } from "../../src/cluster/transport/frame.ts";
import { CALL_PATH, HELLO_PATH } from "../../src/cluster/transport/address.ts";
import { openFrame } from "../../src/cluster/transport/sealed_frame.ts";
import { sign, SIGNATURE_HEADER } from "../../src/cluster/transport/signature.ts";
import {
  type Message,
  PeerError,
  type PeerErrorReason,
} from "../../src/cluster/transport/transport.ts";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import {
  type Answer,
  type Meddling,
  type Passed,
  send,
  TamperingProxy,
} from "../support/cluster/tampering_proxy.ts";
import { LONG_TIMEOUT_MS, PeerNode, testKey } from "../support/cluster/peer_node.ts";
import { PEER_REPLAY_WINDOW } from "../../src/cluster/transport/link/session_table.ts";

const PING: Message = { kind: "test.ping", data: { count: 1 }, body: Uint8Array.of(1, 2, 3) };

interface Between extends AsyncDisposable {
  readonly a: PeerNode;
  readonly b: PeerNode;
  readonly meddler: TamperingProxy;
  /** Calls b from a through the meddler. */
  readonly call: (message?: Message) => Promise<unknown>;
}

function standBetween(meddling?: Meddling): Between {
  const a = new PeerNode({ name: "a" });
  const b = new PeerNode({ name: "b" });
  const meddler = new TamperingProxy(b.address, meddling);
  const to = { id: b.self.id, address: meddler.address };
  const parts = [a, meddler, b];
  return {
    a,
    b,
    meddler,
    call: (message = PING) => a.transport.call(to, message, LONG_TIMEOUT_MS),
    [Symbol.asyncDispose]: async () => {
      for (const part of parts) await part[Symbol.asyncDispose]();
    },
  };
}

async function failure(run: () => Promise<unknown>): Promise<PeerErrorReason> {
  return (await assertRejects(run, PeerError)).reason;
}

/** Returns the outcome in the response to a call, or the status of a refusal. */
function outcomeOf({ status, signature, body }: Answer & Pick<Passed, "body">): unknown {
  if (status !== 200) return status;
  const [bodyBytes, bodyCheck, proof] = signature.split(" ");
  const head = { words: [], bodyBytes: Number(bodyBytes), bodyCheck, proof };
  return decodeFrame(openFrame(testKey(), head, body).bytes).json.outcome;
}

function captured(meddler: TamperingProxy, path: string): Passed {
  const request = meddler.requests.findLast((one) => one.path === path);
  if (request === undefined) throw new Error(`nothing was sent to ${path}`);
  return request;
}

Deno.test("a replayed call is not delivered again", async () => {
  await using between = standBetween();
  const { b, meddler, call } = between;
  await call();
  const copy = captured(meddler, CALL_PATH);
  for (let times = 0; times < 3; times++) {
    assertEquals(outcomeOf(await send(b.address, copy)), "replayed");
  }
  assertEquals(b.received.length, 1);
});

Deno.test("a replayed call is not delivered after thousands of later calls", async () => {
  await using between = standBetween();
  const { a, b, meddler, call } = between;
  await call();
  const copy = captured(meddler, CALL_PATH);
  // Continues the session that was established through the meddler, but calls b directly.
  const [to = "", token = ""] = copy.signature?.split(" ") ?? [];
  const counters = Array.from({ length: PEER_REPLAY_WINDOW * 2 }, (_, at) => at + 2);
  const body = encodeFrame({ kind: PING.kind, data: {} });
  await eachLimited(counters, 32, async (counter) => {
    const words = [to, token, String(counter)];
    const { text } = sign(testKey(), "call", [CALL_PATH], words, body);
    const remote = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
    const { path, method } = copy;
    const request = new Request(`http://b${path}`, {
      method,
      body,
      headers: { [SIGNATURE_HEADER]: text },
    });
    const response = await b.endpoint.handle(request, remote);
    await response.body?.cancel();
  });
  assertEquals(b.received.length, 1 + counters.length);
  assertEquals(outcomeOf(await send(b.address, copy)), "replayed");
  assertEquals(b.received.length, 1 + counters.length);
  assertEquals(a.received, []);
});

Deno.test("a replayed call is not delivered by a restarted node or by another node", async () => {
  await using between = standBetween();
  const { b, meddler, call } = between;
  await call();
  const copy = captured(meddler, CALL_PATH);
  await using restarted = new PeerNode({ name: "b" });
  await using other = new PeerNode({ name: "c" });
  assertEquals(outcomeOf(await send(restarted.address, copy)), "unknownSession");
  assertEquals(outcomeOf(await send(other.address, copy)), "otherNode");
  assertEquals([b, restarted, other].map(({ received }) => received.length), [1, 0, 0]);
});

Deno.test("a call that is duplicated in transit is delivered once", async () => {
  const copies: Promise<unknown>[] = [];
  await using between = standBetween({
    request: (request) => {
      if (request.path === CALL_PATH) copies.push(send(between.b.address, request));
      return request;
    },
  });
  await Promise.allSettled([between.call()]);
  await Promise.all(copies);
  assertEquals(between.b.received.length, 1);
});

Deno.test("replaying a hello yields no usable session", async () => {
  await using between = standBetween();
  const { b, meddler, call } = between;
  await call();
  const hello = captured(meddler, HELLO_PATH);
  const { sessionCount } = b.endpoint;
  const answer = await send(b.address, hello);
  assertEquals([answer.status, b.endpoint.sessionCount], [200, sessionCount]);
  const { token } = JSON.parse(new TextDecoder().decode(answer.body));
  const { body } = captured(meddler, CALL_PATH);
  const { text } = sign(testKey("wrong"), "call", [CALL_PATH], [b.self.id, token, "1"], body);
  const call2 = { path: CALL_PATH, method: "POST", signature: text, body };
  assertEquals(outcomeOf(await send(b.address, call2)), 403);
  // Substitutes the new token into the captured call.
  const words = captured(meddler, CALL_PATH).signature?.split(" ") ?? [];
  const patched = { ...call2, signature: words.with(1, token).join(" ") };
  assertEquals(outcomeOf(await send(b.address, patched)), 403);
  assertEquals([b.received.length, b.endpoint.sessionCount], [1, sessionCount]);
});

const word = (at: number, change: (word: string) => string) => (request: Passed): Passed => {
  const words = request.signature?.split(" ") ?? [];
  return {
    ...request,
    signature: words.map((text, i) => i === at ? change(text) : text).join(" "),
  };
};
const otherHex = (text: string) => (text.startsWith("0") ? "1" : "0") + text.slice(1);

/** The fields of a call's header are receiver, token, counter, length, salt and proof. */
const ALTERATIONS: Readonly<Record<string, (request: Passed) => Passed>> = {
  "the receiver": word(0, () => "c".repeat(40)),
  "the token": word(1, (token) => token.slice(0, -1) + (token.endsWith("0") ? "1" : "0")),
  "the counter": word(2, (counter) => String(Number(counter) + 1)),
  "the length": word(3, (length) => String(Number(length) + 1)),
  "the salt": word(4, (field) => `sealed:${otherHex(field.slice(7))}`),
  "the mark of a sealed body": word(4, () => "0".repeat(64)),
  "the proof": word(5, otherHex),
  "the case of the proof": word(5, (proof) => proof.toUpperCase()),
  "a word more": (request) => ({ ...request, signature: `x ${request.signature}` }),
  "a word less": (request) => ({
    ...request,
    signature: request.signature?.replace(/^\S+ /, "") ?? null,
  }),
  "the head gone": (request) => ({ ...request, signature: null }),
  "the path": (request) => ({ ...request, path: HELLO_PATH }),
  "a query": (request) => ({ ...request, path: `${request.path}?` }),
  "the method": (request) => ({ ...request, method: "PUT" }),
  "a bit of the kind": (request) => ({ ...request, body: flip(request.body, 14) }),
  "a bit of the body": (request) => ({ ...request, body: flip(request.body, -1) }),
  "a byte less": (request) => ({ ...request, body: request.body.slice(0, -1) }),
  "a byte more": (request) => ({ ...request, body: Uint8Array.of(...request.body, 0) }),
  "no body": (request) => ({ ...request, body: new Uint8Array() }),
};

function flip(bytes: Uint8Array<ArrayBuffer>, at: number): Uint8Array<ArrayBuffer> {
  const index = at < 0 ? bytes.length + at : at;
  return bytes.map((byte, i) => i === index ? byte ^ 1 : byte);
}

for (const [what, alter] of Object.entries(ALTERATIONS)) {
  Deno.test(`a call is not delivered if this is altered: ${what}`, async () => {
    await using between = standBetween({
      request: (request) => request.path === CALL_PATH ? alter(request) : request,
    });
    const delivered = what === "a query" ? 1 : 0; // The query is ignored.
    const outcome = await between.call().catch((error) => error);
    assertEquals(outcome instanceof PeerError, delivered === 0);
    assertEquals([between.b.received.length, between.b.faults.length], [delivered, 0]);
  });
}

const FALSE_ANSWERS: Readonly<Record<string, Meddling["answer"]>> = {
  "a bit of the body": (answer) => ({ ...answer, body: flip(answer.body, -1) }),
  "a byte less": (answer) => ({ ...answer, body: answer.body.slice(0, -1) }),
  "a byte more": (answer) => ({ ...answer, body: Uint8Array.of(...answer.body, 0) }),
  "endless bytes": (answer) => ({ ...answer, body: endless() }),
  "the head": (answer) => ({ ...answer, signature: otherHex(answer.signature ?? "") }),
  "the head gone": (answer) => ({ ...answer, signature: null }),
  "the status": (answer) => ({ ...answer, status: 500 }),
  "junk": () => ({ status: 200, signature: null, body: "<html>" }),
  "a huge head": (answer) => ({ ...answer, signature: "x ".repeat(3000) }),
  "the request's own head": (answer, request) => ({ ...answer, signature: request.signature }),
  "the request itself": (_answer, { signature, body }) => ({ status: 200, signature, body }),
};

function endless(): ReadableStream<Uint8Array> {
  return new ReadableStream({ pull: (controller) => controller.enqueue(new Uint8Array(65_536)) });
}

for (const path of [HELLO_PATH, CALL_PATH]) {
  for (const [what, swap] of Object.entries(FALSE_ANSWERS)) {
    Deno.test(`the response from ${path} is rejected if this is altered: ${what}`, async () => {
      await using between = standBetween({
        answer: (answer, request) =>
          request.path === path ? swap?.(answer, request) ?? answer : answer,
      });
      const reason = await failure(between.call);
      // A wrong length is indistinguishable from a network failure, so it counts as unreachable.
      const isLength = ["a byte less", "a byte more", "endless bytes"].includes(what);
      assertEquals(reason, isLength ? "unreachable" : "stranger");
    });
  }

  Deno.test(`the response from ${path} to another request is rejected`, async () => {
    let first: Answer | undefined;
    await using between = standBetween({
      answer: (answer, request) => {
        if (request.path !== path) return answer;
        first ??= answer;
        return first;
      },
    });
    const { a, meddler, call } = between;
    if (path === HELLO_PATH) {
      await a.transport.identify(meddler.address, LONG_TIMEOUT_MS);
      assertEquals(
        await failure(() => a.transport.identify(meddler.address, LONG_TIMEOUT_MS)),
        "stranger",
      );
    } else {
      await call();
      assertEquals(await failure(call), "stranger");
    }
  });

  Deno.test(`a redirect from ${path} is not followed`, async () => {
    let trapped = 0;
    await using trap = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen: () => {} },
      () => new Response(String(++trapped)),
    );
    for (const status of [301, 302, 303, 307, 308]) {
      await using between = standBetween({
        answer: (answer, request) => {
          if (request.path !== path) return answer;
          const location = `http://127.0.0.1:${trap.addr.port}${path}`;
          return { ...answer, status, body: null as unknown as string, location };
        },
      });
      assertEquals(await failure(between.call), "stranger");
    }
    assertEquals(trapped, 0);
  });
}

Deno.test("two swapped responses are both rejected", async () => {
  const waiting: { answer: Answer; resolve: (answer: Answer) => void }[] = [];
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b" });
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using swapper = Deno.serve(options, async (request) => {
    const { pathname } = new URL(request.url);
    const signature = request.headers.get(SIGNATURE_HEADER);
    const passed = { path: pathname, method: "POST", signature, body: await request.bytes() };
    const answer = await send(b.address, passed);
    if (pathname === HELLO_PATH) return respond(answer);
    const { promise, resolve } = Promise.withResolvers<Answer>();
    waiting.push({ answer, resolve });
    if (waiting.length === 2) {
      const [one, two] = waiting;
      if (one !== undefined && two !== undefined) {
        one.resolve(two.answer);
        two.resolve(one.answer);
      }
    }
    return respond(await promise);
  });
  const to = { id: b.self.id, address: `127.0.0.1:${swapper.addr.port}` };
  const call = () => a.transport.call(to, PING, LONG_TIMEOUT_MS);
  assertEquals(await Promise.all([failure(call), failure(call)]), ["stranger", "stranger"]);
  assertEquals(b.received.length, 2);
});

function respond({ signature, body }: Answer): Response {
  return new Response(body, { headers: { [SIGNATURE_HEADER]: signature ?? "" } });
}

Deno.test("a peer that stalls mid-response causes a timeout", async () => {
  await using between = standBetween({
    answer: (answer, request) => request.path === CALL_PATH ? { ...answer, body: stuck() } : answer,
  });
  const { a, b, meddler } = between;
  await a.transport.identify(meddler.address, LONG_TIMEOUT_MS);
  const to = { id: b.self.id, address: meddler.address };
  assertEquals(await failure(() => a.transport.call(to, PING, 100)), "timeout");
});

function stuck(): ReadableStream<Uint8Array> {
  return new ReadableStream({ start: (controller) => controller.enqueue(new Uint8Array(1)) });
}

Deno.test("an unknown-session response must be authenticated, and the call is sent at most twice", async () => {
  // A second instance of b answers the calls, and knows none of the sessions that the first
  // creates.
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b" });
  await using twin = new PeerNode({ name: "b" });
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  const paths: string[] = [];
  await using between = Deno.serve(options, async (request) => {
    const { pathname } = new URL(request.url);
    paths.push(pathname);
    const signature = request.headers.get(SIGNATURE_HEADER);
    const to = pathname === HELLO_PATH ? b : twin;
    return respond(
      await send(to.address, {
        path: pathname,
        method: "POST",
        signature,
        body: await request.bytes(),
      }),
    );
  });
  const to = { id: b.self.id, address: `127.0.0.1:${between.addr.port}` };
  assertEquals(await failure(() => a.transport.call(to, PING, LONG_TIMEOUT_MS)), "failed");
  assertEquals(paths, [HELLO_PATH, CALL_PATH, HELLO_PATH, CALL_PATH]);
  assert(b.received.length + twin.received.length === 0);
});
