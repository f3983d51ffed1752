/** Tests ACLs in the program as it ships, without privileges, and without `--allow-ffi`. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { DENO_FLAGS } from "../../../scripts/build/compile.ts";
import { runTool } from "../../support/clients/tools.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import {
  FAMILY,
  getfacl,
  lacksUsers,
  readersOf,
  setfacl,
  USERS,
} from "../../support/disks/real_users.ts";
import { ChildOutput, killChild, scriptOptions } from "../../support/programs/child.ts";
import { MAIN, programCommand, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const { ann, eve } = USERS;
const options = { ignore: lacksUsers };
/** The command line of release 0.8.0, except that Deno may prompt. */
const WITHOUT_FFI = [
  ...[Deno.execPath(), "run", "--quiet"],
  ...DENO_FLAGS.filter((flag) => !["--allow-ffi", "--no-prompt"].includes(flag)),
  MAIN,
];

function command([program, ...args]: readonly string[]): Deno.Command {
  return new Deno.Command(program, { ...scriptOptions(MAIN, [], {}), args });
}

async function serve(program: readonly string[]) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const root = `${path}/share`;
  Deno.mkdirSync(root);
  for (const folder of [path, root]) Deno.chmodSync(folder, 0o755);
  const flags = ["--host=127.0.0.1", "--port=0", "--threads=1", `--data-dir=${path}/data`];
  const server = command([...program, ...flags, `--buckets=share:dir=${root},own`]).spawn();
  const output = new ChildOutput(server, /^zs3 ready (\S+)\n/m);
  stack.defer(async () => {
    killChild(server);
    await Promise.all([server.status, output.ended]);
  });
  const credentials = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
  const { must, send } = clientOf((await output.ready)[1], credentials);
  return {
    path,
    root,
    must,
    send,
    output,
    status: async () => runProgram(["status", `--port=${new URL((await output.ready)[1]).port}`]),
    async doctor(): Promise<string> {
      const { stdout } = await command([...program, "doctor", ...flags]).output();
      return new TextDecoder().decode(stdout);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Sets the attribute in which Samba stores an ACL, if a value is given, and returns it. */
async function sambaAcl(path: string, ...value: string[]): Promise<string> {
  const script = `import os, sys
for value in sys.argv[2:]: os.setxattr(sys.argv[1], "security.NTACL", value.encode())
print(os.getxattr(sys.argv[1], "security.NTACL").decode(), end="")`;
  return (await runTool({ path: "python3", version: "" }, ["-c", script, path, ...value])).stdout;
}

function make(path: string, mode: number, acl: string): void {
  if (path.endsWith("/")) Deno.mkdirSync(path);
  else Deno.writeTextFileSync(path, "old");
  Deno.chownSync(path, ann, FAMILY);
  Deno.chmodSync(path, mode);
  if (acl !== "") setfacl(path, "-m", acl);
}

Deno.test("a server without privileges names the owner that it cannot keep", options, async (t) => {
  // Without capabilities, root is an ordinary user who can still read the source tree.
  const user = ["setpriv", `--groups=${FAMILY}`, "--bounding-set=-all", "--inh-caps=-all"];
  await using server = await serve([...user, ...programCommand()]);
  const { path, root, must, send } = server;
  const rename = (from: string, to: string) =>
    send("PUT", `/share/${to}?renameObject`, "", { "x-amz-rename-source": `share/${from}` });

  await t.step("another user's photo moves unchanged", async () => {
    for (const name of ["a/", "b/"]) make(`${root}/${name}`, 0o770, "");
    make(`${root}/a/photo`, 0o660, "");
    const before = getfacl(`${root}/a/photo`);
    assertEquals((await rename("a/photo", "b/photo")).status, 200);
    assertEquals(getfacl(`${root}/b/photo`), before);
  });

  await t.step("an overwrite keeps the readers", async () => {
    make(`${root}/diary`, 0o600, `u:0:rw,u:${eve}:r`);
    await must("PUT", "/share/diary", "new");
    assertEquals(readersOf(`${root}/diary`), "ann eve");
  });

  await t.step("a file that only its owner could restrict is copied for that owner", async () => {
    make(`${root}/ann/`, 0o700, "u:0:rwx");
    make(`${root}/ann/letter`, 0o664, "");
    assertEquals((await rename("ann/letter", "letter")).status, 501);
    await must("PUT", "/share/letter", "", { "x-amz-copy-source": "share/ann/letter" });
    assertEquals(readersOf(`${root}/letter`), "ann");
  });

  await t.step("deferred writes in the data directory keep an ACL", async () => {
    const file = `${path}/data/own/file`;
    const has = (text: string) => Deno.readTextFile(file).then((it) => it === text, () => false);
    await must("PUT", "/own/file", "old");
    await until(() => has("old"), "the file");
    setfacl(file, "-m", `u:${eve}:r`); // The mode stays that of a new file.
    const before = getfacl(file);
    await Promise.all(Array.from({ length: 40 }, () => must("PUT", "/own/file", "more")));
    await must("PUT", "/own/file", "new");
    await until(() => has("new"), "the new file");
    assertEquals(getfacl(file), before);
  });

  await t.step("doctor", async () => assertMatch(await server.doctor(), /ok +ACLs /));

  await t.step("doctor and status name a folder whose Samba ACLs it may not set", async () => {
    await must("PUT", "/share/samba/report", "text");
    assertNotMatch(await server.doctor() + (await server.status()).stdout, /Samba/);
    await sambaAcl(`${root}/samba/report`, "deny");
    assertMatch(await server.doctor(), /note +ACLs .*Samba ACLs.*samba\/report/);
    await must("PUT", "/share/samba/report", "new");
    assertEquals(readersOf(`${root}/samba/report`), "ann bob eve");
    const { code, stdout } = await server.status();
    assertMatch(stdout, /replaced in \S+\/share lose their Samba ACL.*samba\/report/s);
    assertEquals(code, 0, stdout);
  });
});

Deno.test("an overwrite keeps Samba's ACL", options, async () => {
  await using server = await serve(programCommand());
  const { path, root, must } = server;
  for (const [bucket, folder] of [["share", root], ["own", `${path}/data/own`]]) {
    const file = `${folder}/report`;
    const put = (text: string) => must("PUT", `/${bucket}/report`, text);
    const has = (text: string) => Deno.readTextFile(file).then((it) => it === text, () => false);
    await put("old");
    await until(() => has("old"), "the file");
    await sambaAcl(file, "deny".repeat(200));
    // The burst makes the server defer the later writes.
    for (const [text, count] of [["small", 1], ["large".repeat(20_000), 1], ["burst", 80]]) {
      await Promise.all(Array.from({ length: count }, () => put(text)));
      await put(`${text}.`);
      await until(() => has(`${text}.`), "the new file");
      assertEquals(await sambaAcl(file), "deny".repeat(200), `${bucket}: ${text.slice(0, 5)}`);
    }
  }
  assertNotMatch((await server.status()).stdout, /Samba/);
});

Deno.test("without --allow-ffi, the server believes the mode", options, async () => {
  await using server = await serve(WITHOUT_FFI);
  const { root, must } = server;
  make(`${root}/file`, 0o600, `u:${eve}:r`);
  await must("PUT", "/share/file", "new");
  assertEquals(readersOf(`${root}/file`), "ann bob");
  const findings = await server.doctor();
  assertMatch(findings, /note +ACLs +not read, because .* without --allow-ffi/);
  assertMatch(findings, /ok +cipher +Deno's own, .* without --allow-ffi/);
  const note = /ACLs are not read, because .* without --allow-ffi.*/;
  const printed = server.output.stdout + server.output.stderr;
  assertMatch(printed, note);
  assertEquals(/ffi|permission/i.test(printed.replace(note, "")), false);
  const status = await server.status();
  assertMatch(status.stdout, note);
  assertEquals(status.code, 0, status.stdout);
});
