/**
 * Once a name leads to its server again, no caller stays with another one that rejects its calls.
 */
import {
  WRONG_NODE_ANSWERED,
  wrongAddresses,
  type WrongConnection,
} from "../kernel/connections.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("connections");
/** One rejection suffices, but a caller may have stopped waiting, and workloads drop answers. */
const MAX_ROUND_TRIPS = 5;

export function watchConnections(world: World): void {
  const rejections = new Map<WrongConnection, { count: number; lastUs: number }>();
  on(world, WRONG_NODE_ANSWERED, (_, connection, sentUs) => {
    const { caller, named, to } = connection;
    const { count = 0, lastUs = 0 } = rejections.get(connection) ?? {};
    if (wrongAddresses(world).has(named) || sentUs <= lastUs) return;
    rejections.set(connection, { count: count + 1, lastUs: world.timeUs });
    if (count < MAX_ROUND_TRIPS) return passed(world, CHECK);
    const text = `${caller} keeps sending calls for ${named.name} to ${to.name}, which has rejected ${count + 1} since the name is right again`;
    violated(world, CHECK, text, { nodes: [caller, named.name, to.name] });
  });
}
