/**
 * A client moves each of its keys one step ahead, within the loop of a scan and with
 * `awaitOutcome`. The keys must have moved exactly once for each call that succeeded.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { ScanOptions } from "../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { pick, type Random } from "../base/random.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import { asynchronous } from "./async-client.ts";
import { attempt, expect } from "./calls.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { failureOf, libraryOf, mixOf, modeOf, PATIENCE } from "./library.ts";

const THINK_US = 200_000;
const NAMES = ["a", "b", "c"];
/** The short ones end commits that are under way. */
const TIMEOUTS_MS = [2, 5, 20, 500, 3000];

export const MOVED_KEYS: WorkloadDefinition<Counts<"keyMovers">> = {
  count: ({ keyMovers = 0 }) => keyMovers,
  client: asynchronous(async (context, ports, operate) => {
    const { world, name } = context;
    const { txn } = libraryOf(world, ports);
    const mix = mixOf(seededDraws(world.decisions, `client/${name}`));
    /** After an outcome that stays unknown, a new series of keys begins. */
    let [series, moves] = [0, 0];

    const moveAll = async (t: Transaction, options: ScanOptions): Promise<void> => {
      const prefix = `${tidbPrefix(world)}own/${name}/${series}/`;
      const keyAt = (step: number, last: string): string => `${prefix}${step}/${last}`;
      const expected = NAMES.map((last) => keyAt(moves, last));
      if (moves === 0) for (const key of expected) await t.put(key, "x", PATIENCE);
      const found: string[] = [];
      for await (const pair of t.scan({ prefix, ...options, ...PATIENCE })) {
        const key = keyFromBytes(pair.key);
        found.push(key);
        await t.delete(key, PATIENCE);
        await t.put(keyAt(moves + 1, key.slice(-1)), "x", PATIENCE);
      }
      if (options.reverse === true) found.reverse();
      const problem = `finds ${found.join()} after ${moves} moves`;
      expect(context, "committed reads", found.join() === expected.join(), problem);
    };

    const move = async (random: Random): Promise<void> => {
      const scan = { reverse: pick(random, [false, true]), pageSize: pick(random, [1, 2, 256]) };
      const retry = { timeoutMs: pick(random, TIMEOUTS_MS), attempts: 3, awaitOutcome: true };
      const failure = await failureOf(
        txn.transaction((t) => moveAll(t, scan), { ...modeOf(random, mix).options, ...retry }),
      );
      if (failure?.reason === "undetermined") [series, moves] = [series + 1, 0];
      if (failure !== undefined) throw failure;
      moves += 1;
    };

    await operate(THINK_US, async (random) => {
      await attempt(context, "move keys", move(random), "unknown");
    });
  }),
  features: { "moved keys": { enable: { keyMovers: 1 }, happened: /^move keys$/ } },
};
