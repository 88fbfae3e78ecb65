/**
 * A pipe for a command's output. A script may open its output again by the path `/dev/stderr`. That
 * would empty a regular file, and it fails for the sockets that Node calls pipes.
 */
import { execFile } from "node:child_process";
import { constants, openSync, unlinkSync } from "node:fs";
import { Socket } from "node:net";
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
