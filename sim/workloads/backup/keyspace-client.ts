/**
 * A client that backs up a whole keyspace while its tenant writes, and restores it into any
 * keyspace. `checkers/backups.ts` compares the files and the copy with the version archive.
 */
import { Key, prefixEnd } from "../../../engine/base/bytes.ts";
import { DEFAULT_KEYSPACE } from "../../../engine/base/keyspace.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import { type Chain, openChain } from "../../../backup/core/chain.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { followBackup } from "../../../backup/core/follow.ts";
import { chainAt, logExtent } from "../../../backup/core/point-in-time.ts";
import type { Directory, Run } from "../../../backup/core/ports.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { RESTORED_PREFIX } from "../../checkers/backups.ts";
import { LogBackupSteps } from "../../checkers/client/log-backup-steps.ts";
import { firstKeyspace } from "../../cluster/keyspaces.ts";
import type { Client } from "../../kernel/world.ts";
import { asyncClient } from "../async-client.ts";
import type { ClientContext } from "../definition.ts";
import { KEYSPACES } from "../keyspaces/workload.ts";
import { crcDigest, valuesIn, Volume } from "./directory.ts";
import { markOf, rethrowUnlessExplained, simulatedRun } from "./host.ts";
import { Operator } from "./operator.ts";

const THINK_US = 1_000_000;
const TTL_SECONDS = 4;
const FOLLOW_MS = 3000;
/** The tenants' keys. Range deletions and restores change only later ones. */
const COMPARED = { start: Key(""), end: Key("q") };

/** A backup and the time that it restores. Undefined if a log has not begun, or has a gap then. */
type Taken = readonly [chain: Chain, timestamp: Timestamp] | undefined;

export function keyspaceBackupClient(
  { world, node, name }: ClientContext,
  kind: "backup: full" | "log backup: point",
): Client {
  return asyncClient(world, node, name, (ports, operate) => {
    const operator = new Operator({ world, name }, ports);
    const copyKeyspace = async (
      random: Random,
      number: number | "final",
    ): Promise<"refused" | void> => {
      // The final copy runs after the faults, and must succeed.
      const isFinal = number === "final";
      const volume = new Volume();
      const interruption = isFinal ? "final" : "none";
      // Only these two keyspaces are certain to exist: faults may have prevented the others.
      const keyspaces = isFinal ? [DEFAULT_KEYSPACE, firstKeyspace(world)!] : KEYSPACES;
      const source = pick(random, keyspaces);
      const target = pick(random, keyspaces);
      const directory = volume.directory("backup");
      const steps = new LogBackupSteps(world, name, directory, crcDigest, source);
      volume.afterWrite = (file) => steps.onFileStored(file);
      const newRun = (): Run =>
        simulatedRun(world, steps.observe(ports), volume, random, TTL_SECONDS, interruption);
      const taking =
        kind === "backup: full"
          ? takeSnapshot(newRun, source, directory)
          : takeLog(newRun, source, directory, markOf(world), isFinal);
      const [chain, timestamp] = (await taking) ?? [];
      if (chain === undefined || timestamp === undefined) return "refused";
      const what = `a backup of keyspace ${source}`;
      const contents = { ...COMPARED, timestamp };
      operator.record(what, contents, await valuesIn(chain, COMPARED), source);
      if (below(random, 2) === 0) return undefined;
      const prefix = Key(`${RESTORED_PREFIX}${target}/${name}/${number}/`);
      const values = await restoreAndRead(newRun(), chain, target, prefix);
      return operator.record(`the restore of ${what}`, contents, values, source);
    };
    operator.afterFaults("a keyspace's backup", async (random) => {
      for (;;) {
        const outcome = await copyKeyspace(random, "final").catch(rethrowUnlessExplained);
        if (outcome !== "refused") return;
      }
    });
    return operate(THINK_US, async (random, number) => {
      await operator.count(kind, copyKeyspace(random, number));
    });
  });
}

/**
 * Restores the backup below `addPrefix`, and returns the restored values by their original keys.
 */
async function restoreAndRead(
  run: Run,
  chain: Chain,
  keyspace: string,
  addPrefix: Key,
): Promise<Map<Key, Uint8Array>> {
  await restoreBackup(run, {
    chain,
    addPrefix,
    range: COMPARED,
    keyspace,
    resume: false,
    verify: false,
  });
  const data = dataOf(run, keyspace);
  const copy = data.scan({ start: addPrefix, end: prefixEnd(addPrefix) }, await data.now());
  const values = new Map<Key, Uint8Array>();
  for await (const chunk of copy)
    for (const { key, value } of chunk) values.set(key.slice(addPrefix.length) as Key, value!);
  return values;
}

async function takeSnapshot(
  newRun: () => Run,
  keyspace: string,
  directory: Directory,
): Promise<Taken> {
  const run = newRun();
  const timestamp = await readNow(run, keyspace);
  const request = { directory, keyspace, timestamp, bases: [], resume: false, verify: false };
  return [await takeBackup(run, request), timestamp];
}

/**
 * Runs a log backup for `FOLLOW_MS`, and returns its last point in time. The final run counts that
 * time from the start of its log, so that a slow snapshot is not cancelled.
 */
export async function takeLog(
  newRun: () => Run,
  keyspace: string | undefined,
  directory: Directory,
  mark: bigint,
  isFinal: boolean,
): Promise<Taken> {
  const run = newRun();
  const { clock } = dataOf(run, keyspace).cluster.ports;
  await readNow(run, keyspace);
  const stopLater = (): void => void clock.sleep(FOLLOW_MS, run.stop).then(() => run.stop.abort());
  if (!isFinal) stopLater();
  let hasBegun = false;
  await followBackup(run, {
    directory,
    keyspace,
    bases: [],
    verify: false,
    mark,
    flushIntervalMs: 500,
    onStatus() {
      if (isFinal && !hasBegun) stopLater();
      hasBegun = true;
    },
    onGap: () => undefined,
    onRetry: () => undefined,
  }).finally(() => run.stop.abort());
  if (!hasBegun) return undefined;
  const later = newRun();
  const chain = await openChain(directory, [], crcDigest);
  const log = await logExtent(later, chain[0]);
  const scratch = directory.folder("scratch");
  const timestamp = log.to;
  const point = await chainAt(later, { chain, log, timestamp, range: COMPARED, scratch });
  return point.gaps.length > 0 ? undefined : [point.chain, timestamp];
}

const dataOf = (run: Run, keyspace: string | undefined): ClusterData =>
  new ClusterData(run, { ...COMPARED, mode: "transactional", cf: "default", keyspace });

/** A new timestamp. Fails unless the keyspace exists and is served. */
async function readNow(run: Run, keyspace: string | undefined): Promise<Timestamp> {
  const data = dataOf(run, keyspace);
  const timestamp = await data.now();
  for await (const _ of data.scan(COMPARED, timestamp)) break;
  return timestamp;
}
