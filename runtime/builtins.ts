/**
 * Node's modules that a short run rarely needs, or needs little of. An `import` would load each at
 * the start, together with all the parts that Node itself loads only at their first use. For
 * `node:http` that is a whole second HTTP client, which takes as long as the start of Node.
 */
import type * as ChildProcess from "node:child_process";
import type * as Http from "node:http";
import type * as Tty from "node:tty";
import type * as Util from "node:util";
import type * as Zlib from "node:zlib";

export const childProcess = (): typeof ChildProcess =>
  process.getBuiltinModule("node:child_process");
export const http = (): typeof Http => process.getBuiltinModule("node:http");
export const tty = (): typeof Tty => process.getBuiltinModule("node:tty");
export const util = (): typeof Util => process.getBuiltinModule("node:util");
export const zlib = (): typeof Zlib => process.getBuiltinModule("node:zlib");
