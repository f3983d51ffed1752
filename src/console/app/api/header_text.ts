/**
 * Converts header values to and from UTF-8. Browsers treat each character of a header as one byte.
 */

/** Decodes UTF-8 bytes or the server's RFC 2047 encoded word. Returns other values unchanged. */
export function decodeHeader(value: string): string {
  const word = /^=\?UTF-8\?Q\?([^?]*=[89A-F][^?]*)\?=$/.exec(value)?.[1]?.replaceAll("_", " ")
    .replace(/=([0-9A-F]{2})/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  try {
    const bytes = Uint8Array.from(word ?? value, (sign) => sign.charCodeAt(0));
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return value;
  }
}

export function encodeHeader(text: string): string {
  return String.fromCharCode(...new TextEncoder().encode(text));
}

/** Throws a sentence for a header that the browser would refuse with an exception of its own. */
export function checkHeaders(headers: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(headers)) {
    const shown = `“${name.replace(/^x-amz-meta-/, "")}”`;
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) {
      throw new Error(`${shown} is not a valid name. Use only a to z, digits and hyphens.`);
    }
    if (/[^\t -~\x80-\xff]/.test(value)) {
      throw new Error(`The value of ${shown} has a character that an HTTP header cannot contain.`);
    }
  }
}
