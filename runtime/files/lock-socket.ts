/**
 * The part of the directory lock that the kernel holds: a listening Unix socket in the directory.
 * Connections to it are refused exactly when its thread has ended, whatever the PID namespace.
 */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, existsSync, openSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join, resolve } from "node:path";

const PROBE_TIMEOUT_MS = 60_000;
const ENDED = ["ECONNREFUSED", "ENOENT", "ENOTSOCK"];
const PROBE = `require("node:net").connect(process.argv[1], () => process.exit())
  .on("error", (error) => console.log(error.code));`;

/**
 * Returns the function that stops listening; undefined if the file system has no sockets. The
 * socket is bound as `draft` and then renamed. Node removes the bound name when a thread ends, and
 * only a socket that stays behind shows that the thread's claim is stale.
 */
export function listenIn(directory: string, draft: string, name: string): (() => void) | undefined {
  const server = createServer((connection) => connection.destroy()).unref();
  // A failed bind shows in `listening`; a failed accept does not affect the lock.
  server.on("error", () => undefined);
  withShortPath(directory, (short) =>
    server.listen({ path: join(short, draft), exclusive: true, writableAll: true }),
  );
  if (!server.listening) return undefined;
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
 * False only if the socket's process has certainly ended. Node has no synchronous connect, so a
 * child process tries. That is needed only after a crash and when the directory is in use.
 */
export function isListening(directory: string, name: string): boolean {
  const { stdout, error } = spawnSync(process.execPath, ["-e", PROBE, `./${name}`], {
    cwd: directory,
    env: { ...process.env, NODE_OPTIONS: "" },
    encoding: "latin1",
    timeout: PROBE_TIMEOUT_MS,
  });
  if (error !== undefined) throw error;
  return !ENDED.includes(stdout.trim());
}

/** As `isListening`, without a child process. */
export function probeSocket(directory: string, name: string): Promise<boolean> {
  return new Promise((resolve) =>
    withShortPath(directory, (short) => {
      const socket = connect(join(short, name), () => {
        socket.destroy();
        resolve(true);
      });
      socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => resolve(!ENDED.includes(code)));
    }),
  );
}

/** A socket address has about 100 bytes, which the directory's path may exceed. */
function withShortPath(directory: string, use: (path: string) => unknown): void {
  const fd = openSync(directory, "r");
  const byDescriptor = `/proc/self/fd/${fd}`;
  const link = existsSync(byDescriptor)
    ? undefined
    : `/tmp/rutile-${randomBytes(6).toString("hex")}`;
  try {
    if (link !== undefined) symlinkSync(resolve(directory), link);
    use(link ?? byDescriptor);
  } finally {
    closeSync(fd);
    if (link !== undefined) rmSync(link, { force: true });
  }
}
