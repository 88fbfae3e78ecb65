/**
 * A client that backs up its keys, changes them, and restores the backup over them. It repeats an
 * interrupted restore. `checkers/backups.ts` compares the result with the time of the backup.
 */
import { EMPTY_KEY, Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../engine/client/backup/backup.ts";
import type { Chain } from "../../../engine/client/backup/chain.ts";
import { restoreBackup } from "../../../engine/client/backup/restore.ts";
import type { TxnClient } from "../../../engine/client/txn-client.ts";
import { RESTORED_PREFIX, recordedBackups } from "../../checkers/backups.ts";
import { violated } from "../../checkers/verdict.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { finalTasks } from "../../liveness/final-tasks.ts";
import { below, type Random } from "../../base/random.ts";
import { asyncClient } from "../async-client.ts";
import { libraryOf, PATIENCE } from "../library.ts";
import { Volume } from "./directory.ts";
import { judgeFailure, rethrowUnlessExplained, simulatedRun } from "./host.ts";
import type { Client } from "../../kernel/world.ts";
import { countOutcome } from "../../checkers/history.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "../definition.ts";

const THINK_US = 400_000;
const GC_TTL_SECONDS = 2;
const KEYS = 12;

export const RESTORES_IN_PLACE: WorkloadDefinition<Counts<"replacers">> = {
  count: ({ replacers = 0 }) => replacers,
  client: replaceClient,
  features: { "restore in place": { enable: { replacers: 1 }, happened: /^restore in place/ } },
};

function replaceClient({ world, node, name }: ClientContext): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    const { txn } = libraryOf(world, ports);
    const volume = new Volume();
    const fail = (text: string): void =>
      violated(world, "backups", `${name}: ${text}`, { nodes: [name] });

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
      const [{ start, end, timestamp, directory }] = chain;
      const values = new Map<Key, Uint8Array>();
      for await (const { key, value } of txn.scan({ ...PATIENCE, prefix: start }))
        values.set(keyFromBytes(key), value);
      const what = `the range that backup ${directory.path} has replaced`;
      recordedBackups(world).push({ client: name, what, start, end, timestamp, values });
    };

    let pending: Chain | undefined;
    const finish = async (random: Random): Promise<void> =>
      replace(random, pending ?? (await prepare(random, `${name}/final`, "final")), "final");
    const run = (): Promise<void> =>
      finish(seededDraws(world.decisions, `client/${name}/final`)).catch(rethrowUnlessExplained);
    finalTasks(world).push({ client: name, check: "backups", what: "a restore in place", run });
    await operate(THINK_US, async (random, number) => {
      let outcome: "ok" | "unknown" | "refused" = "ok";
      try {
        pending ??= await prepare(random, `${name}/${number}`);
        await replace(random, pending);
      } catch (error) {
        outcome = judgeFailure(error, fail);
      }
      countOutcome(world, name, "restore in place", outcome);
      if (outcome !== "unknown") pending = undefined;
    });
  });
}

/** Puts about half of the keys, and deletes a quarter. */
function change(txn: TxnClient, random: Random, prefix: Key, value: string): Promise<void> {
  const draws = Array.from({ length: KEYS }, () => below(random, 4));
  return txn.transaction(async (t) => {
    for (const [i, draw] of draws.entries()) {
      if (draw < 2) await t.put(`${prefix}${i}`, `${value} ${i}`);
      else if (draw === 2) await t.delete(`${prefix}${i}`);
    }
  }, PATIENCE);
}
