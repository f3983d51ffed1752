/** The smallest server on Deno, as a baseline for idle memory and startup time. */

const onListen = ({ port }) =>
  Deno.stdout.writeSync(new TextEncoder().encode(`bare ready http://127.0.0.1:${port}\n`));

Deno.serve({ hostname: "127.0.0.1", port: 0, onListen }, () => new Response());
