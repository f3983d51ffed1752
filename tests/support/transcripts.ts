/**
 * Runs the `console` blocks of a page as one shell session, on a machine of its own: a network
 * namespace, the empty working directory /srv, and the disks /mnt/disk1 to /mnt/disk3.
 * tests/README.md describes the notation.
 */

import { assert, assertEquals } from "@std/assert";
import { runTool } from "./clients/tools.ts";
import { programCommand } from "./programs/program.ts";
import { TempDir } from "./temp_dir.ts";

const BLOCK = /^<!-- run: ([^\n]*) -->$|(?<=^```console\n).*?(?=^```$)/gms;
const COMMAND = /^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)/gm;
const STYLED =
  /^(backup|check|restore|import|rm-minio|status|doctor|replication.(verify|restore|status))/;
const READY = /^zs3 ready /m;

/** The parts of an output that differ between runs. An MD5 is not among them. */
const VARYING = [
  /\d{4}-\d\d-\d\d[T ][\d:.]+(?:Z|\+00:00)?|(?:\b|(?<=%2F))20\d{6}(?:T\d{6}Z)?|\d{4}-\d\d-\d\d/,
  /\w{3}, \d\d \w{3} \d{4} [\d:]+ GMT/,
  /10\.0\.0\.\d:9000 +[\da-f]{8}\b/,
  /(?<=zs3 )\d+\.\d+\.\d+\S*/,
  /(?<=Signature=|request-id: |secret key +|recovery key +)[\w-]+/,
  /[\d.]+ (?:seconds?|s|ms|[kMG]B\/s)\b|[\d.]+ [kMG]B(?= (?:of \S+ \w+ )?left)/,
].map(({ source }) => source).join("|");

/** The remark that `zs3 status` adds when its totals come from its cache. */
const COUNT_AGE = /, counted \d+ \w+ ago/g;

const PRELUDE = Deno.readTextFileSync(new URL("transcripts.sh", import.meta.url));

/** Runs the page, and returns it with the real output wherever the shown one does not match. */
export async function replay(page: string, environment = {}): Promise<string> {
  await using temp = await TempDir.make();
  const steps = [...page.matchAll(BLOCK)].flatMap(({ 0: block, 1: hidden, index: start }) =>
    hidden !== undefined ? [{ command: hidden }] : Array.from(block.matchAll(COMMAND), (match) => {
      const [all, command, shown] = match;
      return { command, shown, end: start + match.index + all.length };
    })
  );
  const script = steps.map(({ command, shown = "" }, at) => {
    const file = `${temp.path}/${at}`;
    const run = READY.test(shown)
      ? `${command} >${file}.log 2>&1 & server=$!
         retry grep -qs '^zs3 ready' ${file}.log; code=$?; ${saveStartOutput(file, shown)}`
      : `{ ${command}\n} >${file} 2>&1 </dev/null; code=$?`;
    const expected = /# exits with (\d)$/.exec(command)?.[1] ?? 0;
    return `${run}\n[ $code = ${expected} ] || { echo "${at} exited with $code"; cat ${file}; exit; }`;
  });
  const program = programCommand().map((word) => `"${word}"`).join(" ");
  // The commands with a style for terminals get one, unless the page pipes their output.
  const shim = `#!/bin/bash
    export HOME="${Deno.env.get("HOME")}"
    words=(${program} "$@")
    [[ -f /dev/stdout && "$*" =~ ${STYLED.source} ]] || exec "\${words[@]}"
    SHELL=/bin/bash exec script -qec "\${words[*]@Q} </dev/null" /dev/null\n`;
  Deno.writeTextFileSync(`${temp.path}/zs3`, shim, { mode: 0o755 });
  // Leaving the namespaces ends the servers.
  const namespaces = ["--net", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const { stdout } = await runTool(
    { path: "unshare", version: "" },
    [...namespaces, "bash", "-o", "pipefail", "-c", PRELUDE + script.join("\n")],
    {
      environment: {
        PATH: `${temp.path}:${Deno.env.get("PATH")}`,
        HOME: temp.path,
        TZ: "UTC",
        ...environment,
        REPOSITORY: `${import.meta.dirname}/../..`,
        AWS_EC2_METADATA_DISABLED: "true",
      },
    },
  );
  assertEquals(stdout.replace(/^\d+/, (at) => steps[at].command), "");
  return steps.reduceRight((text, { shown, end }, at) => {
    const real = asOnTerminal(Deno.readTextFileSync(`${temp.path}/${at}`));
    if (shown === undefined || matches(shown, real)) return text;
    return text.slice(0, end - shown.length) + real + text.slice(end);
  }, page);
}

/**
 * Returns the commands that save a server's output up to its ready line. The log is written in
 * batches, so the notices of a fast start can arrive after that line. If the page shows notices,
 * the commands wait for the last one, and put them first.
 */
function saveStartOutput(file: string, shown: string): string {
  const untilReady = `sed '/^zs3 ready/q' ${file}.log`;
  const lastNotice = shown.match(/ - notice: .*/g)?.at(-1);
  if (lastNotice === undefined) return `${untilReady} >${file}`;
  Deno.writeTextFileSync(`${file}.notice`, lastNotice);
  return `retry grep -qFf ${file}.notice ${file}.log
    { grep ' - notice: ' ${file}.log; ${untilReady} | grep -v ' - notice: '; } >${file}`;
}

/** Checks the output of a command that the page shows in a `text` block, which `replay` skips. */
export function assertShown(page: string, command: string, output: string): void {
  const shown = page.match(/(?<=^```text\n).*?(?=^```$)/gms)?.join("").matchAll(COMMAND)
    .find((match) => match[1] === command)?.[2];
  assert(shown !== undefined, `the page does not show ${command}`);
  assert(matches(shown, asOnTerminal(output)), `unlike on the page, ${command} prints:\n${output}`);
}

/** Applies carriage returns, and removes trailing spaces and empty lines. */
function asOnTerminal(output: string): string {
  const text = output.replaceAll("\x1b[K", "").replace(/[ \r]+\n/g, "\n").replace(/[^\n]*\r/g, "")
    .trimEnd();
  return text && `${text}\n`;
}

/** Returns whether the output that a page shows stands for the real one. */
export function matches(shown: string, real: string): boolean {
  const normalize = (text: string) =>
    text.replace(COUNT_AGE, "").replace(new RegExp(VARYING, "g"), "*").replace(/ +/g, " ");
  const pattern = normalize(shown).split(/^ ?…\n/m)
    .map((lines) => lines.split("…").map(RegExp.escape).join(".*")).join("(?:.*\n)*");
  return new RegExp(`^${pattern}$`).test(normalize(real));
}
