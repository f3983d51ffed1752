/**
 * Copies of the server's constants, which browser code cannot import.
 * tests/console/server_constants.test.ts checks that they agree with the originals.
 */

export const ZIP_ENTRIES_MAX = 65_000;
export const ZIP_MANIFEST_BYTES_MAX = 16 * 2 ** 20;
export const CALLBACK_PATH = "/oauth_callback";
