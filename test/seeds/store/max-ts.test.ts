import * as assert from "uvu/assert";
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  physicalOf,
  Timestamp,
} from "../../../engine/base/timestamp.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import {
  CheckTxnStatusRequest,
  type Context,
  ScanRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { MAX_READ_BYTES } from "../../../engine/store/timestamps/recent-reads.ts";
import { LocalReader, type MaxTsConfig } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import {
  commitCall,
  contextOf,
  getCall,
  lockCall,
  prewriteCall,
  said,
} from "../../rig/store/calls.ts";
import { Cluster, type Node } from "../../rig/store/harness.ts";

const test = suite("store: timestamps that the oracle never gave");

const DRIFT_MS = 60_000;
const CONFIG: MaxTsConfig = { action: "error", syncMs: 15_000, driftMs: DRIFT_MS };

class Story {
  readonly cluster: Cluster;
  readonly leader: Node;
  readonly follower: Node;

  constructor(change: Partial<MaxTsConfig> = {}) {
    this.cluster = new Cluster(3, { maxTs: { ...CONFIG, ...change } });
    this.cluster.run(8000);
    this.leader = this.cluster.leaderAt("").node;
    this.follower = this.cluster.nodes.find((other) => other !== this.leader) as Node;
  }

  context(node: Node = this.leader): Context {
    return contextOf(this.cluster.replicaAt(node, ""));
  }

  /** Answered once, as a client hears it that does not try again. */
  read(version: bigint, node: Node = this.leader): string {
    const context = { ...this.context(node), replicaRead: node !== this.leader };
    return said(this.cluster.call(node, getCall(context, "k", version)));
  }

  /** A timestamp from the oracle that no store has seen. */
  issue(): bigint {
    this.cluster.placement.oracleMs! += 1;
    return composeTimestamp(this.cluster.placement.oracleMs!, 0);
  }

  get maxTs(): bigint {
    return this.leader.state!.timestamps.concurrency.maxTs;
  }

  /** Milliseconds of the commit timestamp that an asynchronous commit calculates now. */
  calculated(key: string, startTs: bigint): number {
    const more = { useAsyncCommit: true };
    const call = prewriteCall(this.context(), key, "v", startTs, more);
    const reply = this.cluster.call(this.leader, call);
    assert.is(said(reply), "done");
    const minCommitTs = reply.method === "KvPrewrite" ? reply.response.minCommitTs : 0n;
    return physicalOf(minCommitTs as typeof MAX_TIMESTAMP);
  }
}

const at = (ms: number): bigint => composeTimestamp(ms, 1);
const ASKED = /^region: read index not ready, reason checking with PD/;
const INVALID = /^region: invalid max_ts update: /;

test("a read from the far future is asked back once, then refused, and moves nothing", () => {
  const story = new Story();
  const future = at(1e9);
  assert.match(story.read(future), ASKED);
  assert.match(story.read(future), INVALID);
  assert.match(story.read(future), INVALID);
  assert.ok(story.calculated("k", at(1100)) < 1e6);
});

test("the same is asked back and refused of writes that read", () => {
  const story = new Story();
  const lock = lockCall(story.context(), "k", at(1e9), { returnValues: true });
  assert.match(said(story.cluster.call(story.leader, lock)), ASKED);
  assert.match(said(story.cluster.call(story.leader, lock)), INVALID);
});

test("a read at the maximum timestamp is served, and does not raise max_ts", () => {
  const story = new Story();
  assert.is(story.read(MAX_TIMESTAMP), "none");
  assert.ok(story.calculated("k", at(1100)) < 1e6);
});

test("a read within the drift is refused too, but stops no store", () => {
  const story = new Story({ action: "panic" });
  assert.match(story.read(at(51_000)), ASKED);
  assert.match(story.read(at(51_000)), INVALID);
  assert.equal(story.cluster.stopped, []);
  assert.is(story.calculated("k", story.issue()), 1001);
});

test("a read that is a little ahead is served, and moves no commit, also of its own key", () => {
  for (const node of ["leader", "follower"] as const) {
    const story = new Story();
    assert.is(story.read(at(1090), story[node]), "none");
    assert.is(story.calculated("other", story.issue()), 1001);
    assert.is(story.calculated("k", story.issue()), 1002);
    assert.ok(story.maxTs < at(1003));
  }
});

test("a commit lies above an issued read of its key, and only such a commit asks PD", () => {
  const story = new Story();
  story.read(story.issue());
  const [startTs, readTs, { maxTs }] = [story.issue(), story.issue(), story];
  assert.is(story.read(readTs), "none");
  assert.is(story.calculated("other", startTs), 1002);
  assert.is(story.maxTs, maxTs);
  assert.is(story.calculated("k", startTs), 1003);
  const [early, version] = [story.issue(), story.issue()];
  const range = { startKey: "x" as Key, endKey: "z" as Key, limit: 1 };
  const request = ScanRequest.make({ context: story.context(), version, ...range });
  story.cluster.call(story.leader, { method: "KvScan", request });
  assert.is(story.calculated("z", early), 1004);
  assert.is(story.calculated("y", early), 1005);
});

test("a commit lies above a get that was served between two steps", () => {
  const story = new Story();
  const { cluster, leader } = story;
  const [startTs, readTs] = [story.issue(), Timestamp(story.issue())];
  const reader = new LocalReader();
  reader.noteIssued(readTs);
  assert.ok(reader.get(leader.state!, cluster.nowMs, leader.tables, "k" as Key, readTs)?.notFound);
  leader.state = reader.beforeStep(leader.state!);
  assert.is(story.calculated("k", startTs), physicalOf(readTs));
});

