/**
 * A `deno lint` plugin that confines native calls to one module. The program has `--allow-ffi`, so
 * Deno's permissions do not.
 */

const MODULE = "src/base/disk/acl_calls.ts";
/** The benchmark is not part of the program. */
const EXEMPT = [MODULE, "bench/jobs/touch_memory.ts"];
const NATIVE = /^(dlopen|Unsafe(Callback|FnPointer|Pointer|PointerView))$/;

const plugin: Deno.lint.Plugin = {
  name: "native",
  rules: {
    "one-module": {
      create(context) {
        if (EXEMPT.some((it) => `/${context.filename.replaceAll("\\", "/")}`.endsWith(`/${it}`))) {
          return {};
        }
        const check = (node: Deno.lint.Node, name: unknown): void => {
          if (typeof name !== "string" || !NATIVE.test(name)) return;
          context.report({ node, message: `only ${MODULE} may call native code` });
        };
        return {
          Identifier: (node) => check(node, node.name),
          Literal: (node) => check(node, node.value),
        };
      },
    },
  },
};
export default plugin;
