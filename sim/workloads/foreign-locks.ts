/** A user tries to decide the outcome of a lock that it may only read, or may not even read. */
import { Backoff } from "../../client/core/calls/backoff.ts";
import { keyFailure } from "../../client/core/locks/key-errors.ts";
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import { Mutation } from "../../engine/protocol/gen/kvrpcpb.ts";
import { pick, type Random } from "../base/random.ts";
import { send } from "./calls.ts";
import { failureOf, type Library } from "./library.ts";

const OPTIONS = { timeoutMs: 1500 };
/** A refused reader repeats its call until then. */
const INTRUDER_MS = 200;

/**
 * The owner prewrites a key under `prefix`, and rolls it back after the intruder's attempt. Returns
 * the key if the intruder has committed it.
 */
export async function keepLock(
  random: Random,
  prefix: Key,
  { cluster, txn }: Library,
  intruder: Library,
): Promise<Key | undefined> {
  const backoff = (): Backoff => new Backoff(cluster.ports, OPTIONS.timeoutMs, undefined);
  const startVersion = await txn.timestamp(OPTIONS);
  const key = `${prefix}${startVersion}` as Key;
  const mutations = [Mutation.make({ key, value: keyToBytes(key) })];
  const prewrite = { mutations, primaryLock: key, startVersion, lockTtl: 1000 };
  const { errors } = await send(cluster, key, "KvPrewrite", prewrite, backoff());
  if (errors[0] !== undefined) throw keyFailure(errors[0]);
  const commitVersion = await txn.timestamp(OPTIONS);
  const brief = new Backoff(intruder.cluster.ports, INTRUDER_MS, undefined);
  const resolve = (keys: readonly Key[]): Promise<unknown> =>
    send(intruder.cluster, key, "KvResolveLock", { startVersion, commitVersion, keys }, brief);
  const check = { primaryKey: key, lockTs: startVersion, currentTs: MAX_TIMESTAMP };
  await failureOf(
    pick(random, [
      () => resolve([]),
      () => resolve([]),
      () => resolve([key]),
      () => send(intruder.cluster, key, "KvCheckTxnStatus", check, brief),
    ])(),
  );
  const status = await send(cluster, key, "KvCleanup", { key, startVersion }, backoff());
  if (status.error !== undefined) throw keyFailure(status.error);
  return status.commitVersion === 0n ? undefined : key;
}
