/** Stories in which a store finishes an asynchronous commit, because its clients do not. */
import { keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import { physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { expect, send } from "../calls.ts";
import { handedOver } from "../finisher.ts";
import { failureOf, TIMEOUT } from "../library.ts";
import { CHECK, FORK, JAVA, PYTHON, RUST } from "./clients.ts";
import { HALF, type Stories, type Story } from "./story.ts";

const POLL_MS = 250;
/** How long a store leaves an expired commit to its client, and how much of that a story skips. */
const ABANDONED_MS = 60_000;
const AGE_MS = 52_000;
/** Without faults: the wait for an unmet lock, and several rounds of resolved timestamps. */
const MAX_POLLS = (ABANDONED_MS - AGE_MS + 15_000) / POLL_MS;

/** The owner has died after its prewrites, or has met a conflict at `other`. */
async function abandon(story: Story, isComplete: boolean, txnSize: bigint = 2n): Promise<void> {
  const { first, last, other } = story;
  const secondaries = isComplete ? [last] : [last, other];
  await story.prewrite(first, { useAsyncCommit: true, secondaries, txnSize });
  await story.prewrite(last, { useAsyncCommit: true, txnSize });
}

/** Waits until neither key is locked. A search for locks resolves none. */
async function awaitFinish(story: Story): Promise<void> {
  const { stage, startVersion: maxVersion } = story;
  let polls = 0;
  for (const key of [story.first, story.last]) {
    const fields = { startKey: key, endKey: keyAfter(key), maxVersion };
    while ((await send(stage.cluster, key, "KvScanLock", fields)).locks.length > 0) {
      await stage.cluster.ports.clock.sleep(POLL_MS, undefined);
      if (stage.world.phase !== "safety") polls += 1;
      expect(stage, CHECK, polls < MAX_POLLS, `waits for ever for the expired lock on ${key}`);
      if (polls >= MAX_POLLS) return;
    }
  }
}

/** Python asks for the outcome by `Cleanup`, and relies on the answer. */
export async function oldCleanup(story: Story, random: Random): Promise<void> {
  const { stage, first, last, startVersion } = story;
  const isComplete = chance(random, HALF);
  await abandon(story, isComplete);
  const cluster = stage.clusterOf(pick(random, [PYTHON, FORK]));
  const reply = await send(cluster, first, "KvCleanup", { key: first, startVersion });
  const isRight = reply.error === undefined && reply.commitVersion > 0n === isComplete;
  expect(stage, CHECK, isRight, `is not told the outcome of the commit of ${first}`);
  await story.resolve(last, reply.commitVersion);
  await story.expectStored([first, last], isComplete);
}

/** Rust 0.4.0 and Java only ask the primary key, again and again. */
async function askedCommit(story: Story, random: Random): Promise<void> {
  const { stage, first, last, startVersion: lockTs } = story;
  const isComplete = chance(random, HALF);
  await abandon(story, isComplete);
  const cluster = stage.clusterOf(pick(random, [RUST, JAVA]));
  for (;;) {
    await cluster.ports.clock.sleep(POLL_MS, undefined);
    const fields = { primaryKey: first, lockTs, currentTs: await story.now() };
    if (physicalOf(Timestamp(fields.currentTs)) <= physicalOf(Timestamp(lockTs)) + 1) continue;
    if ((await send(cluster, first, "KvCheckTxnStatus", fields)).lockInfo === undefined) break;
    const isFinishing = handedOver(stage.world).has(lockTs);
    expect(
      stage,
      CHECK,
      isFinishing,
      `has met the expired lock on ${first}, which nobody finishes`,
    );
  }
  await story.expectStored([first, last], isComplete);
}

/**
 * No client meets the locks. The transaction is old, so that the run need not wait for a minute.
 */
export async function unmetCommit(fresh: Story, random: Random): Promise<void> {
  const { stage } = fresh;
  if (!stage.world.knobs.resolvedTs) return;
  const story = fresh.begunEarlier(AGE_MS);
  const isComplete = chance(random, HALF);
  await abandon(story, isComplete);
  await awaitFinish(story);
  const ageMs = physicalOf(Timestamp((await story.now()) - story.startVersion));
  const isPatient = ageMs >= ABANDONED_MS || !handedOver(stage.world).has(story.startVersion);
  expect(stage, CHECK, isPatient, `sees its commit of ${story.first} decided after ${ageMs} ms`);
  await story.expectStored([story.first, story.last], isComplete);
}

/**
 * The program rolls back a commit that has timed out, in both regions, while a store finishes it.
 */
export async function racingRollback(story: Story, random: Random): Promise<void> {
  const { stage, first, last, startVersion } = story;
  const [txnSize, owner] = pick(random, [
    [2n, stage.cluster],
    [100n, stage.clusterOf(PYTHON)],
  ] as const);
  await abandon(story, true, txnSize);
  const rollBack = async (key: typeof first, afterMs: number): Promise<void> => {
    await owner.ports.clock.sleep(afterMs, undefined);
    const { error } = await send(owner, key, "KvBatchRollback", { keys: [key], startVersion });
    if (error?.locked === undefined) return;
    const status = await send(owner, first, "KvCleanup", { key: first, startVersion });
    if (status.error === undefined) await story.resolve(key, status.commitVersion);
  };
  const afterMs = (): number => pick(random, [0, 1, 2, 3, 5, 8, 13, 21]);
  const delays = [afterMs(), afterMs()] as const;
  await story.status(first, {});
  await Promise.all([failureOf(rollBack(first, delays[0])), failureOf(rollBack(last, delays[1]))]);
  const { length } = await stage.txn.batchGet([first, last].map(keyToBytes), TIMEOUT);
  expect(stage, CHECK, length !== 1, `finds half of the commit of ${first} after its rollback`);
}

export const FINISHING_STORIES: Stories = {
  "asked commit": askedCommit,
  "old cleanup": oldCleanup,
};
