/**
 * The ciphers of the system's OpenSSL 3, whose AES-GCM takes an eighth of the CPU time of Deno's.
 * All calls are synchronous, because a chunk of 64 KiB takes less time than a switch of threads.
 */

import {
  type AeadInputs,
  type Cipher,
  isOpenable,
  type Provider,
  requireSealable,
  TAG_BYTES,
} from "./provider.ts";

type Library = Deno.StaticForeignLibraryInterface<typeof SYMBOLS>;
type Bytes = Uint8Array<ArrayBuffer>;

/** A bare name would also be looked up in LD_LIBRARY_PATH, which may name anybody's folder. */
const SYSTEM_DIRS = [
  `/usr/lib/${Deno.build.arch}-linux-gnu`,
  `/lib/${Deno.build.arch}-linux-gnu`,
  "/usr/lib64",
  "/lib64",
  "/usr/lib",
];
const RTLD_NOW = 2;
/**
 * OPENSSL_INIT_NO_LOAD_CONFIG, because a configuration can load further libraries, and
 * OPENSSL_INIT_NO_ATEXIT, because workers may still encrypt while the process exits.
 */
const INIT_OPTIONS = 0x80n | 0x80000n;
/** EVP_CTRL_AEAD_GET_TAG and EVP_CTRL_AEAD_SET_TAG in openssl/evp.h. */
const GET_TAG = 0x10;
const SET_TAG = 0x11;
/** OpenSSL's lengths are of type int. */
const LENGTH_MAX = 2 ** 31 - 1;

const SYMBOLS = {
  OPENSSL_init_crypto: { parameters: ["u64", "pointer"], result: "i32" },
  OpenSSL_version: { parameters: ["i32"], result: "pointer" },
  EVP_get_cipherbyname: { parameters: ["buffer"], result: "pointer" },
  EVP_CIPHER_CTX_new: { parameters: [], result: "pointer" },
  EVP_CipherInit_ex: {
    parameters: ["pointer", "pointer", "pointer", "buffer", "buffer", "i32"],
    result: "i32",
  },
  EVP_CipherUpdate: { parameters: ["pointer", "buffer", "buffer", "buffer", "i32"], result: "i32" },
  EVP_CipherFinal_ex: { parameters: ["pointer", "buffer", "buffer"], result: "i32" },
  EVP_CIPHER_CTX_ctrl: { parameters: ["pointer", "i32", "i32", "buffer"], result: "i32" },
} as const;

/** Returns a provider for this thread, or the reason why there is none. */
export function loadOpenSsl(dirs: readonly string[] = SYSTEM_DIRS): Provider | string {
  if (Deno.build.os !== "linux") return "this system is not Linux";
  // Unlike an attempt, a query never prompts.
  if (Deno.permissions.querySync({ name: "ffi" }).state !== "granted") {
    return "Deno was started without --allow-ffi";
  }
  const ssl = openLibrary(dirs);
  if (ssl?.OPENSSL_init_crypto(INIT_OPTIONS, null) !== 1) return "libcrypto.so.3 cannot be loaded";
  const aes = createContext(ssl, "aes-256-gcm");
  const chaCha = createContext(ssl, "chacha20-poly1305");
  if (aes === null || chaCha === null) return "libcrypto.so.3 lacks a cipher";
  return createProvider(ssl, { "aes-256-gcm": aes, "chacha20-poly1305": chaCha });
}

