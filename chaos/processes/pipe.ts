/**
 * A pipe for a command's output. A script may open its output again by the path `/dev/stderr`. That
 * would empty a regular file, and it fails for the sockets that Node calls pipes.
 */
import { execFile } from "node:child_process";
import { constants, fstatSync, openSync, unlinkSync, writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { outputPath } from "./leftovers.ts";

export interface Pipe {
  /** For the command. The caller closes it once the command has started. */
  readonly fd: number;
  readonly reader: Socket;
}

/** Undefined on a system without named pipes, which has no such paths either. */
export async function openPipe(directory: string): Promise<Pipe | undefined> {
  const path = outputPath(directory);
  let readFd: number;
  try {
    await promisify(execFile)("mkfifo", [path]);
    readFd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch {
    return undefined;
  }
  const fd = openSync(path, constants.O_WRONLY);
  unlinkSync(path);
  return { fd, reader: new Socket({ fd: readFd, readable: true, writable: false }) };
}

/**
 * Node queues what a full pipe does not take, and `process.exit` drops that queue, which has the
 * failure at its end. Returns an entry for `NODE_OPTIONS` that makes Node wait for these pipes, as
 * it does for a file. The program's own pipes stay as they are.
 */
export function blockingOption(directory: string, pipes: readonly Pipe[]): string {
  const ids = pipes.map(({ fd }) => fstatSync(fd)).map(({ dev, ino }) => `${dev}/${ino}`);
  const path = join(directory, "blocking-output.cjs");
  const script = `for (const [fd, name] of [[1, "stdout"], [2, "stderr"]]) {
  const { dev, ino } = require("fs").fstatSync(fd);
  const handle = ${JSON.stringify(ids)}.includes(dev + "/" + ino) && process[name]._handle;
  if (handle) handle.setBlocking(true);
}`;
  writeFileSync(path, script);
  return `--require ${JSON.stringify(path)}`;
}
