/** Builds, drops, checks and wipes of the workload `collections`. */
import { keyToBytes, type Key } from "../../../engine/base/bytes.ts";
import { checkIndex } from "../../../client/core/collections/survey.ts";
import { dropIndex } from "../../../client/core/collections/drop.ts";
import { buildIndex } from "../../../client/core/collections/maintenance.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { LEASE } from "../../checkers/collections/calls.ts";
import { type IndexName, packed } from "../../checkers/collections/model.ts";
import { failureOf, PATIENCE, TIMEOUT } from "../library.ts";
import { RELEASES } from "./releases.ts";
import { report, reportUntilNow, type User } from "./user.ts";

const POLL_MS = 20;

/** A release without indexes can still drop those of the others. */
function drawIndex({ random, release }: User): IndexName {
  const { indexes } = release.indexes.length > 0 ? release : RELEASES["two indexes"];
  return pickNamed(
    random,
    "index",
    indexes.map((name) => [1, name] as const),
  );
}

export async function build(user: User): Promise<void> {
  const { txn, layout } = user;
  const index = drawIndex(user);
  if (!layout.indexes.has(index)) return;
  const ts = await txn.timestamp(TIMEOUT);
  const failure = await failureOf(buildIndex(txn, layout.indexes.get(index)!, TIMEOUT));
  if (failure !== undefined && failure.reason !== "exists") throw failure;
  await reportUntilNow(user, ts, { type: failure ? "found duplicates" : "built", index });
}

export async function drop(user: User): Promise<void> {
  const index = drawIndex(user);
  const ts = await user.txn.timestamp(TIMEOUT);
  await dropIndex(user.txn, user.layout, index, TIMEOUT);
  await reportUntilNow(user, ts, { type: "dropped", index });
}

export async function check(user: User): Promise<void> {
  const index = drawIndex(user);
  if (!user.layout.indexes.has(index)) return;
  const snapshot = await user.txn.snapshot(undefined, TIMEOUT);
  const found = await checkIndex(snapshot, user.layout.indexes.get(index)!, TIMEOUT);
  const isExact = found.missing + found.stale + found.duplicates === 0;
  report(user, snapshot.timestamp, [{ type: "checked", index, isExact }]);
}

/**
 * Deletes all keys of the collection as plain keys. A call that overlaps this bypasses the indexes,
 * so no other call runs meanwhile. The clients' leases go on.
 */
export async function wipe({ txn, cluster, collection, activity }: User): Promise<void> {
  const pause = (): Promise<void> => cluster.ports.clock.sleep(POLL_MS, undefined);
  const prefix = keyToBytes(packed(collection) as Key);
  activity.wipe = "running";
  // This call is one of those that run.
  while (activity.running > 1) await pause();
  if (activity.hasLateCommits) {
    // After its lease, a commit needs an answer from its client, which has given up.
    const until = (await txn.timestamp(TIMEOUT)) + LEASE;
    while ((await txn.timestamp(TIMEOUT)) <= until) await pause();
    activity.hasLateCommits = false;
  }
  await txn.transaction(async (t) => {
    for await (const { key } of t.scan({ prefix, ...TIMEOUT })) await t.delete(key);
  }, PATIENCE);
  activity.wipe = undefined;
}
