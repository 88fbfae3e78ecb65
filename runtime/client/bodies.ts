/** Follows the bodies of transactions through their asynchronous calls. */
import { AsyncLocalStorage } from "node:async_hooks";
import type { BodyTracker } from "../../engine/client/ports.ts";

/** Mutable. Timers and sockets keep the context of a body that has ended, which has no client. */
interface Body {
  client: object | undefined;
}

/**
 * Before Node.js 24, an enabled `AsyncLocalStorage` makes every promise of the process three times
 * as slow. So only the first runs of each function are followed there, which still covers a
 * function that a busy server seldom calls.
 */
const MAX_RUNS = Number.parseInt(process.versions.node, 10) >= 24 ? Infinity : 1000;
/** For a program that generates its functions. */
const MAX_FUNCTIONS = 10_000;

const enclosing = new AsyncLocalStorage<readonly Body[]>();
/** By client, and by the source text of the function: each call may make a new closure. */
const counts = new WeakMap<object, Map<string, number>>();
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
    if (running === 0 && MAX_RUNS !== Infinity) enclosing.disable();
  }
}

function countRun(client: object, body: object): boolean {
  const runs = counts.get(client) ?? new Map<string, number>();
  const source = Function.prototype.toString.call(body);
  const count = runs.get(source) ?? 0;
  if (count >= MAX_RUNS || (count === 0 && runs.size >= MAX_FUNCTIONS)) return false;
  counts.set(client, runs.set(source, count + 1));
  return true;
}

export const bodies: BodyTracker = {
  run: (client, body, work) =>
    MAX_RUNS === Infinity || countRun(client, body) ? follow(client, work) : work(),
  isInside: (client) => enclosing.getStore()?.some((body) => body.client === client) ?? false,
};
