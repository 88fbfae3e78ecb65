/** Follows the bodies of transactions through their asynchronous calls. */
import { AsyncLocalStorage } from "node:async_hooks";
import type { BodyTracker, RunningBody } from "../core/ports.ts";

/** Mutable. Timers and sockets keep the context of a body that has ended, which is then empty. */
interface Slot {
  body: RunningBody | undefined;
}

const slots = new AsyncLocalStorage<readonly Slot[]>();

async function follow<T>(body: RunningBody, work: () => Promise<T>): Promise<T> {
  const slot: Slot = { body };
  const outer = slots.getStore()?.filter((one) => one.body !== undefined) ?? [];
  try {
    return await slots.run([...outer, slot], work);
  } finally {
    slot.body = undefined;
  }
}

export const bodies: BodyTracker = {
  run: follow,
  enclosing: () => slots.getStore()?.flatMap(({ body }) => body ?? []),
};
