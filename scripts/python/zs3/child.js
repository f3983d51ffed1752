/** The program that `start_server` runs in Deno. */

const bundle = new URL("bundles/library/server/library/serve_parent.js", import.meta.url);
const { serveParent } = await import(bundle.href);
await serveParent();
Deno.exit();
