/**
 * The file format that passes prepared requests to a load generator. Each request is preceded by
 * its length as a 32-bit little-endian integer.
 */

export async function writeRequests(path: string, requests: readonly Uint8Array[]): Promise<void> {
  const size = requests.reduce((sum, { length }) => sum + 4 + length, 0);
  const bytes = new Uint8Array(size);
  const view = new DataView(bytes.buffer);
  let end = 0;
  for (const request of requests) {
    view.setUint32(end, request.length, true);
    bytes.set(request, end + 4);
    end += 4 + request.length;
  }
  await Deno.writeFile(path, bytes);
}
