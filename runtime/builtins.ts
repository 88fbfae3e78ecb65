/**
 * Node's modules that an embedded database rarely needs, or needs little of. An `import` would load
 * each at the start, together with all the parts that Node itself loads only at their first use.
 */
import type * as ChildProcess from "node:child_process";
import type * as Tty from "node:tty";
import type * as Util from "node:util";
import type * as V8 from "node:v8";
import type * as Zlib from "node:zlib";

export const childProcess = (): typeof ChildProcess =>
  process.getBuiltinModule("node:child_process");
export const tty = (): typeof Tty => process.getBuiltinModule("node:tty");
export const util = (): typeof Util => process.getBuiltinModule("node:util");
export const v8 = (): typeof V8 => process.getBuiltinModule("node:v8");
export const zlib = (): typeof Zlib => process.getBuiltinModule("node:zlib");
