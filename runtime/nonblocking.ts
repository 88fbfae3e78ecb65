/** Writes to pipes, sockets and terminals without waiting for their readers. */
import { constants, fstatSync, openSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import { LogQueue, type WriteSome } from "./log-queue.ts";
import { tty } from "./builtins.ts";

/** Node's streams have this handle, and offer no other way to change a descriptor's mode. */
interface Stream {
  readonly _handle: { setBlocking(isBlocking: boolean): void };
}

const STDERR = 2;
/** Windows lacks the last two flags. `O_NOCTTY` keeps a terminal from becoming the node's own. */
export const WRITE_WITHOUT_WAITING: number =
  constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY;

let standardError: WriteSome | undefined;

/** Returns 0 if a non-blocking descriptor is full. */
export function writeSome(fd: number, bytes: Uint8Array): number {
  try {
    return writeSync(fd, bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return 0;
    throw error;
  }
}

/** `process.stderr` would block on a terminal, and on a worker thread lose its text at an exit. */
export const writeStandardError: WriteSome = (bytes) =>
  (standardError ??= openStandardError())(bytes);

/** Prints a message outside the log. It waits only briefly if standard error is full. */
export function printError(text: string): void {
  const queue = new LogQueue(writeStandardError, () => "");
  queue.write(text);
  queue.drain();
}

/**
 * All processes that inherit a descriptor share its mode, and the start of a child process makes it
 * blocking. So Linux's pipes and terminals are opened again, which gives a mode of their own.
 */
function openStandardError(): WriteSome {
  const stats = fstatSync(STDERR);
  const mayBlock = stats.isFIFO() || stats.isSocket() || tty().isatty(STDERR);
  if (!mayBlock || !("O_NONBLOCK" in constants)) return (bytes) => writeSome(STDERR, bytes);
  try {
    const fd = openSync(`/proc/self/fd/${STDERR}`, WRITE_WITHOUT_WAITING);
    return (bytes) => writeSome(fd, bytes);
  } catch {
    // Standard error is a socket, as under systemd, or it belongs to another user.
    return writerOfSharedDescriptor();
  }
}

/** Sets the mode before each write. A terminal gets back the mode that a shell expects. */
function writerOfSharedDescriptor(): WriteSome {
  const isTerminal = tty().isatty(STDERR);
  let stream: unknown;
  try {
    stream = isTerminal
      ? new (tty().WriteStream)(STDERR)
      : new Socket({ fd: STDERR, readable: false });
  } catch {
    // Node has no stream for a datagram socket.
    return (bytes) => writeSome(STDERR, bytes);
  }
  const handle = (stream as Stream)["_handle"];
  return (bytes) => {
    handle.setBlocking(false);
    try {
      return writeSome(STDERR, bytes);
    } finally {
      if (isTerminal) handle.setBlocking(true);
    }
  };
}
