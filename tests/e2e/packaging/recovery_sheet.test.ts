// Tags: soak

/**
 * Types the commands of an outdated recovery sheet into an empty machine, and then the command with
 * which the restore ends. CI runs two cases, and the soak tier all of them.
 */

import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { hash } from "node:crypto";
import { patternBytes } from "../../support/bytes.ts";
import { findTool } from "../../support/clients/tools.ts";
import { emptyDatabase, openTestDatabase } from "../../support/cluster/postgres.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { ADMIN, clientOf } from "../../support/copies/whole_server.ts";
import { mayMount } from "../../support/disks/mount.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { bootMachine } from "../../support/programs/systemd_machine.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { until } from "../../support/until.ts";

interface Case {
  readonly kind: "single" | "peers" | "postgres";
  /** The user who types the commands. "script" is root with the install script. */
  readonly by: "root" | "alice" | "script";
  readonly hasMasterKey: boolean;
  /** Whether the owner also creates the folder that the sheet does not know. */
  readonly createsLateFolder?: boolean;
  /** A copy without a sheet, or one that release 0.9.0 has written. */
  readonly copy?: "plain" | "mirror" | "0.9.0";
}

type World = Awaited<ReturnType<typeof openWorld>>;

const SAMPLE: readonly Case[] = [
  { kind: "single", by: "root", hasMasterKey: true },
  { kind: "single", by: "script", hasMasterKey: true, createsLateFolder: true },
];
const MATRIX: readonly Case[] = [
  ...["single", "peers", "postgres"].flatMap((kind) =>
    ["root", "alice", "script"].flatMap((by) =>
      [true, false].map((hasMasterKey) => ({
        kind,
        by,
        hasMasterKey,
        createsLateFolder: !hasMasterKey,
      }))
    )
  ),
  ...["plain", "mirror", "0.9.0"].map((copy) => ({
    ...SAMPLE[0],
    copy,
    hasMasterKey: copy === "0.9.0",
  })),
  SAMPLE[1],
];
const PHOTOS = "/mnt/disk1/Alice's photos";
const MUSIC = "/mnt/disk2/Music";
const PASSWORD = "purple seashells at noon";
const NEW_ADMIN = { accessKeyId: "new-admin", secretAccessKey: "the-new-secret" };
const FILES = {
  "photos/shared/beach": patternBytes(100, 1),
  "photos/2019/movie": patternBytes(300_000, 2),
  "letters/first": patternBytes(70_000, 3),
  "music/song": new TextEncoder().encode("song\n"),
};

const ignore = !findTool("systemctl") || !findTool("script") || !await mayMount();
const database = IS_EXHAUSTIVE ? await openTestDatabase() : undefined;
const release = IS_EXHAUSTIVE ? await findRelease("0.9.0") : undefined;

for (const it of IS_EXHAUSTIVE ? MATRIX : SAMPLE) {
  const name = `${it.kind}, by ${it.by}, ${it.hasMasterKey ? "with" : "without"} a master key`;
  const isMissing = (it.kind === "postgres" && !database) || (it.copy === "0.9.0" && !release);
  const late = it.kind === "single" && it.createsLateFolder ? ", into all folders" : "";
  Deno.test(`${it.copy ?? "sheet"}: ${name}${late}`, { ignore: ignore || isMissing }, async () => {
    await using world = await openWorld(it);
    const sheet = await runFirstServer(world);
    await replaceMachine(world);
    const output = await followSheet(world, sheet);
    await expectMemberAccess(world);
    if (it.kind === "single") await expectFolders(world, output);
  });
}

