/**
 * A `deno lint` plugin that confines native calls to three modules. The program has `--allow-ffi`,
 * so Deno's permissions do not.
 */

const MODULES = [
  "src/base/disk/acl_calls.ts",
  "src/base/disk/inotify.ts",
  "src/base/cipher/openssl_provider.ts",
];
/** The benchmark is not part of the program. */
const EXEMPT = [...MODULES, "bench/jobs/touch_memory.ts"];
const NATIVE = /^(dlopen|Unsafe(Callback|FnPointer|Pointer|PointerView))$/;

const plugin: Deno.lint.Plugin = {
  name: "native",
  rules: {
    "confined": {
      create(context) {
        if (EXEMPT.some((it) => `/${context.filename.replaceAll("\\", "/")}`.endsWith(`/${it}`))) {
          return {};
        }
        const check = (node: Deno.lint.Node, name: unknown): void => {
          if (typeof name !== "string" || !NATIVE.test(name)) return;
          context.report({ node, message: `only ${MODULES.join(", ")} may call native code` });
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
