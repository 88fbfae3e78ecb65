/**
 * A write whose answer is lost takes effect at most once, whatever happens before it is repeated.
 */
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { collect } from "../../../client/core/gc/collector.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { unloggedFaults } from "../../checkers/client/ended-transactions.ts";
import { exemptHeartbeats } from "../../checkers/heartbeats.ts";
import { commit, rawClusterOf, withTikv } from "../../workloads/calls.ts";
import { LOST } from "../../workloads/delayed-writes.ts";
import { failureOf, libraryOf } from "../../workloads/library.ts";
import { mergeAt, regionAt, transferTo } from "../raft/placement.ts";
import type { Story } from "../transactions/story.ts";

export const prefixOf = ({ id }: Story): Key => Key(`s${id}/`);

export const textOf = (value: Uint8Array | undefined): string =>
  value ? keyFromBytes(value) : "none";

/** Moves the safe point to the present, and gives the stores time to collect. */
export async function collectGarbage(story: Story): Promise<void> {
  story.cluster.barriers.clear();
  const plan = { lifeTimeMs: 0, intervalMs: 0, longestMs: 1e6 };
  await collect(story.connection.cluster, plan, undefined);
  await story.sleep(2000);
}

/** The lost attempt arrives at once, or after later writes when its leader has returned. */
export async function lostRawWrite(story: Story): Promise<void> {
  const { world, cluster, connection } = story;
  const { ports } = connection;
  const { stores } = cluster;
  const border = Key(`${prefixOf(story)}c`);
  const key = Key(`${prefixOf(story)}d`);
  unloggedFaults(world).count += 1;
  await story.split(border);
  const other = new RawClient(rawClusterOf(world, ports));
  await other.put(key, "first");
  const leader = cluster.leaderOf(regionAt(stores.pd, key)?.id) ?? stores.nodes[0]!;
  const follower = story.oneOf(stores.nodes.filter((node) => node !== leader));
  const changes = {
    transfer: () => cluster.operate(key, transferTo(follower.machine.id)),
    crash: () => stores.crash(leader, "power", 0),
    merge: () => cluster.operate(key, mergeAt(encodeKey(border))),
    // The region then forgets its older writes.
    burst: () => Promise.all(Array.from({ length: 60 }, (_, i) => other.put(key + i, "v"))),
  };
  const change = story.oneOf(["transfer", "crash", "merge", "burst"]);
  const isLate = story.oneIn(change === "transfer" ? 2 : 4);
  let attempt: (() => Promise<unknown>) | undefined;
  let [isArmed, isApplied] = [false, false];
  const losing = withTikv(ports, async (address, call, options) => {
    if (!isArmed) return ports.transport.tikv(address, call, options);
    isArmed = false;
    attempt = () => ports.transport.tikv(address, call, { timeoutMs: 1000, signal: undefined });
    if (!isLate) await attempt();
    isApplied = textOf(await other.get(key)) === "own";
    await other.put(key, "other");
    await changes[change]();
    await story.sleep(1600);
    return LOST;
  });
  const own = new RawClient(rawClusterOf(world, losing));
  await own.put(key, "second");
  isArmed = true;
  const failure = await failureOf(own.put(key, "own"));
  if (failure !== undefined && (failure.reason !== "undetermined" || change !== "burst"))
    throw failure;
  const expected = isApplied || failure !== undefined ? "other" : "own";
  story.expect(`a put that is repeated after a ${change}`, textOf(await other.get(key)), expected);
  if (!isLate) return;
  await own.put(key, "last");
  cluster.operate(key, transferTo(leader.machine.id));
  await story.sleep(1000);
  await attempt!();
  story.expect(`a late put after a ${change}`, textOf(await other.get(key)), "last");
}

/** From its commit on, a client reaches no store until it has given up. */
export async function lostCommit(story: Story): Promise<void> {
  const { world } = story;
  const key = `${prefixOf(story)}counter`;
  const [ports, client] = story.cluster.connect(`client ${story.id}`);
  unloggedFaults(world).count += 1;
  exemptHeartbeats(world, client, Infinity);
  const arrives = !story.oneIn(3);
  let link = "sound" as "sound" | "cut" | "healed";
  const losing = withTikv(ports, async (address, call, options) => {
    if (link === "sound" && call.method === "KvCommit") {
      link = "cut";
      if (arrives) await ports.transport.tikv(address, call, options);
    }
    return link === "cut" ? LOST : ports.transport.tikv(address, call, options);
  });
  const other = libraryOf(world, story.connection.ports).txn;
  const awaitOutcome = story.oneIn(2);
  const options = {
    awaitOutcome,
    asyncCommit: false,
    onePC: false,
    timeoutMs: 1000,
    lockTtlMs: 300,
  };
  const ending = failureOf(
    libraryOf(world, losing).txn.transaction(async (t) => {
      await t.put(key, `${textOf(await t.get(key))}+1`);
    }, options),
  );
  await story.sleep(2000);
  if (!awaitOutcome) {
    await commit(other, [[key, "later"]]);
    if (story.oneIn(2)) await collectGarbage(story);
  }
  link = "healed";
  const failure = await ending;
  if (awaitOutcome) {
    const expected = failure === undefined ? "none+1" : "none";
    return story.expect("an increment with awaitOutcome", textOf(await other.get(key)), expected);
  }
  story.expect("a commit without an answer", failure?.reason, "undetermined");
  const outcome = failure!.outcome();
  // After GC the client may refuse to tell.
  if ((await failureOf(outcome))?.reason !== "refused")
    story.expect("whether it has committed", (await outcome).committed, arrives);
}
