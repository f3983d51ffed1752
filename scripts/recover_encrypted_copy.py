#!/usr/bin/env python3
"""Recovers the current files from a downloaded encrypted copy, without zs3.

    ZS3_RECOVERY_KEY=... python3 recover_encrypted_copy.py COPY OUTPUT

COPY is the directory that contains `.zs3`. The files are written to OUTPUT/BUCKET/KEY, and those
that had been removed by hand to OUTPUT/.removed/BUCKET/KEY. The script needs the package
`cryptography`, and follows src/manual/formats.md. It exits with status 1 if any file could not be
recovered, or if the copy's records contradict each other.
"""

import base64, gzip, hashlib, hmac, json, os, struct, sys, tempfile, time, unicodedata, zlib
from datetime import datetime
from pathlib import Path
from urllib.parse import quote

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305

CHUNK = 4 << 20
FAULTS = (InvalidTag, OSError, ValueError, KeyError, EOFError, zlib.error)


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


def derive(purpose, salt=b""):
    """HKDF-SHA-256 with 32 bytes of output."""
    prk = hmac.digest(salt, KEY, "sha256")
    return hmac.digest(prk, b"zs3 sealed 1 " + purpose + b"\x01", "sha256")


def open_record(record, context):
    if record[:1] != b"\x01":
        raise ValueError("unknown record version")
    cipher = ChaCha20Poly1305(derive(b"record", record[1:33]))
    return cipher.decrypt(bytes(12), record[33:], b"\x01" + context.encode())


def name_stream(iv, data):
    return Cipher(algorithms.AES(derive(b"name cipher")), modes.CTR(iv)).encryptor().update(data)


def child(parent, component):
    """Returns the stored name of an encrypted component in the stored folder `parent`."""
    padded = component.encode() + b"\x80"
    padded += bytes(-len(padded) % 16)
    iv = hmac.digest(derive(b"name mac"), parent.encode() + b"\0" + padded, "sha256")[:16]
    text = base64.urlsafe_b64encode(iv + name_stream(iv, padded)).decode().rstrip("=")
    return parent + text + ("/" if component.endswith("/") else "")


def open_component(text):
    """Decrypts a component. The record that it names authenticates the result."""
    data = base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
    return name_stream(data[:16], data[16:]).rpartition(b"\x80")[0]


def read(name, stored, context=None):
    """Returns the content of an object or of its newest revision, or None if that is a deletion."""
    revisions = sha256(name)[:32] + "/"
    paths = list((COPY / child(".zs3/revisions/", revisions)).glob("*"))
    if paths:
        number, path = max((open_component(it.name).decode(), it) for it in paths)
        content = open_record(path.read_bytes(), f"name .zs3/revisions/{revisions}{number}")
        return None if number.endswith(".deleted") else content
    return open_record((COPY / stored).read_bytes(), context or f"name {name}")


def decode(document):
    if document is None:
        raise ValueError("it was deleted")
    return json.loads(gzip.decompress(document))


def read_states():
    """Returns the intact states, newest first, back to one that has all earlier master keys."""
    is_right, skipped, states = False, [], []
    paths = sorted((COPY / ".zs3/state").glob("*"))
    for path in reversed(paths):
        try:
            envelope = decode(path.read_bytes())
            is_right = is_right or envelope.get("keyId") == derive(b"id").hex()
            record = base64.b64decode(envelope["data"])
            states.append(decode(open_record(record, f"name .zs3/state/{path.name}")))
            # An earlier state has a later time if the clock was set back.
            latest = max(it.name[11:] for it in paths if it <= path and it.match("[0-9]*Z"))
            saved = datetime.strptime(latest, "%Y%m%dT%H%M%S.%f%z")
            states[-1]["savedMs"] = round(saved.timestamp() * 1000)
        except FAULTS:
            skipped += [] if states else [path.name]
        if states and states[-1].get("hasEarlierKeys"):
            break
    if not states and not skipped:
        sys.exit(f"{COPY}/.zs3/state is missing or empty")
    if not states:
        sys.exit("every state is damaged" if is_right else "the recovery key is wrong")
    for name in skipped:
        fail(name, "this state is damaged, so an earlier one is used")
    return states


