/**
 * A client that changes and reads a range of its own, and sometimes flashes it back to an earlier
 * read. The specification judges the result, and the versions in between.
 */
import { pickNamed } from "../base/decisions/choices.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { callerOf, counted, historyBelow } from "./callers.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { flashbackRange } from "./flashback.ts";
import { libraryOf } from "./library.ts";
import { OwnRange } from "./own-range.ts";

const [KEYS, MOST_SPLITS] = [6, 2];

const ACTS = [
  [8, "change"],
  [5, "recall"],
  [2, "rewind"],
  [1, "divide"],
] as const;

export const FLASHBACK: WorkloadDefinition<Counts<"flashbackUsers">> = {
  count: ({ flashbackUsers = 0 }) => flashbackUsers,
  client: flashbackClient,
  features: { flashback: { enable: { flashbackUsers: 1 }, happened: /^rewind$/ } },
};

function flashbackClient(context: ClientContext): Client {
  const { world, node, name, thinkUs } = context;
  const history = historyBelow(world, flashbackRange(world, name).start);
  return asyncClient(world, node, name, (ports, operate) => {
    const library = libraryOf(world, ports);
    const user = { ...library, world, context, caller: callerOf(context, library, history) };
    let [range, splits] = [new OwnRange(user, name, KEYS), 0];
    return operate(thinkUs, async (random) => {
      const act = pickNamed<(typeof ACTS)[number][1]>(random, "kind", ACTS);
      if (act === "divide" && splits++ >= MOST_SPLITS) return;
      const outcome = await counted(world, user.caller, act, range[act](random));
      if (outcome === "unknown") range = new OwnRange(user, user.caller.nextId(), KEYS, name);
    });
  });
}
