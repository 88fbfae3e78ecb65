/**
 * How a guest finds the owner of a shared database, and proves that it may write the directory.
 * The owner listens on the socket `lock.shared-<pid>-<random>`. Each step is one line:
 *
 * ```
 * guest   join 1
 * owner   <challenge>      the guest creates the empty file lock.proof-<challenge>
 * guest   created
 * owner   <Welcome>        as JSON, once the database serves calls
 * ```
 *
 * That connection then stays open, and its end tells the guest that the owner has left. A further
 * connection begins with the welcome's token on a line, and goes on as gRPC.
 *
 * The socket of a tool ends with `-tool`. It welcomes only the guests that begin with
 * `join 1 tool`: other tools, and processes that could not take over. After any other guest's proof
 * it hands over: it closes without a welcome.
 */
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import type { Socket } from "node:net";
import { CLAIM_PREFIX } from "../../runtime/files/lock.ts";

export const JOIN = "join 1";
export const JOIN_AS_TOOL = "join 1 tool";
export const CREATED = "created";
export const SOCKET_PREFIX: string = `${CLAIM_PREFIX}shared-`;
export const DRAFT_PREFIX: string = `${CLAIM_PREFIX}draft-`;
export const PROOF_PREFIX: string = `${CLAIM_PREFIX}proof-`;

export const isListenerEntry = (name: string): boolean =>
  [SOCKET_PREFIX, DRAFT_PREFIX, PROOF_PREFIX].some((prefix) => name.startsWith(prefix));

export type Welcome =
  | {
      readonly token: string;
      readonly gcLifeTimeMs: number;
      /** The owner takes the timestamp of a lone get. A guest refuses one that does not. */
      readonly getsLatest?: true;
    }
  | { readonly refusal: string };

const TOOL_SUFFIX = "-tool";
const MAX_LINE_BYTES = 4096;

export const newSecret = (): string => randomBytes(16).toString("hex");
export const isSecret = (text: string): boolean => /^[0-9a-f]{32}$/.test(text);

export const newSocketName = (isTool: boolean): string =>
  `${SOCKET_PREFIX}${process.pid}-${randomBytes(4).toString("hex")}${isTool ? TOOL_SUFFIX : ""}`;

export const isOfTool = (socket: string): boolean => socket.endsWith(TOOL_SUFFIX);

export const joinLine = (socket: string, wantsHandover: boolean): string =>
  !wantsHandover && isOfTool(socket) ? JOIN_AS_TOOL : JOIN;

export const pidOf = (socket: string): number =>
  Number.parseInt(socket.slice(SOCKET_PREFIX.length), 10);

/** The socket of the last owner, which may have been killed. */
export function findSocket(directory: string): string | undefined {
  try {
    return readdirSync(directory).find((name) => name.startsWith(SOCKET_PREFIX));
  } catch {
    // Whoever opens the directory next reports what is wrong with it.
    return undefined;
  }
}

/** Undefined if the connection ends first. It is left paused, with the bytes that follow. */
export function readLine(socket: Socket): Promise<string | undefined> {
  if (socket.destroyed) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    let bytes = Buffer.alloc(0);
    const onClose = (): void => resolve(undefined);
    const onData = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk]);
      const end = bytes.indexOf("\n");
      if (end < 0) {
        if (bytes.length > MAX_LINE_BYTES) socket.destroy();
        return;
      }
      socket.pause().off("data", onData).off("close", onClose);
      if (end + 1 < bytes.length) socket.unshift(bytes.subarray(end + 1));
      resolve(bytes.toString("utf8", 0, end));
    };
    socket.on("data", onData).once("close", onClose).resume();
  });
}
