/** Follows the bodies of transactions through their asynchronous calls. */
import { AsyncLocalStorage } from "node:async_hooks";
import type { BodyTracker } from "../../engine/client/ports.ts";

/** Mutable. Timers and sockets keep the context of a body that has ended, which has no client. */
interface Body {
  client: object | undefined;
}

/**
 * For each client. Before Node.js 24, an enabled `AsyncLocalStorage` slows every promise of the
 * process, which is too much to pay for a warning in a busy server.
 */
const MAX_BODIES = Number.parseInt(process.versions.node, 10) >= 24 ? Infinity : 1000;

const enclosing = new AsyncLocalStorage<readonly Body[]>();
const counts = new WeakMap<object, number>();
let running = 0;

async function follow<T>(client: object, work: () => Promise<T>): Promise<T> {
  const body: Body = { client };
  const outer = enclosing.getStore()?.filter((one) => one.client !== undefined) ?? [];
  running += 1;
  try {
    return await enclosing.run([...outer, body], work);
  } finally {
    body.client = undefined;
    running -= 1;
    if (running === 0 && MAX_BODIES !== Infinity) enclosing.disable();
  }
}

export const bodies: BodyTracker = {
  run(client, work) {
    const count = counts.get(client) ?? 0;
    if (count >= MAX_BODIES) return work();
    counts.set(client, count + 1);
    return follow(client, work);
  },
  isInside: (client) => enclosing.getStore()?.some((body) => body.client === client) ?? false,
};
