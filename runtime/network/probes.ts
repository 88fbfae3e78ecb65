/** Finds out whether addresses accept connections. Concurrent questions share one attempt. */
import { parseAddress } from "./address.ts";
import { connectTo, type NodeTls } from "./tls.ts";

/** An attempt ends after this time, so that a later question gets a new one. */
const TIMEOUT_MS = 2000;

export type Probe = (address: string, maxAgeMs: number, done: (accepts: boolean) => void) => void;

/** A success is reused for `maxAgeMs`. */
export function createProbe(tls: NodeTls | undefined): Probe {
  const attempts = new Map<string, Promise<boolean>>();
  const acceptedMs = new Map<string, number>();
  const attempt = async (address: string): Promise<boolean> => {
    const isAccepted = await accepts(address, tls);
    attempts.delete(address);
    if (isAccepted) acceptedMs.set(address, performance.now());
    else acceptedMs.delete(address);
    return isAccepted;
  };
  return (address, maxAgeMs, done) => {
    if (performance.now() < (acceptedMs.get(address) ?? -Infinity) + maxAgeMs) return done(true);
    return void attempts.getOrInsertComputed(address, () => attempt(address)).then(done);
  };
}

export function accepts(address: string, tls: NodeTls | undefined): Promise<boolean> {
  const parsed = parseAddress(address);
  if (parsed === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    const { socket, ready } = connectTo(parsed, tls);
    socket.unref().setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.on("error", () => undefined).once("close", () => resolve(false));
    socket.once(ready, () => {
      resolve(true);
      socket.end().resume();
    });
  });
}
