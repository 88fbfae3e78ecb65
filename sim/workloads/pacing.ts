/** Paces a client: a pause before each operation, until clients are stopped. */
import { nextOperation, type Operation } from "./operations.ts";
import { schedule } from "../kernel/event-queue.ts";
import type { Client, World } from "../kernel/world.ts";
import { clientState } from "../cluster/client-state.ts";

/** Tags of calls are positive. */
const NEXT = -1;

export interface Pacing {
  /** Begins the pause before the next operation, if there is to be one. */
  readonly rest: () => void;
  /** Call on every wake-up. The one that ends the pause starts the operation. */
  readonly wake: (tag: number) => void;
}

/** `client` is a function because the client is created after its pacing. */
export function pacingOf(
  world: World,
  client: () => Client,
  thinkUs: number,
  begin: (operation: Operation) => void,
): Pacing {
  let operation: Operation | undefined;
  return {
    rest() {
      const number = operation === undefined ? 0 : operation.number + 1;
      operation = nextOperation(world, client().name, number, thinkUs);
      if (operation === undefined) return;
      const time = world.timeUs + operation.waitUs;
      schedule(world.queue, time, { type: "wake", client: client(), tag: NEXT });
    },
    wake(tag) {
      if (tag === NEXT && clientState(world).clientsActive && operation !== undefined)
        begin(operation);
    },
  };
}
