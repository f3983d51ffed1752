/** The smallest server on Deno, as a baseline for memory, startup time and CPU time. */

const body = new Uint8Array(1024);
const onListen = ({ port }) =>
  Deno.stdout.writeSync(new TextEncoder().encode(`bare ready http://127.0.0.1:${port}\n`));

Deno.serve({ hostname: "127.0.0.1", port: 0, onListen }, () => new Response(body));