test("a prewrite that waits for PD stops reads of its key, and gives up after a second", () => {
  const story = new Story();
  const { cluster, leader } = story;
  const [startTs, readTs] = [story.issue(), story.issue()];
  cluster.placement.oracleMs = undefined;
  story.read(readTs);
  const call = prewriteCall(story.context(), "k", "v", startTs, { tryOnePc: true });
  const ticket = cluster.ask(leader, call);
  assert.is(story.read(readTs), `locked by ${startTs}`);
  cluster.run(1100);
  assert.match(said(cluster.replies.get(ticket)), "PD has not confirmed");
  assert.is(story.read(readTs), "none");
});

test("the record of reads is bounded while PD is silent, and forgets none", () => {
  const story = new Story();
  const [startTs, readTs] = [story.issue(), story.issue()];
  story.cluster.placement.oracleMs = undefined;
  story.read(readTs);
  for (let i = 0; i < 300; i++)
    story.cluster.call(story.leader, getCall(story.context(), `${i}`.padEnd(2000), startTs));
  assert.ok(story.leader.state!.timestamps.reads!.bytes <= MAX_READ_BYTES);
  story.cluster.placement.oracleMs = 1002;
  assert.is(story.calculated("k", startTs), 1002);
});

test("a reader pushes a lock only to a timestamp that was issued", () => {
  const story = new Story();
  const { cluster, leader } = story;
  const lockTs = story.issue();
  cluster.call(
    leader,
    prewriteCall(story.context(), "k", "v", lockTs, { minCommitTs: lockTs + 1n }),
  );
  const push = (callerStartTs: bigint): TikvCall => ({
    method: "KvCheckTxnStatus",
    request: CheckTxnStatusRequest.make({
      context: story.context(),
      primaryKey: "k" as Key,
      lockTs,
      callerStartTs,
    }),
  });
  assert.match(said(cluster.call(leader, push(at(1090)))), "PD has not confirmed");
  assert.is(said(cluster.call(leader, push(story.issue()))), "done");
  assert.is(
    said(cluster.call(leader, commitCall(story.context(), "k", lockTs, story.issue()))),
    "done",
  );
});

test("after a status check above max_commit_ts, other keys fall back if its timestamp is valid", () => {
  for (const isIssued of [true, false]) {
    const story = new Story();
    const { cluster, leader } = story;
    const lockTs = story.issue();
    const maxCommitTs = at(physicalOf(lockTs as typeof MAX_TIMESTAMP) + 50);
    const more = { useAsyncCommit: true, primaryLock: "a" as Key, maxCommitTs };
    const minCommitTs = (key: string): bigint => {
      const reply = cluster.call(leader, prewriteCall(story.context(), key, "v", lockTs, more));
      assert.is(said(reply), "done");
      return reply.method === "KvPrewrite" ? reply.response.minCommitTs : 0n;
    };
    assert.ok(minCommitTs("a") > 0n);
    if (isIssued) cluster.placement.oracleMs! += 60;
    const currentTs = maxCommitTs + 1n;
    const fields = { context: story.context(), primaryKey: "a" as Key, lockTs, currentTs };
    cluster.call(leader, {
      method: "KvCheckTxnStatus",
      request: CheckTxnStatusRequest.make(fields),
    });
    assert.is(minCommitTs("z") === 0n, isIssued);
  }
});

test("an oracle that has leapt ahead is believed when it has been asked", () => {
  const story = new Story();
  story.cluster.placement.oracleMs = 1e9;
  assert.match(story.read(at(1e9)), ASKED);
  assert.is(story.read(at(1e9)), "none");
});

test("while the oracle is unreachable, its time is estimated from the local clock", () => {
  const story = new Story();
  story.cluster.placement.oracleMs = undefined;
  assert.match(story.read(at(35_000)), ASKED);
  story.cluster.run(35_000);
  assert.is(story.read(at(35_000)), "none");
  // Nothing is refused for good on such grounds.
  for (let i = 0; i < 3; i++) assert.match(story.read(at(1e9)), ASKED);
});

test("the oracle's time is asked for again and again", () => {
  const story = new Story({ syncMs: 1000 });
  story.cluster.placement.oracleMs = 1e9;
  story.cluster.run(1100);
  assert.is(story.read(at(1e9)), "none");
});

test("followers ask back too, and a leader does not believe them more than others", () => {
  const story = new Story();
  assert.match(story.read(at(1e9), story.follower), ASKED);
  assert.match(story.read(at(1e9), story.follower), INVALID);
  // The follower has heard an oracle that the leader has not.
  story.cluster.placement.oracleMs = 1e9;
  assert.match(story.read(at(1e9 + 7), story.follower), ASKED);
  story.cluster.placement.oracleMs = 1000;
  assert.match(
    story.read(at(1e9 + 7), story.follower),
    /not ready, reason no leader has confirmed/,
  );
  assert.ok(story.calculated("k", at(1100)) < 1e6);
});

test("with `log` such calls are carried out, but for timestamps that no oracle gives", () => {
  const story = new Story({ action: "log" });
  assert.match(story.read(at(1e9)), ASKED);
  assert.is(story.read(at(1e9)), "none");
  assert.match(story.read(MAX_TIMESTAMP - 1n), INVALID);
  assert.is(story.calculated("k", at(1100)), 1100);
});

test("with `panic` the store stops", () => {
  const story = new Story({ action: "panic" });
  story.read(at(1e9));
  assert.equal(story.cluster.stopped, []);
  assert.match(story.read(at(1e9)), INVALID);
  assert.match(story.cluster.stopped[0] ?? "", /^invalid max_ts update/);
});

test.run();