function createProvider(ssl: Library, contexts: Record<Cipher, Deno.PointerObject>): Provider {
  /** Receives the length of each output, which always equals that of the input. */
  const count = new Uint8Array(new ArrayBuffer(4));

  /** Without `to`, the bytes are associated data. An empty input would end the message. */
  function update(context: Deno.PointerObject, to: Uint8Array | null, from: Uint8Array): boolean {
    if (from.length === 0) return true;
    return from.length <= LENGTH_MAX &&
      ssl.EVP_CipherUpdate(context, to as Bytes | null, count, from as Bytes, from.length) === 1;
  }

  function begin(context: Deno.PointerObject, inputs: AeadInputs, isSealing: boolean): boolean {
    const { key, nonce, associatedData } = inputs as Record<keyof AeadInputs, Bytes>;
    return ssl.EVP_CipherInit_ex(context, null, null, key, nonce, Number(isSealing)) === 1 &&
      update(context, null, associatedData);
  }

  function seal(cipher: Cipher, inputs: AeadInputs, plain: Uint8Array, sealed: Uint8Array): void {
    // OpenSSL takes these lengths on trust.
    requireSealable(inputs, plain, sealed.length);
    const context = contexts[cipher];
    const tag = sealed.subarray(plain.length) as Bytes;
    const isSealed = begin(context, inputs, true) && update(context, sealed, plain) &&
      ssl.EVP_CipherFinal_ex(context, tag, count) === 1 &&
      ssl.EVP_CIPHER_CTX_ctrl(context, GET_TAG, TAG_BYTES, tag) === 1;
    if (!isSealed) throw new Error("OpenSSL has failed to encrypt");
  }

  function open(cipher: Cipher, inputs: AeadInputs, sealed: Uint8Array): Bytes | undefined {
    if (!isOpenable(inputs, sealed.length)) return undefined;
    const context = contexts[cipher];
    const plain = new Uint8Array(sealed.length - TAG_BYTES);
    const tag = sealed.subarray(plain.length) as Bytes;
    const isDecrypted = begin(context, inputs, false) &&
      update(context, plain, sealed.subarray(0, plain.length)) &&
      ssl.EVP_CIPHER_CTX_ctrl(context, SET_TAG, TAG_BYTES, tag) === 1;
    // A failure of the library is no evidence of damage.
    if (!isDecrypted) throw new Error("OpenSSL has failed to decrypt");
    return ssl.EVP_CipherFinal_ex(context, tag, count) === 1 ? plain : undefined;
  }

  function sealBulk(inputs: AeadInputs, plain: Uint8Array): Bytes {
    const sealed = new Uint8Array(plain.length + TAG_BYTES);
    seal("aes-256-gcm", inputs, plain, sealed);
    return sealed;
  }

  const name = Deno.UnsafePointerView.getCString(ssl.OpenSSL_version(0) as Deno.PointerObject);
  return {
    name,
    seal,
    open,
    sealBulk,
    openBulk: (inputs, sealed) => open("aes-256-gcm", inputs, sealed),
  };
}

/** Returns a context that lives as long as the process, so that no message looks up its cipher. */
function createContext(ssl: Library, name: Cipher): Deno.PointerValue {
  const cipher = ssl.EVP_get_cipherbyname(toC(name));
  const context = cipher && ssl.EVP_CIPHER_CTX_new();
  return context && ssl.EVP_CipherInit_ex(context, cipher, null, null, null, 1) === 1
    ? context
    : null;
}

/**
 * Returns the functions of `SYMBOLS`. The C library opens OpenSSL, because it must stay loaded, and
 * `deno test` reports a library that Deno keeps open as a leak.
 */
function openLibrary(dirs: readonly string[]): Library | undefined {
  let loader;
  try {
    loader = Deno.dlopen("libdl.so.2", {
      dlopen: { parameters: ["buffer", "i32"], result: "pointer" },
      dlsym: { parameters: ["pointer", "buffer"], result: "pointer" },
    });
    const { dlopen, dlsym } = loader.symbols;
    const handle = dirs.values().map((dir) => dlopen(toC(`${dir}/libcrypto.so.3`), RTLD_NOW))
      .find((it) => it !== null);
    if (!handle) return undefined;
    const entries = Object.entries(SYMBOLS).map(([name, type]) => {
      const address = dlsym(handle, toC(name)) as Deno.PointerObject<never> | null;
      const native = address && new Deno.UnsafeFnPointer(address, type);
      return [name, native?.call.bind(native)];
    });
    return entries.every(([, call]) => call) ? Object.fromEntries(entries) : undefined;
  } catch {
    return undefined;
  } finally {
    loader?.close();
  }
}

function toC(text: string): Bytes {
  return new TextEncoder().encode(`${text}\0`);
}
