import { assertEquals } from "@std/assert";
import { MD5_LAYOUT, md5Kernels } from "../../../src/base/hashes/md5_kernel.ts";
import { MD5_PAGES, slotAddress } from "../../../src/base/hashes/md5_memory.ts";
import { md5, patternBytes } from "../../support/bytes.ts";

const INITIAL_STATE = [0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476];
const BLOCKS = 5;
/** The longest message whose padding fits into the blocks. */
const MESSAGE_BYTES = 64 * BLOCKS - 9;

for (const { lanes, module } of md5Kernels(MD5_PAGES)) {
  Deno.test(`the kernel with ${lanes} lanes computes the MD5 of a different message in each`, () => {
    const memory = new WebAssembly.Memory({ initial: MD5_PAGES, maximum: MD5_PAGES, shared: true });
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(module), {
      env: { memory },
    });
    const view = new DataView(memory.buffer);
    const stateAt = (lane: number, word: number) =>
      MD5_LAYOUT.state + 4 * (word * MD5_LAYOUT.lanesMax + lane);
    const messages = Array.from({ length: lanes }, (_, lane) => patternBytes(MESSAGE_BYTES, lane));
    const addresses = messages.map((message, lane) => {
      const address = slotAddress(lanes - lane);
      new Uint8Array(memory.buffer).set([...message, 0x80], address);
      view.setUint32(address + MESSAGE_BYTES + 1, 8 * MESSAGE_BYTES, true);
      INITIAL_STATE.forEach((value, word) => view.setUint32(stateAt(lane, word), value, true));
      return address;
    });

    exports.run(BLOCKS, ...addresses);

    const digests = messages.map((_, lane) => {
      const words = INITIAL_STATE.map((_, word) => view.getUint32(stateAt(lane, word), true));
      return new Uint8Array(Uint32Array.from(words).buffer).toHex();
    });
    assertEquals(digests, messages.map((message) => md5(message)));
    assertEquals(new Set(digests).size, lanes);
  });
}
