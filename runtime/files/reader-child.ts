/** The child process of `async-reader.ts`. It reads one directory, and ends with its parent. */
import { Socket } from "node:net";
import type { PinnedDirectory } from "./directory.ts";
import { FilePool, MAX_OPEN } from "./pool.ts";
import { readOnPool } from "./pooled-read.ts";
import { CHANNEL_FD, READY_ID, ReaderChannel } from "./reader-channel.ts";
import { ignoreDebugSignal } from "../debug-signal.ts";
import { isDeviceError } from "./reader.ts";

/** A removed file keeps its disk space while it is open here. */
const REOPEN_MS = 2000;

// Nothing keeps the bytes of a read here, so many can share an allocation.
Buffer.poolSize = 256 << 10;

const pool = new FilePool(JSON.parse(process.argv[2]!) as PinnedDirectory, MAX_OPEN);
const socket = new Socket({ fd: CHANNEL_FD });
const channel = new ReaderChannel(socket, setImmediate);

const codeOf = (error: NodeJS.ErrnoException): string =>
  isDeviceError(error) ? "EIO" : (error.code ?? error.message);

channel.onRead((id, range) =>
  readOnPool(pool, range, (outcome, waitedUs) => {
    const sent = outcome instanceof Uint8Array ? outcome : codeOf(outcome);
    channel.sendResult(id, sent, waitedUs);
  }),
);
for (const event of ["end", "error"]) socket.on(event, () => process.kill(process.pid, "SIGKILL"));
// A signal to the process group stops the store, which reads until its leaders have moved.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
ignoreDebugSignal();
setInterval(() => pool.dropAll(), REOPEN_MS);
channel.sendResult(READY_ID, new Uint8Array(0), 0);
