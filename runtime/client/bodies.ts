/** Follows the bodies of transactions through their asynchronous calls. */
import { AsyncLocalStorage } from "node:async_hooks";
import type { BodyTracker } from "../../engine/client/ports.ts";

/** Mutable. Timers and sockets keep the context of a body that has ended, which has no client. */
interface Body {
  client: object | undefined;
}

const enclosing = new AsyncLocalStorage<readonly Body[]>();

async function follow<T>(client: object, work: () => Promise<T>): Promise<T> {
  const body: Body = { client };
  const outer = enclosing.getStore()?.filter((one) => one.client !== undefined) ?? [];
  try {
    return await enclosing.run([...outer, body], work);
  } finally {
    body.client = undefined;
  }
}

export const bodies: BodyTracker = {
  run: follow,
  isInside: (client) => enclosing.getStore()?.some((body) => body.client === client) ?? false,
};
