/**
 * DNS lookups for the connections of this process. A resolver may take longer than any call waits,
 * so a lookup outlives the connection that began it: later ones share it, or use its result.
 */
import dns, { type LookupAddress } from "node:dns";
import { isIP, type LookupFunction, type Socket } from "node:net";
import { parseAddress } from "./address.ts";

/** Once a lookup has taken this long, the host's last addresses are used. */
const WAIT_MS = 250;
const MAX_HOSTS = 4096;

type Result = readonly LookupAddress[] | NodeJS.ErrnoException;

interface Running {
  readonly sinceMs: number;
  readonly result: Promise<Result>;
}

const running = new Map<string, Running>();
/** The least recently resolved first. */
const resolved = new Map<string, readonly LookupAddress[]>();

/** For the option `lookup` of sockets and HTTP requests. */
export const lookup: LookupFunction = (host, { hints, all }, done) => {
  const { sinceMs, result } = running.get(host) ?? start(host, hints);
  const last = resolved.get(host);
  let isDone = false;
  const finish = (found: Result): void => {
    if (isDone) return;
    isDone = true;
    clearTimeout(timer);
    if (found instanceof Error) done(found, "");
    else if (all === true) done(null, [...found]);
    else done(null, found[0]!.address, found[0]!.family);
  };
  const timer = last && setTimeout(finish, Math.max(0, sinceMs + WAIT_MS - nowMs()), last);
  void result.then(finish);
};

function start(host: string, hints: number | undefined): Running {
  const sinceMs = nowMs();
  const result = new Promise<Result>((resolve) => {
    dns.lookup(host, { all: true, hints }, (error, addresses) => resolve(error ?? addresses));
  }).then((found): Result => {
    running.delete(host);
    resolved.delete(host);
    if (found instanceof Error) {
      const message = `the DNS lookup of ${host} failed after ${since(sinceMs)}: ${found.message}`;
      return Object.assign(new Error(message), found.code && { code: found.code });
    }
    resolved.set(host, found);
    if (resolved.size > MAX_HOSTS) resolved.delete(resolved.keys().next().value!);
    return found;
  });
  running.set(host, { sinceMs, result });
  return { sinceMs, result };
}

/** `message` about a timeout at `address`, with the lookup of its host if that is still awaited. */
export function withLookupDelay(message: string, address: string): string {
  const host = parseAddress(address)?.host ?? "";
  const sinceMs = resolved.has(host) ? undefined : running.get(host)?.sinceMs;
  if (sinceMs === undefined) return message;
  return `${message}: the DNS lookup of ${host} has not ended after ${since(sinceMs)}`;
}

/** Calls `begin` when the new `socket` to `host` begins to connect, which is after the lookup. */
export function afterLookup(socket: Socket, host: string, begin: () => void): void {
  if (isIP(host) === 0) socket.once("lookup", begin);
  else begin();
}

const nowMs = (): number => performance.now();
const since = (ms: number): string => `${((nowMs() - ms) / 1000).toFixed(1)} s`;