async function openWorld(it: Case) {
  await using stack = new AsyncDisposableStack();
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  const { shell, dir, port, program } = stack.use(await bootMachine());
  /** The settings that confine every server to the test's port. */
  const settings = [
    ...["ZS3_HOST=127.0.0.1", `ZS3_PORT=${port}`, "ZS3_CONSOLE_PORT=off", "ZS3_DISK_ALERT=100"],
    ...it.kind === "single" ? [] : ["ZS3_DISCOVERY=off"],
  ].join(" ");
  const as = (user: string) => `cd /srv; export ${settings}; setsid -w runuser -u ${user} --`;
  await shell(`
    rm -r /etc/zs3 && groupadd family && usermod -aG family alice
    for path in /mnt /srv; do mount -t tmpfs -o mode=777 tmpfs $path; done
    sh scripts/appliance/install.sh --from=${program}
  `);
  const resources = stack.move();
  return {
    ...it,
    shell,
    target,
    settings,
    program,
    url: `http://127.0.0.1:${port}`,
    from: it.copy === "mirror" ? "/home/mirror" : `${target.url}/copy`,
    run: (user: string, script: string) => shell(`${as(user)} sh -ec "$1"`, script),
    /** Runs a script on a terminal, and answers two questions. */
    type: (user: string, script: string, answers = "y\\ny\\n") =>
      shell(`${as(user)} sh -c 'printf "${answers}" | script -qec "$0" /dev/null' "$1"`, script),
    async start(user: string, script: string) {
      await shell(
        `: >${dir}/log; ${as(user)} sh -ec "$1" >${dir}/log 2>&1 & echo $! >/run/pid`,
        script,
      );
      const read = () => Deno.readTextFileSync(`${dir}/log`);
      await until(() => /^zs3( ready|:)/m.test(read()), read);
      await until(() => /^zs3 ready/m.test(read()), read);
    },
    stop: () => shell(`kill -9 -$(cat pid); while kill -0 -$(cat pid); do sleep 0.05; done`),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

function exporting({ accessKeyId, secretAccessKey }: typeof ADMIN): string {
  return `export ZS3_ACCESS_KEY=${accessKeyId} ZS3_SECRET_KEY=${secretAccessKey}\n`;
}

/**
 * Returns the sheet. After it was printed, the server gains a folder and a member, and loses a key.
 */
async function runFirstServer(world: World): Promise<string> {
  const { kind, copy, target, from, hasMasterKey } = world;
  // Only root can read Deno's cache, which the sources of a release need.
  const [user, zs3] = copy === "0.9.0" ? ["root", `deno run -qA ${release}`] : ["alice", "zs3"];
  const remote =
    `export ZS3_REMOTE_ACCESS_KEY=${target.accessKey} ZS3_REMOTE_SECRET_KEY=${target.secretKey}\n`;
  const run = (script: string) => world.run(user, exporting(ADMIN) + remote + script);
  const start = (buckets: string, key: string) => {
    const flags = [
      `--data-dir=/srv/old --buckets="${kind === "single" ? buckets : "photos,letters,music"}"`,
      kind !== "single" && "--distributed",
      kind === "postgres" && `--index='${database}'`,
      hasMasterKey && `--encryption-keys=${key}:${btoa(key.repeat(32))}`,
    ];
    return world.start(user, `${exporting(ADMIN)}${zs3} ${flags.filter(Boolean).join(" ")}`);
  };
  const admin = clientOf(world.url);
  const sse = hasMasterKey ? { "x-amz-server-side-encryption": "AES256" } : {};
  const put = (path: string, headers = sse) => admin.must("PUT", `/${path}`, FILES[path], headers);
  if (kind === "postgres") await emptyDatabase(database);
  await world.shell("install -d -o alice /home/mirror");
  await run(`
    install -d -m 2770 -g family "${PHOTOS}/shared" && ln -s shared "${PHOTOS}/link"
    mkdir -p ${MUSIC} && echo song >${MUSIC}/song
  `);
  await start(`photos:dir=${PHOTOS},letters`, "a");
  await put("photos/shared/beach", {});
  await put("letters/first");
  const hasSheet = copy !== "plain" && copy !== "mirror";
  const sheet = await run(
    `${zs3} replication add --all --to=${from} ${hasSheet ? "--encrypt" : ""}`,
  );
  await admin.settleReleased();
  await world.stop();

  await start(`photos:dir=${PHOTOS},letters,music:dir=${MUSIC}:readonly`, "b");
  await put("photos/2019/movie");
  if (kind !== "single") await put("music/song");
  await run(`
    ${zs3} user add bob --can-write=photos,letters --can-read=music
    echo ${PASSWORD} | ${zs3} user password bob
  `);
  await admin.settleReleased();
  await world.stop();
  if (copy === undefined) return sheet;
  if (hasSheet) return `${remote}mkdir -p "${PHOTOS}" && chown alice "${PHOTOS}"\n${sheet}`;
  return `${exporting(ADMIN)}${remote}mkdir -p "${PHOTOS}"\nzs3 restore --all --from=${from}`;
}

/** Leaves only the program and the accounts, and gives alice another number. */
async function replaceMachine({ shell, kind, by, program, settings }: World): Promise<void> {
  await shell("rm -r /mnt/* /srv/* && sed -i 's/^alice:x:[0-9]*/alice:x:4242/' /etc/passwd");
  if (kind === "postgres") await emptyDatabase(database);
  if (by !== "script") return;
  // The script must find no settings file. The test's port is added when the unit is copied.
  const cp = `#!/bin/sh
    case $2 in /etc/*/zs3.service) printf '%s\\n' ${settings} >>/etc/zs3/zs3.env ;; esac
    exec /bin/cp "$@"`;
  await shell(
    `rm -r /usr/local/* && printf %s "$1" >bin/cp && chmod +x bin/cp
    echo 'sh scripts/appliance/install.sh --from=${program} "$@"' >install.sh`,
    cp,
  );
}

/** Fills in the sheet's blanks, runs its commands, starts the server, and returns the output. */
async function followSheet(world: World, sheet: string): Promise<string> {
  const { kind, by, target, copy } = world;
  if (copy === undefined) assertMatch(sheet, /^printed +\d{4}-\d\d-\d\d by zs3 \d/m);
  const blanks = {
    "access key": target.accessKey,
    "secret key": target.secretKey,
    "database URL": database,
    "new name": NEW_ADMIN.accessKeyId,
    "new secret": NEW_ADMIN.secretAccessKey,
  };
  const lines = sheet.replace(/<(.*?)>/g, (_, name) => `'${blanks[name]}'`).split("\n");
  const setUp = lines.filter((line) => /^(export|mkdir) /.test(line)).join("\n") + "\n" +
    (world.createsLateFolder ? `mkdir -p ${MUSIC}\n` : "");
  const commandOf = (name: string) =>
    lines.find((it) => new RegExp(`^(ZS3_\\S+ )*${name} `).test(it));
  if (by === "script") {
    const install = setUp + commandOf("sh install.sh");
    if (kind !== "single" || !world.createsLateFolder) return await world.shell(install);
    return await world.shell(`${install} --folder=music=${MUSIC}:readonly`);
  }

  const restore = `set -e; ${setUp}${commandOf("zs3 restore")}`;
  if (kind === "postgres") await world.start(by, setUp + /zs3 --distributed/.exec(sheet)[0]);
  if (kind === "single" && !world.createsLateFolder) {
    await assertRejects(() => world.type(by, restore, "y\\nn\\n"), Error, "nothing was changed");
    assertEquals(await world.shell("ls -A /srv"), "");
  }
  const output = await world.type(by, restore);
  // A terminal shows only what follows the erased progress bar.
  const last = output.split("\n").at(-1).split("\x1b[K").at(-1);
  if (last === "the running nodes now serve the restored data") return output;
  if (kind === "postgres") await world.stop();
  await world.start(by, exporting(NEW_ADMIN) + setUp + last);
  return output;
}

/** Signs in with the member's password, reads every file, and writes next to each. */
async function expectMemberAccess({ url }: World): Promise<void> {
  // A peer looks for other nodes before it serves.
  await until(async () => (await fetch(`${url}/_zs3/health`, { method: "HEAD" })).ok, "health");
  const options = { region: "us-east-1", retries: 0 };
  const sts = new AwsClient({
    ...options,
    service: "sts",
    accessKeyId: "bob",
    secretAccessKey: PASSWORD,
  });
  const session = await (await sts.fetch(url, {
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: "Action=GetSessionToken&Version=2011-06-15",
  })).text();
  assertMatch(session, /<SessionToken>/);
  const [accessKeyId, secretAccessKey, sessionToken] = [
    "AccessKeyId",
    "SecretAccessKey",
    "SessionToken",
  ]
    .map((name) => new RegExp(`<${name}>(.*?)<`).exec(session)[1]);
  const bob = new AwsClient({
    ...options,
    service: "s3",
    accessKeyId,
    secretAccessKey,
    sessionToken,
  });
  for (const [path, bytes] of Object.entries(FILES)) {
    const read = await bob.fetch(`${url}/${path}`);
    assertEquals([read.status, hash("md5", await read.bytes())], [200, hash("md5", bytes)], path);
    const written = await bob.fetch(`${url}/${path}2`, { method: "PUT", body: bytes });
    assertEquals(written.status, path.startsWith("music/") ? 403 : 200, await written.text());
  }
}

async function expectFolders(world: World, output: string): Promise<void> {
  const { shell, by, createsLateFolder } = world;
  const place = createsLateFolder ? "there" : "into \\S+/music, because that folder does not exist";
  assertMatch(output, new RegExp(`music was the folder ${MUSIC}, and is restored ${place}`));
  const data = by === "script" ? "/var/lib/zs3" : "/srv/*";
  assertEquals(await shell(`find /mnt/*/* ${data} -ignore_readdir_race ! -user alice`), "");
  assertEquals(
    await shell(`cd "${PHOTOS}" && stat -c '%G %a' shared link/beach`),
    "family 2770\nfamily 664",
  );
  if (by === "script") {
    if (createsLateFolder) assertMatch(await shell("cat /etc/zs3/zs3.env"), /Music:readonly/);
    return;
  }
  if (world.copy !== undefined) return;
  // The owner forgets --buckets at the next start.
  await world.stop();
  await world.start("alice", `${exporting(NEW_ADMIN)}zs3 --data-dir=/srv/old`);
  const problems = (await clientOf(world.url, NEW_ADMIN).status()).problems.join("\n");
  assertMatch(problems, new RegExp(`Add photos:dir=${PHOTOS} to --buckets`));
  assertNotMatch(problems, /mounted|delete/);
}
