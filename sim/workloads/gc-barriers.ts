/**
 * A client that holds a snapshot behind a GC barrier while it overwrites its keys. The snapshot
 * must stay readable and unchanged until the client moves the barrier.
 */
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { passed, violated } from "../checkers/verdict.ts";
import type { Client } from "../kernel/world.ts";
import { pickWeighted, type Random } from "../base/random.ts";
import { asyncClient } from "./async-client.ts";
import { CounterKeys } from "./counter-keys.ts";
import { holdGc } from "./gc-hold.ts";
import { countOutcome } from "../checkers/history.ts";
import { failureOf, libraryOf, PATIENCE, readerOf } from "./library.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

const THINK_US = 300_000;

export const GC_BARRIERS: WorkloadDefinition<Counts<"barrierHolders" | "collectors">> = {
  count: ({ barrierHolders = 0 }) => barrierHolders,
  client: barrierClient,
  features: {
    "GC barriers": {
      enable: { barrierHolders: 1, collectors: 1 },
      happened: /^read at a barrier$/,
    },
  },
};

function barrierClient({ world, node, name }: ClientContext): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster, txn } = libraryOf(world, ports);
    const counters = new CounterKeys(world, name, txn);
    let held: { readonly at: Timestamp; readonly numbers: string } | undefined;
    const fail = (text: string): void => violated(world, "safe points", text, { nodes: [name] });

    const read = async (random: Random, at: Timestamp): Promise<string> => {
      const snapshot = await txn.snapshot(at, { ...readerOf(random), ...PATIENCE });
      return (await counters.scan(snapshot, random)).join();
    };

    const moveBarrier = async (random: Random): Promise<void> => {
      held = undefined;
      const at = await txn.timestamp(PATIENCE);
      await holdGc(world, cluster, name, at);
      held = { at, numbers: await read(random, at) };
    };

    const readAgain = async (random: Random): Promise<void> => {
      const { at, numbers } = held!;
      const failure = await failureOf(
        read(random, at).then((found) => {
          if (found === numbers) passed(world, "safe points");
          else fail(`${name} read ${numbers} at its barrier ${at}, and now reads ${found}`);
        }),
      );
      if (failure?.reason === "expired") fail(`GC has passed the barrier of ${name} at ${at}`);
      if (failure !== undefined) throw failure;
    };

    const kinds: readonly (readonly [number, readonly [string, typeof readAgain]])[] = [
      [1, ["set barrier", moveBarrier]],
      [4, ["overwrite", (random) => counters.write(random)]],
      [4, ["read at a barrier", readAgain]],
    ];
    await operate(THINK_US, async (random) => {
      const [kind, run] = held === undefined ? kinds[0]![1] : pickWeighted(random, kinds);
      const failure = await failureOf(run(random));
      countOutcome(world, name, kind, failure === undefined ? "ok" : "unknown");
    });
  });
}
