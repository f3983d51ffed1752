/** Draws changes to the share as shell commands, and as the equivalent S3 requests. */

import { posix } from "node:path";
import type { SeededRandom } from "../../../support/seed.ts";
import type { Machine } from "../machine.ts";
import type { Result } from "../requests.ts";
import type { Owner } from "./owner.ts";
import { drawFileAccess, drawFolderAccess } from "./shares.ts";
import { isWithin, pathsOf, type Tree } from "./tree.ts";

export interface Change {
  readonly script: string;
  readonly request?: Request;
}

export interface Request {
  readonly kind: "upload" | "copy" | "move" | "delete";
  readonly from?: string;
  readonly to?: string;
  /** Returns the first response that is not a success, or else the last one. */
  send(machine: Machine): Promise<Result>;
}

type Draw = (owner: Owner, random: SeededRandom) => Change;

export function drawRequest(owner: Owner, random: SeededRandom): Change {
  return random.pick([upload, upload, copy, move, move, move, remove])(owner, random);
}

export function drawChangeByHand(owner: Owner, random: SeededRandom): Change {
  const { script } = random.pick([drawRequest, drawRequest, write, edit, edit, link, chmod])(
    owner,
    random,
  );
  return { script };
}

const upload: Draw = (owner, random) => {
  const to = random.oneIn(2) ? pickFile(owner.tree, random) : newPath(owner, random, ".jpg");
  const text = newText(owner, random);
  return {
    script: `mkdir -p ${posix.dirname(to)}; printf '${text}' > ${to}`,
    request: { kind: "upload", to, send: (machine) => machine.send("PUT", `own/${to}`, {}, text) },
  };
};

const copy: Draw = (owner, random) => {
  const from = pickFile(owner.tree, random);
  const to = newPath(owner, random, ".jpg");
  return {
    script: `mkdir -p ${posix.dirname(to)}; cp ${from} ${to}`,
    request: { kind: "copy", from, to, send: (machine) => copyObject(machine, from, to) },
  };
};

const move: Draw = (owner, random) => {
  const { tree } = owner;
  const folder = random.oneIn(3) ? findPlainFolder(tree, random) : undefined;
  const from = folder ?? pickFile(tree, random);
  const to = newPath(owner, random, folder === undefined ? ".jpg" : "", from);
  const slash = folder === undefined ? "" : "/";
  const send = async (machine: Machine) => {
    const source = { "x-amz-rename-source": `/own/${from}${slash}` };
    const renamed = await machine.send("PUT", `own/${to}${slash}?renameObject`, source);
    if (renamed.code !== 501) return renamed;
    // The console falls back to copies and deletions in the same way.
    const copies = keysWithin(tree, from).map((key) => () =>
      key.endsWith("/")
        ? machine.send("PUT", `own/${to}${key.slice(from.length)}`)
        : copyObject(machine, key, to + key.slice(from.length))
    );
    return await inTurn([...copies, () => deleteAll(machine, tree, from)]);
  };
  return {
    script: `mkdir -p ${posix.dirname(to)}; mv ${from} ${to}`,
    request: { kind: "move", from, to, send },
  };
};

const remove: Draw = ({ tree }, random) => {
  const folder = random.oneIn(2) ? findPlainFolder(tree, random) : undefined;
  const from = folder ?? random.pick(pathsOf(tree, "file"));
  return {
    script: `rm -r ${from}`,
    request: { kind: "delete", from, send: (machine) => deleteAll(machine, tree, from) },
  };
};

const write: Draw = (owner, random) => {
  const path = newPath(owner, random, ".jpg");
  const script = `mkdir -p ${posix.dirname(path)}; printf '${newText(owner, random)}' > ${path}`;
  return { script: `${script}; ${drawFileAccess(random, path)}` };
};

/** Edits a file in place and keeps its size and time, as tag editors do. */
const edit: Draw = (owner, random) => {
  const path = pickFile(owner.tree, random);
  owner.hasUndecidedEdit = true;
  const tag = `E${owner.step}-${random.below(1000)} `;
  return { script: `t=$(stat -c %y ${path}); printf '${tag}' 1<> ${path}; touch -d "$t" ${path}` };
};

const link: Draw = (owner, random) => {
  const path = newPath(owner, random, ".lnk");
  const target = random.pick(pathsOf(owner.tree, "file", "folder"));
  return { script: `mkdir -p ${posix.dirname(path)}; ln -sr ${target} ${path}` };
};

const chmod: Draw = ({ tree }, random) => ({
  script: random.oneIn(2)
    ? drawFileAccess(random, pickFile(tree, random))
    : drawFolderAccess(random, random.pick(pathsOf(tree, "folder"))),
});

export function newText({ step }: Owner, random: SeededRandom): string {
  return `written in step ${step}, ${random.below(1e9)}`;
}

function pickFile(tree: Tree, random: SeededRandom): string {
  return random.pick(pathsOf(tree, "file"));
}

/** Picks a subfolder without links, some of which S3 clients cannot see. */
function findPlainFolder(tree: Tree, random: SeededRandom): string | undefined {
  const links = pathsOf(tree, "link");
  const folders = pathsOf(tree, "folder")
    .filter((folder) => folder.includes("/") && !links.some((path) => isWithin(path, folder)));
  return folders.length === 0 ? undefined : random.pick(folders);
}

/** Returns an unused path outside `from`. Half of them are in folders of the same kind. */
function newPath({ tree, step }: Owner, random: SeededRandom, suffix: string, from = ""): string {
  const all = pathsOf(tree, "folder").filter((folder) => !isWithin(folder, from));
  const near = all.filter((folder) => folder[0] === from[0]);
  const folder = random.pick(near.length > 0 && random.oneIn(2) ? near : all);
  const name = `n${step}-${random.below(1000)}`;
  return `${folder}/${random.oneIn(6) ? `${name}-dir/` : ""}${name}${suffix}`;
}

/** Returns the keys of a file, or of a folder and its contents. A folder precedes its files. */
function keysWithin(tree: Tree, from: string): string[] {
  return [...tree].filter(([path]) => isWithin(path, from))
    .map(([path, { kind }]) => kind === "folder" ? `${path}/` : path);
}

function copyObject(machine: Machine, from: string, to: string): Promise<Result> {
  return machine.send("PUT", `own/${to}`, { "x-amz-copy-source": `/own/${from}` });
}

function deleteAll(machine: Machine, tree: Tree, from: string): Promise<Result> {
  const keys = keysWithin(tree, from).reverse();
  return inTurn(keys.map((key) => () => machine.send("DELETE", `own/${key}`)));
}

async function inTurn(requests: readonly (() => Promise<Result>)[]): Promise<Result> {
  let result = { code: 200, text: "" };
  for (const request of requests) if (result.code < 300) result = await request();
  return result;
}
