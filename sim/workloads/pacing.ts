/**
 * One operation after another, each behind a pause: how clients go on until the world stops them.
 */
import { nextOperation, type Operation } from "../decisions/operations.ts";
import { schedule } from "../event-queue.ts";
import type { Client, World } from "../model.ts";

/** Tags of calls are positive. */
const NEXT = -1;

export interface Pacing {
  /** Begins the pause before the next operation, if there is to be one. */
  readonly rest: () => void;
  /** To be told of every waking of the client: the one that ends a pause begins the operation. */
  readonly wake: (tag: number) => void;
}

/** `client` is asked for late: it has the rhythm. */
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
      if (tag === NEXT && world.clientsActive && operation !== undefined) begin(operation);
    },
  };
}
