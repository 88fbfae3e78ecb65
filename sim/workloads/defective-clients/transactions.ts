/**
 * Each story sends the requests by which TiKV's clients for Rust and Python lose an update or store
 * half of a commit.
 */
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { Action, type CheckTxnStatusResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { commit, expect, send } from "../calls.ts";
import { CHECK, PYTHON, RUST } from "./clients.ts";
import { oldCleanup } from "./finishing.ts";
import { HALF, type Stories, type Story } from "./story.ts";

const looksRolledBack = ({ error, lockTtl, commitVersion }: CheckTxnStatusResponse): boolean =>
  error === undefined && lockTtl === 0 && commitVersion === 0n;

const AT_PESSIMISTIC_LOCK = { resolvingPessimisticLock: true, rollbackIfNotExist: true };

/** The program has read the key at its start ts, and now writes it. */
async function lateLock(story: Story, random: Random): Promise<void> {
  const { stage, first } = story;
  const isChanged = chance(random, HALF);
  if (isChanged) await commit(stage.txn, [[first, "newer"]]);
  const isGranted = await story.lock(first, first, pick(random, [RUST, PYTHON]));
  const problem = isChanged ? "is granted a lock over an update" : "is refused a free lock";
  expect(stage, CHECK, isGranted !== isChanged, `${problem} on ${first}`);
  await story.prewriteLocked();
  await story.commit(first);
  await story.expectStored([first, story.last], true);
}

/** A rival finds the primary lock expired or lost, and rolls back while the owner commits. */
async function expiredLock(story: Story, random: Random): Promise<void> {
  const { first, last } = story;
  if (chance(random, HALF)) await story.lock(first, first);
  await story.lock(last, first);
  const status = await story.status(first, AT_PESSIMISTIC_LOCK);
  await story.prewriteLocked();
  if (looksRolledBack(status)) await story.resolve(last, 0n);
  await story.commit(first);
  await story.expectStored([first, last], true);
}

/** `cleanup_locks` finishes an asynchronous commit, of which a key may be missing. */
async function cleanupLocks(story: Story, random: Random): Promise<void> {
  const { stage, first, last, other, startVersion } = story;
  const secondaries = pick(random, [[], [last], [last, other]]);
  const isComplete = secondaries.length < 2;
  await story.prewrite(first, { useAsyncCommit: true, secondaries });
  if (secondaries.length > 0) await story.prewrite(last, { useAsyncCommit: true });
  const asked = { currentTs: MAX_TIMESTAMP, rollbackIfNotExist: true };
  const status = await story.status(first, asked);
  if (status.lockInfo?.useAsyncCommit !== true) return;
  let [commitTs, fallsBack] = [0n, false];
  for (const key of status.lockInfo.secondaries) {
    const fields = { keys: [key], startVersion };
    const found = await send(stage.clusterOf(RUST), key, "KvCheckSecondaryLocks", fields);
    if (found.commitTs !== 0n) return;
    for (const lock of found.locks) {
      fallsBack ||= !lock.useAsyncCommit;
      if (lock.minCommitTs > commitTs) commitTs = lock.minCommitTs;
    }
  }
  if (fallsBack) {
    const isCached = status.action === Action.NoAction;
    expect(stage, CHECK, !isCached, `cannot clean up ${first}, whose status it has cached`);
    commitTs = (await story.status(first, { ...asked, forceSyncCommit: true })).commitVersion;
  }
  for (const key of [first, last]) await story.resolve(key, commitTs);
  await story.expectStored([first, ...secondaries], isComplete);
}

/** The program rolls back after an error of its commit, which may have happened. */
async function lateRollback(story: Story, random: Random): Promise<void> {
  const { stage, first, last, startVersion } = story;
  const isCommitted = chance(random, HALF);
  for (const key of [first, last]) await story.prewrite(key);
  if (isCommitted) await story.commit(first);
  const python = stage.clusterOf(PYTHON);
  for (const key of [last, first]) {
    const { error } = await send(python, key, "KvBatchRollback", { keys: [key], startVersion });
    if (error?.locked === undefined) continue;
    const status = await send(python, first, "KvCleanup", { key: first, startVersion });
    if (status.error !== undefined) return;
    await story.resolve(key, status.commitVersion);
  }
  // A lock that stays would hold back the resolved ts of its region.
  const { error } = await send(python, last, "KvGet", { key: last, version: await story.now() });
  expect(stage, CHECK, error?.locked === undefined, `has rolled back, but ${last} is locked`);
  await story.expectStored([first, last], isCommitted);
}

/** The owner has died before it wrote its primary key. A lock's TTL of 0 gives this request. */
async function missingPrimary(story: Story): Promise<void> {
  const { stage, first, last } = story;
  await story.prewrite(last);
  const status = await story.status(first, { currentTs: MAX_TIMESTAMP });
  expect(stage, CHECK, looksRolledBack(status), `cannot resolve the lock on ${last}`);
  await story.resolve(last, 0n);
}

export const STORIES: Stories = {
  "late lock": lateLock,
  "expired lock": expiredLock,
  cleanup_locks: cleanupLocks,
  "old cleanup": oldCleanup,
  "late rollback": lateRollback,
  "missing primary": missingPrimary,
};
