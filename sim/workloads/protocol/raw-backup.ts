/** Backs up and restores raw keys, some with a TTL. The copies expire when the originals do. */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import { BackupError, type Run } from "../../../backup/core/ports.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Volume } from "../backup/directory.ts";
import { simulatedRun } from "../backup/host.ts";
import type { StoreRound } from "./store-round.ts";

const [SHORT_TTL, LONG_TTL] = [1, 1000];
const MAX_ATTEMPTS = 10;
const OPTIONS = { timeoutMs: 5000 };
/** Rounding to seconds, and the difference between the stores' clocks. */
const TTL_SLACK = 2;

export async function rawBackupRound(round: StoreRound): Promise<void> {
  const { world, connection } = round;
  const [prefix, addPrefix] = [Key(`${round.prefix}a/`), Key(`${round.prefix}b/`)];
  const client = new RawClient(connection.cluster);
  const ttls = world.knobs.ttlEnabled ? [0, LONG_TTL, SHORT_TTL] : [0, 0];
  const pairs = ttls.map((_, i) => [prefix + i, keyFromBytes(round.value())] as const);
  for (const [i, [key, value]] of pairs.entries())
    await client.put(key, value, { ...OPTIONS, ttlSeconds: ttls[i]! });

  const volume = new Volume();
  const range = { start: prefix, end: prefixEnd(prefix) };
  const [directory, flags] = [volume.directory(prefix), { resume: true, verify: true }];
  const chain = await resumed(round, volume, (run) =>
    takeBackup(run, { directory, mode: "raw", range, bases: [], ...flags }),
  );
  await round.sleep(1000 * (SHORT_TTL + TTL_SLACK));
  await resumed(round, volume, (run) => restoreBackup(run, { chain, addPrefix, ...flags }));

  const found: string[][] = [];
  for await (const { key, value } of client.scan({ ...OPTIONS, prefix: addPrefix + prefix }))
    found.push([keyFromBytes(key.subarray(addPrefix.length)), keyFromBytes(value)]);
  round.expect("the restored keys that have not expired", found, pairs.slice(0, 2));
  if (!world.knobs.ttlEnabled) return;
  const original = (await client.ttl(prefix + 1, OPTIONS))!;
  const isKept = (left: number): boolean => left > 0 && left <= original + TTL_SLACK;
  round.expect("a restored TTL", await client.ttl(addPrefix + prefix + 1, OPTIONS), isKept);
}

/** Repeats `task` after each injected interruption. */
async function resumed<T>(
  round: StoreRound,
  volume: Volume,
  task: (run: Run) => Promise<T>,
): Promise<T> {
  const { world, connection, random } = round;
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    try {
      return await task(simulatedRun(world, connection.cluster.ports, volume, random, LONG_TTL));
    } catch (error) {
      if (error instanceof ClientError) continue;
      if (!(error instanceof BackupError)) throw error;
      if (error.reason !== "io") round.report(`a raw backup or restore fails: ${error.message}`);
    }
  }
  throw new ClientError("timeout", `interrupted ${MAX_ATTEMPTS} times`);
}
