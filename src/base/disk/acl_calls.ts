/**
 * Reads and writes ACLs, tries leases, and sets one flag of btrfs, for which Deno has no calls.
 * scripts/lint/native_code.ts names the few modules that may call native code.
 *
 * A POSIX ACL is passed in the short form of setfacl(1), with numeric ids, such as
 * "u::rwx,u:1000:r-x,g::---,m::r-x,o::---". Linux stores it in an extended attribute, as a 32-bit
 * version and then 8 bytes for each entry: the tag, the rights and the id, all little-endian
 * (linux/posix_acl_xattr.h). The other kinds are foreign: zs3 copies their attributes as they are.
 */

export type AclCalls = ReturnType<typeof createAclCalls>;
export type AclKind = "access" | "default";
export type ForeignAclKind = "Samba" | "NFSv4" | "ZFS" | "Synology";

export interface ForeignAclCopy {
  readonly kind: ForeignAclKind;
  /** Whether the new file has the ACL. Only root may set Samba's. */
  readonly isCopied: boolean;
  /** Whether the new file's mode is known to give no user a right that the lost ACL withheld. */
  readonly isModeSafe?: boolean;
}

/** A disk's thread runs the text of this function, which may therefore refer only to globals. */
export function createAclCalls() {
  const VERSION = 2;
  const ATTRIBUTE_BYTES_MAX = 65_536;
  /** The position of each tag is the number of its bit. A "+" stands for an id. */
  const TAGS = ["u", "u+", "g", "g+", "m", "o"];
  /** The values of errno on x86-64 and ARM64 that say more than that there is no ACL to read. */
  const FAILURES: Record<number, string> = {
    5: "EIO",
    12: "ENOMEM",
    28: "ENOSPC",
    107: "ENOTCONN",
    110: "ETIMEDOUT",
    112: "EHOSTDOWN",
    116: "ESTALE",
    117: "EUCLEAN",
    122: "EDQUOT",
  };
  const toC = (text: string) => new TextEncoder().encode(`${text}\0`);
  const names = {
    access: toC("system.posix_acl_access"),
    default: toC("system.posix_acl_default"),
  };
  const foreignNames = [
    ["Samba", toC("security.NTACL")],
    ["NFSv4", toC("system.nfs4_acl")],
    ["ZFS", toC("system.nfs4_acl_xdr")],
    ["Synology", toC("system.syno_acl_self")],
  ] as const;
  let loaded: ReturnType<typeof load> | undefined;

  /** Returns the functions of the C library, or the reason why they are unavailable. */
  function load() {
    if (Deno.build.os !== "linux") return "this system is not Linux";
    // Unlike an attempt, a query never prompts.
    if (Deno.permissions.querySync({ name: "ffi" }).state !== "granted") {
      return "Deno was started without --allow-ffi";
    }
    try {
      const address = { type: "pointer" } as const;
      const library = Deno.dlopen("libc.so.6", {
        lgetxattr: address,
        lsetxattr: address,
        open: address,
        fcntl: address,
        close: address,
        __errno_location: address,
      });
      const { lgetxattr, lsetxattr, open, fcntl, close, __errno_location } = library.symbols;
      // `deno test` would report an open library as a leak. Deno itself keeps this one loaded.
      library.close();
      const bind = <const T extends Deno.ForeignFunction>(pointer: Deno.PointerValue, type: T) =>
        new Deno.UnsafeFnPointer(pointer as Deno.PointerObject<T>, type);
      const parameters = ["buffer", "buffer", "buffer", "usize"] as const;
      const errno = bind(__errno_location, { parameters: [], result: "pointer" }).call();
      return {
        get: bind(lgetxattr, { parameters, result: "isize" }),
        set: bind(lsetxattr, { parameters: [...parameters, "i32"], result: "i32" }),
        open: bind(open, { parameters: ["buffer", "i32"], result: "i32" }),
        fcntl: bind(fcntl, { parameters: ["i32", "i32", "i32"], result: "i32" }),
        close: bind(close, { parameters: ["i32"], result: "i32" }),
        errno: new Deno.UnsafePointerView(errno as Deno.PointerObject),
        buffer: new Uint8Array(ATTRIBUTE_BYTES_MAX),
      };
    } catch {
      return "the C library libc.so.6 cannot be loaded";
    }
  }

  function decode(view: DataView): string {
    const entries: string[] = [];
    for (let at = 4; at + 8 <= view.byteLength; at += 8) {
      const [letter, hasId] = TAGS[Math.log2(view.getUint16(at, true))] ?? "";
      const bits = view.getUint16(at + 2, true);
      const rights = [..."rwx"].map((right, n) => bits & 4 >> n ? right : "-").join("");
      entries.push(`${letter}:${hasId ? view.getUint32(at + 4, true) : ""}:${rights}`);
    }
    return entries.join(",");
  }

  /** The kernel rejects entries that are missing, repeated or out of order. */
  function encode(acl: string): Uint8Array<ArrayBuffer> {
    const entries = acl === "" ? [] : acl.split(",");
    const view = new DataView(new ArrayBuffer(4 + 8 * entries.length));
    view.setUint32(0, VERSION, true);
    entries.forEach((entry, n) => {
      const [, letter, id, rights = ""] = /^(\w):(\d{0,10}):([r-][w-][x-])$/.exec(entry) ?? [];
      const tag = TAGS.indexOf(id ? `${letter}+` : `${letter}`);
      if (tag < 0 || Number(id) >= 2 ** 32) throw new TypeError("the ACL is malformed");
      view.setUint16(4 + 8 * n, 1 << tag, true);
      view.setUint16(6 + 8 * n, parseInt(rights.replace(/\w/g, "1").replace(/-/g, "0"), 2), true);
      view.setUint32(8 + 8 * n, id ? Number(id) : -1, true);
    });
    return new Uint8Array(view.buffer);
  }

  /** Returns whether all entries of an NFSv4 ACL allow access (RFC 7530, section 6.2.1). */
  function hasOnlyGrants({ buffer, length }: Uint8Array): boolean {
    const view = new DataView(buffer);
    // After the count, each entry has a type, flags, rights, and a padded name with its length.
    let at = 4;
    while (at + 16 <= length && view.getUint32(at) === 0) {
      at += 16 + 4 * Math.ceil(view.getUint32(at + 12) / 4);
    }
    return at === length;
  }

  function failure(errno: number, call: string, path: string): Error {
    const code = FAILURES[errno];
    const message = `${code ?? `os error ${errno}`}: ${call} '${path}'`;
    if (code !== undefined) return Object.assign(new Error(message), { code });
    // The others are refusals, such as that of an id outside this user namespace.
    return new (errno === 2 ? Deno.errors.NotFound : Deno.errors.PermissionDenied)(message);
  }

  /** Returns a view that the next call overwrites, or undefined if there is no such attribute. */
  function readAttribute(
    cPath: Uint8Array<ArrayBuffer>,
    name: Uint8Array<ArrayBuffer>,
    path: string,
  ): Uint8Array<ArrayBuffer> | undefined {
    const libc = loaded ??= load();
    if (typeof libc === "string") return undefined;
    const { get, errno, buffer } = libc;
    // The kernel clears a buffer of the given size, so a small one is tried first.
    let size = Number(get.call(cPath, name, buffer, 512n));
    const isTooSmall = size < 0 && errno.getInt32() === 34; // ERANGE
    if (isTooSmall) size = Number(get.call(cPath, name, buffer, BigInt(buffer.length)));
    if (size >= 0) return size > 0 ? buffer.subarray(0, size) : undefined;
    const cause = errno.getInt32();
    // Debian 12's rclone has no attributes, and answers EIO even for a name without a namespace.
    // A file system with attributes rejects that name before it reads its disk.
    const hasNone = FAILURES[cause] === "EIO" && get.call(cPath, toC("none"), null, 0n) < 0 &&
      errno.getInt32() === cause;
    if (cause in FAILURES && !hasNone) throw failure(cause, "lgetxattr", path);
  }

  return {
    /** Returns the reason why this process sees no ACLs, if there is one. */
    findObstacle(): string | undefined {
      return typeof (loaded ??= load()) === "string" ? loaded : undefined;
    },
    /** Returns undefined if the entry, its file system or this process has no ACLs. */
    read(path: string, kind: AclKind): string | undefined {
      const bytes = readAttribute(toC(path), names[kind], path);
      return bytes && decode(new DataView(bytes.buffer, 0, bytes.length)) || undefined;
    },
    /** Returns the kinds of foreign ACL that this process can see on the entry. */
    listForeign(path: string): ForeignAclKind[] {
      const libc = loaded ??= load();
      if (typeof libc === "string") return [];
      return foreignNames.filter(([, name]) => libc.get.call(toC(path), name, null, 0n) > 0)
        .map(([kind]) => kind);
    },
    /**
     * Gives `to` each foreign ACL of `from`, if both have the same group. Otherwise the ACL's entry
     * for the file's group would admit other users. Throws only if the disk fails or is full.
     */
    copyForeign(from: string, to: string): ForeignAclCopy[] {
      const libc = loaded ??= load();
      if (typeof libc === "string") return [];
      const source = toC(from);
      return foreignNames.flatMap(([kind, name]): ForeignAclCopy[] => {
        const value = readAttribute(source, name, from)?.slice();
        if (value === undefined) return [];
        const old = Deno.lstatSync(from);
        const created = Deno.lstatSync(to);
        if (old.gid !== created.gid) {
          const gainedRights = (created.mode ?? 0) >> 3 & ~(old.mode ?? 0) & 7;
          const isModeSafe = kind === "NFSv4" && hasOnlyGrants(value) && gainedRights === 0;
          return [{ kind, isCopied: false, isModeSafe }];
        }
        // A file that has inherited the same ACL needs no right to set it.
        const own = readAttribute(toC(to), name, to);
        const isCopied = (own?.length === value.length && own.every((it, at) =>
          it === value[at]
        )) ||
          libc.set.call(toC(to), name, value, BigInt(value.length), 0) === 0;
        const cause = isCopied ? 0 : libc.errno.getInt32();
        if (cause in FAILURES) throw failure(cause, "lsetxattr", to);
        return [{ kind, isCopied }];
      });
    },
    /**
     * Takes a read lease and releases it (fcntl(2)). Returns false if the file is open for writing,
     * and undefined after any other refusal, as for another user's file without CAP_LEASE.
     */
    tryLease(path: string): boolean | undefined {
      const O_NONBLOCK = 0o4000;
      const O_CLOEXEC = 0o2000000;
      const F_SETSIG = 10;
      const F_SETLEASE = 1024;
      const F_RDLCK = 0;
      const SIGURG = 23;
      const EAGAIN = 11;
      const libc = loaded ??= load();
      if (typeof libc === "string") return undefined;
      const descriptor = libc.open.call(toC(path), O_NONBLOCK | O_CLOEXEC);
      if (descriptor < 0) return undefined;
      // A writer that arrives meanwhile causes a signal. The default, SIGIO, would end the process.
      const isGranted = libc.fcntl.call(descriptor, F_SETSIG, SIGURG) === 0 &&
        libc.fcntl.call(descriptor, F_SETLEASE, F_RDLCK) === 0;
      const cause = libc.errno.getInt32();
      libc.close.call(descriptor);
      return isGranted || (cause === EAGAIN ? false : undefined);
    },
    /** An access ACL also sets the mode's rights. An empty default ACL removes the present one. */
    write(path: string, kind: AclKind, acl: string): void {
      const libc = loaded ??= load();
      if (typeof libc === "string") throw new Deno.errors.NotSupported(libc);
      const value = encode(acl);
      if (libc.set.call(toC(path), names[kind], value, BigInt(value.length), 0) === 0) return;
      throw failure(libc.errno.getInt32(), "lsetxattr", path);
    },
  };
}

/**
 * Creates an empty file that btrfs overwrites in place, as after `chattr +C`. If this process may
 * not call the C library, the file is an ordinary one.
 */
export function createOverwritable(path: string): void {
  const FS_IOC_SETFLAGS = 0x40086602n;
  const FS_NOCOW_FL = 0x800000n;
  const O_CLOEXEC = 0o2000000;
  Deno.writeFileSync(path, new Uint8Array());
  if (createAclCalls().findObstacle() !== undefined) return;
  const library = Deno.dlopen("libc.so.6", {
    open: { parameters: ["buffer", "i32"], result: "i32" },
    ioctl: { parameters: ["i32", "usize", "buffer"], result: "i32" },
    close: { parameters: ["i32"], result: "i32" },
  });
  const { open, ioctl, close } = library.symbols;
  const descriptor = open(new TextEncoder().encode(`${path}\0`), O_CLOEXEC);
  // btrfs refuses the flag until an inherited flag for compression has been cleared.
  for (const flags of [0n, FS_NOCOW_FL]) {
    ioctl(descriptor, FS_IOC_SETFLAGS, BigUint64Array.of(flags));
  }
  close(descriptor);
  library.close();
}