def read_chunks(folder, stored, version):
    """Yields the stored bytes of a version that has chunks."""
    info = version["info"]
    own = info["meta"].get("encryption", {}).get("bytes", {}).get("stored", info)
    fields = [info["key"], info["versionId"], info["modifiedMs"], own["etag"]]
    name = sha256(json.dumps(fields, ensure_ascii=False, separators=(",", ":")))[:32]
    for index in range(-(-own["size"] // CHUNK)):
        leaf = f"{name}.{index}"
        chunk = read(f"{folder}versions/{leaf}", child(stored + "versions/", leaf), f"chunk {index}")
        digests = version.get("chunkDigests")
        if chunk is None or (digests and digests[index] != hashlib.sha256(chunk).hexdigest()[:16]):
            raise ValueError(f"its chunk {index} was deleted or replaced")
        yield chunk


def open_block(key, part, index, is_last, block):
    return AESGCM(key).decrypt(block[:12], block[12:], struct.pack(">II?", part, index, is_last))


def unwrap(encryption, master_keys):
    """Tries every master key, because two of them may have had the same name."""
    for key in master_keys:
        try:
            return open_block(key, 0, 0, True, base64.b64decode(encryption["wrappedKey"]))
        except InvalidTag:
            continue
    raise ValueError(f"the copy lacks its master key {encryption['keyId']}")


def write_content(source, output, version, master_keys):
    """Checks the hash of the stored bytes in `source`, and removes the server-side encryption."""
    info, digests = version["info"], []
    encryption = info["meta"].get("encryption")
    if encryption:
        if encryption["kind"] == "customer":
            raise ValueError("it is encrypted with SSE-C")
        key = unwrap(encryption, master_keys)
    for part in version.get("parts") or [{"number": 1, "size": info["size"]}]:
        digest, count = hashlib.md5(), max(1, -(-part["size"] // 65536))
        for index in range(count):
            block = source.read(min(65536, part["size"] - index * 65536) + (28 if encryption else 0))
            digest.update(block)
            is_last = index == count - 1
            output.write(open_block(key, part["number"], index, is_last, block) if encryption else block)
        digest.update(source.read(384 if encryption else 0))
        digests.append(digest.digest())
    whole = f"{hashlib.md5(b''.join(digests)).hexdigest()}-{len(digests)}"
    if version["savedHash"] != (whole if version.get("parts") else digests[0].hex()):
        raise ValueError("it does not have the recorded hash")


def recover(folder, stored, version, carried, master_keys, root):
    info, key = version["info"], version["info"]["key"]
    if key.endswith("/") and info["size"] == 0:
        return
    is_path = "\0" not in key and not {"", ".", ".."} & set(key.split("/"))
    path = root / info["bucket"] / (key if is_path else "%~" + quote(key, safe=""))
    path.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryFile(dir=OUTPUT) as source, open(path, "xb") as output:
        try:
            source.writelines([carried] if carried else read_chunks(folder, stored, version))
            source.seek(0)
            write_content(source, output, version, master_keys)
        except BaseException:
            path.unlink()
            raise
    os.utime(path, (info["modifiedMs"] / 1000,) * 2)


def read_manifest(folder, stored, named):
    """Returns the time of the newest manifest, and the versions of each key that it lists."""
    def document(leaf):
        return decode(read(f"{folder}manifest/{leaf}", child(stored + "manifest/", leaf)))

    roots = [(named["timeMs"], named.get("hash", ""))] if named else []
    for path in (COPY / stored / "manifest").glob("*"):
        try:
            time_ms, digest = open_component(path.name).decode().split("-")
            roots += [(int(time_ms), digest)] if int(time_ms) <= time.time() * 1000 else []
        except ValueError:
            continue  # This name is not that of a root.
    if not roots:
        raise ValueError("it was never written, so the first copy may not have finished")
    time_ms, digest = max(roots)
    pages = document(f"{time_ms}-{digest}")["pages"] if digest else []
    return time_ms, {it["key"]: it["versions"] for _, page in pages for it in document(page)}


def read_records(folder, stored, kind):
    """Yields the content of the intact records in `keys/` or `past/`."""
    for path in filter(Path.is_file, (COPY / stored / kind).rglob("*")):
        try:
            leaf = open_component(path.name)
            record = read(f"{folder}{kind}/{leaf[:-16].hex()}.{leaf[-16:].hex()}", path.relative_to(COPY))
            if record is not None:
                yield record
        except FAULTS as error:
            fail(path, error)


def is_outdated(history, listed):
    def describe(info):
        # The manifest has the ETag of the original if the object is itself a replica.
        source = info.get("meta", {}).get("user", {}).get("zs3-source", "")
        return [info["versionId"], info["modifiedMs"], info.get("size"), info.get("etag")], source

    own = [describe(it["info"]) for it in history["versions"] if "removedMs" not in it]
    return len(own) != len(listed) or any(
        fields[: len(it)] != it and not (fields[:3] == it[:3] and it[3] in source)
        for (fields, source), it in zip(own, listed)
    )


def has_reappeared(history, info, past):
    """Returns whether a history precedes its key's removal, although the past has forgotten it."""
    ids = [past.get("copy")] + [it.get("id") for it in past["states"]]
    # A replica has the id of its original.
    is_known = "zs3-source" in info["meta"]["user"] or f"{max(0, int(info['modifiedMs']))} {info['etag']}" in ids
    return history["writtenMs"] < past["states"][0]["fromMs"] and not is_known


def list_buckets(state):
    """Returns the origin and the named manifest of each bucket, even if its states are lost."""
    buckets = {}
    for bucket in filter(lambda it: it["hasObjects"], state["buckets"]):
        name = bucket["info"]["name"]
        buckets[name] = sha256(f"{name}/{bucket['info']['createdMs']}")[:12], bucket.get("manifest")
    later = []
    for path in (COPY / ".zs3/buckets").glob("*/*"):
        try:
            name, origin = (open_component(it).decode()[:-1] for it in path.parts[-2:])
            stored = child(path.relative_to(COPY).as_posix() + "/", "folders")
            since_ms = decode(read(f".zs3/buckets/{name}/{origin}/folders", stored))["sinceMs"]
        except FAULTS:
            continue  # Only an intact record is evidence.
        if since_ms > state["savedMs"] and origin not in buckets.get(name, ()):
            later.append((since_ms, name, origin))
    for _, name, origin in sorted(later):
        fail(name, "the copy's last state is older than this bucket")
        buckets[name] = origin, None
    return buckets


def recover_bucket(name, origin, manifest, master_keys, options):
    folder = f".zs3/buckets/{name}/{origin}/"
    stored = child(child(".zs3/buckets/", name + "/"), origin + "/")
    manifest_ms, missing = 0, {}
    try:
        manifest_ms, missing = read_manifest(folder, stored, manifest)
    except FAULTS as error:
        fail(f"{name}: its manifest is damaged or gone", error)
    # The records become outdated when the copy stops keeping a past.
    has_past = bool(options.get("keepMs"))
    records = read_records(folder, stored, "past") if has_past else []
    pasts = {it["key"]: it for it in map(decode, records)}
    for record in read_records(folder, stored, "keys"):
        end = 4 + int.from_bytes(record[:4], "big")
        history = decode(record[4:end])
        subject, root = f"{name}/{history['key']}", OUTPUT
        listed, past = missing.pop(history["key"], None), pasts.pop(history["key"], None)
        if listed and history["writtenMs"] < manifest_ms and is_outdated(history, listed):
            fail(subject, "its history is older than the manifest, so a later version is lost")
        version = next((it for it in history["versions"] if "removedMs" not in it), None)
        if version is None or version["kind"] != "object":
            continue
        last = past["states"][0] if past else {"fromMs": 0}
        if past and "id" not in last:
            if has_reappeared(history, version["info"], past):
                fail(subject, "it was removed from the copy, but its earlier history has reappeared")
                continue
            root = OUTPUT / ".removed"
            print(f"{subject}: it was deleted or renamed, so it is written below {root}")
        elif not listed and max(history["writtenMs"], last["fromMs"]) < manifest_ms:
            # Without a past, this is the usual trace of a file that was removed by hand.
            (fail if has_past else warn)(subject, "not verified: the copy has it, but its manifest lacks it")
        try:
            recover(folder, stored, version, record[end:], master_keys, root)
        except FAULTS as error:
            fail(subject, error)
    # The remaining keys have no history. The past says whether they should have one.
    for key, past in pasts.items():
        if "id" not in past["states"][0]:
            missing.pop(key, None)
        elif "copy" in past and past["states"][0]["fromMs"] > manifest_ms:
            missing[key] = None
    for key in sorted(missing):
        fail(f"{name}/{key}", "it is missing from the copy: it was lost, damaged or deleted since")


def fail(subject, error):
    FAILURES.append(subject)
    warn(subject, error)


def warn(subject, error):
    print(f"{subject}: {'it is damaged' if isinstance(error, InvalidTag) else error}", file=sys.stderr)


if len(sys.argv) != 3 or "ZS3_RECOVERY_KEY" not in os.environ:
    sys.exit(__doc__)
COPY, OUTPUT, FAILURES = Path(sys.argv[1]), Path(sys.argv[2]), []
KEY = "".join(
    it for it in os.environ["ZS3_RECOVERY_KEY"].upper()
    if not (it.isspace() or it == "\u2212" or unicodedata.category(it) in ("Pd", "Cf"))
)
KEY = KEY.translate(str.maketrans("OIL", "011")).encode()
os.umask(0o077)
states = read_states()
keys = {base64.b64decode(it.split(":")[1]) for state in states for it in state["masterKeys"]}
for name, (origin, manifest) in list_buckets(states[0]).items():
    recover_bucket(name, origin, manifest, keys, states[0]["options"])
sys.exit(1 if FAILURES else 0)
