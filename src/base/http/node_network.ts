/**
 * Loads Node's HTTP and TLS modules on first use. Most servers never need them, and importing them
 * adds to the startup time and to the memory of every thread.
 */

import type http from "node:http";
import type https from "node:https";
import process from "node:process";
import type tls from "node:tls";

export function loadHttp(): typeof http {
  return process.getBuiltinModule("node:http");
}

export function loadHttps(): typeof https {
  return process.getBuiltinModule("node:https");
}

export function loadTls(): typeof tls {
  return process.getBuiltinModule("node:tls");
}
