/**
 * The part of the directory lock that the kernel holds: a listening Unix socket in the directory.
 * On Linux connections to it are refused exactly when its thread has ended, whatever the PID
 * namespace.
 */
import { randomBytes } from "node:crypto";
import { closeSync, existsSync, openSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join, resolve } from "node:path";
import { HAS_UNIX_SOCKETS } from "../system.ts";
import { inheritOwner } from "../file-owner.ts";
import { childProcess } from "../builtins.ts";

const PROBE_TIMEOUT_MS = 60_000;
const ENDED = ["ECONNREFUSED", "ENOENT", "ENOTSOCK"];
const PROBE = `require("node:net").connect(process.argv.at(-1), () => process.exit())
  .on("error", (error) => console.log(error.code));`;

/**
 * Returns the function that stops listening; undefined if the file system has no sockets. The
 * socket is bound as `draft` and then renamed. Node removes the bound name when a thread ends, and
 * only a socket that stays behind shows that the thread's claim is stale.
 *
 * Every user may probe a lock. A socket with `accept` gets the mode and owner of a new file
 * instead.
 */
export function listenIn(
  directory: string,
  draft: string,
  name: string,
  accept?: (connection: Socket) => void,
): (() => void) | undefined {
  if (!HAS_UNIX_SOCKETS) return undefined;
  const server = createServer(accept ?? ((connection) => connection.destroy())).unref();
  // A failed bind shows in `listening`; a failed accept does not affect the lock.
  server.on("error", () => undefined);
  const short = shortPathTo(directory);
  try {
    server.listen({ path: join(short.path, draft), exclusive: true, writableAll: !accept });
  } finally {
    short.release();
  }
  if (!server.listening) return undefined;
  if (accept) inheritOwner(join(directory, draft));
  try {
    renameSync(join(directory, draft), join(directory, name));
  } catch (error) {
    // The caller notices a socket that another process has removed.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") {
      server.close();
      throw error;
    }
  }
  return () => void server.close();
}

/**
 * False only if the socket is gone or refuses a connection. Node has no synchronous connect, so a
 * child process tries. That is needed only after a crash and when the directory is in use.
 */
export function isListening(directory: string, name: string): boolean {
  if (!HAS_UNIX_SOCKETS) return false;
  const { stdout, error } = childProcess().spawnSync(process.execPath, ["-e", PROBE, `./${name}`], {
    cwd: directory,
    env: { ...process.env, NODE_OPTIONS: "" },
    encoding: "latin1",
    timeout: PROBE_TIMEOUT_MS,
  });
  if (error !== undefined) throw error;
  return !ENDED.includes(stdout.trim());
}

/** As `isListening`, without a child process. */
export async function probeSocket(directory: string, name: string): Promise<boolean> {
  if (!HAS_UNIX_SOCKETS) return false;
  const socket = connectIn(directory, name);
  return new Promise((settle) => {
    socket.on("connect", () => {
      socket.destroy();
      settle(true);
    });
    socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => settle(!ENDED.includes(code)));
  });
}

export function connectIn(directory: string, name: string): Socket {
  const short = shortPathTo(directory);
  const socket = connect(join(short.path, name));
  // Deno reads the path only after `connect` has returned.
  const events = ["connect", "error", "close"];
  const release = (): void => {
    for (const event of events) socket.off(event, release);
    short.release();
  };
  for (const event of events) socket.on(event, release);
  return socket;
}

/** A socket address has about 100 bytes, which the directory's path may exceed. */
function shortPathTo(directory: string): { readonly path: string; readonly release: () => void } {
  const fd = openSync(directory, "r");
  const byDescriptor = `/proc/self/fd/${fd}`;
  if (existsSync(byDescriptor)) return { path: byDescriptor, release: () => closeSync(fd) };
  closeSync(fd);
  const link = `/tmp/rutile-${randomBytes(6).toString("hex")}`;
  symlinkSync(resolve(directory), link);
  return { path: link, release: () => rmSync(link, { force: true }) };
}
