/**
 * Stories of a client that has the headers of a defective one, but none of its defects. It is the
 * library. A protection may make its calls fail, but must never cause a wrong result.
 */
import { Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { UndeterminedCommit } from "../../../client/core/commit/outcome.ts";
import { LockResolver } from "../../../client/core/locks/resolver.ts";
import type { LockInfo } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { backoffOf, expect, send } from "../calls.ts";
import { TIMEOUT } from "../library.ts";
import { ALL_TRAITS, CHECK } from "./clients.ts";
import { HALF, type Stories, type Story } from "./story.ts";

async function locksOn({ stage, startVersion }: Story, key: Key): Promise<readonly LockInfo[]> {
  const fields = { startKey: key, endKey: keyAfter(key), maxVersion: startVersion };
  return (await send(stage.cluster, key, "KvScanLock", fields)).locks;
}

/** Returns a function that resolves the lock on a key, and remembers final outcomes. */
function resolverOf(story: Story, random: Random): (key: Key) => Promise<unknown> {
  const cluster = story.stage.clusterOf(pick(random, ALL_TRAITS));
  const resolver = new LockResolver(cluster);
  return async (key) =>
    resolver.resolve(backoffOf(cluster), await locksOn(story, key), ZERO_TIMESTAMP);
}

/** The resolver meets a lock that names a former primary key, then another of that transaction. */
async function formerPrimary(story: Story, random: Random): Promise<void> {
  const { first, last, other } = story;
  const former = `${first}/former` as Key;
  const resolve = resolverOf(story, random);
  if (chance(random, HALF)) await story.lock(former, former);
  await story.lock(other, former);
  for (const key of [first, last]) await story.prewrite(key);
  await story.commit(first);
  for (const key of [other, last]) await resolve(key);
  await story.expectStored([first, last], true);
}

/**
 * A reader resolves an expired commit of either protocol, which may lack its primary or another
 * key.
 */
async function correctReader(story: Story, random: Random): Promise<void> {
  const { first, last, other } = story;
  const useAsyncCommit = chance(random, HALF);
  const missing = pick(random, [undefined, undefined, first, other]);
  const resolve = resolverOf(story, random);
  for (const key of [first, last, other].filter((one) => one !== missing)) {
    const secondaries = useAsyncCommit && key === first ? [last, other] : [];
    await story.prewrite(key, { useAsyncCommit, secondaries });
  }
  if (missing === undefined && !useAsyncCommit) await story.commit(first);
  await resolve(last);
  await story.expectStored([first, last, other], missing === undefined);
}

/** A client decides an asynchronous commit at the greatest timestamp, as a GC worker does. */
async function correctCleanup(story: Story, random: Random): Promise<void> {
  const { stage, first, last, other } = story;
  const secondaries = pick(random, [[], [last], [last, other]]);
  const isComplete = secondaries.length < 2;
  await story.prewrite(first, { useAsyncCommit: true, secondaries });
  if (secondaries.length > 0) await story.prewrite(last, { useAsyncCommit: true });
  const keys = [first, ...secondaries];
  const writes = keys.map((key) => [key, undefined] as const);
  const sent = { startTs: Timestamp(story.startVersion), primary: first, writes };
  const cluster = stage.clusterOf(pick(random, ALL_TRAITS));
  const { committed } = await new UndeterminedCommit("", cluster, sent).outcome(TIMEOUT);
  expect(stage, CHECK, committed === isComplete, `is told the wrong outcome of ${first}`);
  await story.expectStored(keys, isComplete);
}

export const CORRECT_STORIES: Stories = {
  "former primary": formerPrimary,
  "correct reader": correctReader,
  "correct cleanup": correctCleanup,
};
