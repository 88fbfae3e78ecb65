/**
 * Clients that write, delete and read their own keys during GC. Some keys are deleted long before
 * they are read again, and must stay deleted.
 */
import { pickKey, pickNamed } from "../base/decisions/choices.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { pick, type Random } from "../base/random.ts";
import type { Client } from "../kernel/world.ts";
import type { Step } from "../specification/caller.ts";
import { snapshot } from "../specification/client-calls.ts";
import { get } from "../specification/reads.ts";
import { type Open, transaction, write } from "../specification/transactions.ts";
import { asyncClient } from "./async-client.ts";
import { callerOf, counted, historyBelow } from "./callers.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { libraryOf, mixOf, modeOf, PATIENCE, readerOf } from "./library.ts";

const KEYS = 24;
/** Values above 255 bytes are stored outside the write record. */
const LENGTHS: readonly number[] = [1, 1, 40, 300];

/** As schedules name them, and as reports count them. */
const KINDS = { write: "write a grave", bury: "bury", visit: "visit a grave" } as const;
const ACTS: readonly (readonly [number, keyof typeof KINDS])[] = [
  [4, "write"],
  [3, "bury"],
  [5, "visit"],
];

export const DELETERS: WorkloadDefinition<Counts<"deleters">> = {
  count: ({ deleters = 0 }) => deleters,
  client: resurrectionClient,
};

function resurrectionClient(context: ClientContext): Client {
  const { world, node, name, thinkUs } = context;
  const mix = mixOf(seededDraws(world.decisions, `client/${name}`));
  const history = historyBelow(world, "grave/");
  const keyOf = (i: number): string => `grave/${name}/${String(i).padStart(2, "0")}`;
  return asyncClient(world, node, name, (ports, operate) => {
    const caller = callerOf(context, libraryOf(world, ports), history);
    let lastValue = 0;
    const run = async (act: keyof typeof KINDS, key: string, random: Random): Promise<unknown> => {
      if (act === "visit") {
        const view = await snapshot(caller, "now", { ...readerOf(random), ...PATIENCE });
        return get(caller, view, key, PATIENCE);
      }
      const text = act === "bury" ? "" : String(++lastValue).padEnd(pick(random, LENGTHS));
      const body: Step<Open> = (_, open) =>
        write(caller, open, act === "bury" ? "delete" : "put", { key, text });
      const options = { ...modeOf(random, mix).options, ...PATIENCE };
      return transaction(caller, "transaction", options, [body]);
    };
    return operate(thinkUs, async (random) => {
      const act = pickNamed(random, "kind", ACTS);
      const key = keyOf(pickKey(random, KEYS, keyOf));
      await counted(world, caller, KINDS[act], run(act, key, random));
    });
  });
}
