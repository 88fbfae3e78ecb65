/**
 * A client that backs up its keys, changes them, and restores the backup over them. It repeats an
 * interrupted restore. `checkers/backups.ts` compares the result with the time of the backup.
 */
import { EMPTY_KEY, Key, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import type { Chain } from "../../../backup/core/chain.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { below, type Random } from "../../base/random.ts";
import { RESTORED_PREFIX } from "../../checkers/backups.ts";
import { asynchronous } from "../async-client.ts";
import { commit, valuesOf } from "../calls.ts";
import type { Counts, WorkloadDefinition } from "../definition.ts";
import { PATIENCE } from "../library.ts";
import { Volume } from "./directory.ts";
import { rethrowUnlessExplained, simulatedRun } from "./host.ts";
import { Operator } from "./operator.ts";

const THINK_US = 400_000;
const GC_TTL_SECONDS = 2;
const KEYS = 12;

export const RESTORES_IN_PLACE: WorkloadDefinition<Counts<"replacers">> = {
  count: ({ replacers = 0 }) => replacers,
  client: asynchronous(async ({ world, name }, ports, operate) => {
    const operator = new Operator({ world, name }, ports);
    const { txn } = operator;
    const volume = new Volume();
    // Each round has its own prefix, which no undetermined commit of an earlier one can change.
    const prepare = async (random: Random, path: string, final?: "final"): Promise<Chain> => {
      const start = Key(`${RESTORED_PREFIX}${path}/`);
      await change(txn, random, start, "saved");
      const run = simulatedRun(world, ports, volume, random, GC_TTL_SECONDS, final ?? "none");
      const [directory, range] = [volume.directory(path), { start, end: prefixEnd(start) }];
      const request = { directory, range, bases: [], resume: false, verify: false };
      const chain = await takeBackup(run, request);
      await change(txn, random, start, "later");
      return chain;
    };

    const replace = async (random: Random, chain: Chain, final?: "final"): Promise<void> => {
      const request = { chain, addPrefix: EMPTY_KEY, replace: true, resume: false, verify: false };
      await restoreBackup(
        simulatedRun(world, ports, volume, random, GC_TTL_SECONDS, final),
        request,
      );
      const { start, directory } = chain[0];
      const values = await valuesOf(txn.scan({ ...PATIENCE, prefix: start }));
      operator.record(`the range that backup ${directory.path} has replaced`, chain[0], values);
    };
    let pending: Chain | undefined;
    const proceed = async (random: Random, id: number | "final"): Promise<void> => {
      const final = id === "final" ? id : undefined;
      await replace(random, (pending ??= await prepare(random, `${name}/${id}`, final)), final);
    };
    operator.afterFaults("a restore in place", (random) =>
      proceed(random, "final").catch(rethrowUnlessExplained),
    );
    await operate(THINK_US, async (random, number) => {
      if ((await operator.count("restore in place", proceed(random, number))) !== "unknown")
        pending = undefined;
    });
  }),
  features: { "restore in place": { enable: { replacers: 1 }, happened: /^restore in place/ } },
};

/** Puts about half of the keys, and deletes a quarter. */
function change(txn: TxnClient, random: Random, prefix: Key, value: string): Promise<void> {
  const pairs = Array.from({ length: KEYS }, () => below(random, 4)).flatMap((draw, i) =>
    draw < 3 ? [[`${prefix}${i}`, draw < 2 ? `${value} ${i}` : undefined] as const] : [],
  );
  return commit(txn, pairs);
}
