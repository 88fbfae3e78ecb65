import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import {
  type Context,
  Mutation,
  Op,
  PessimisticLockRequest,
  PessimisticLockWakeUpMode,
  PessimisticRollbackRequest,
  type PrewriteRequest,
  type PrewriteResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import {
  bytes,
  commitCall,
  contextOf,
  getCall,
  LATE,
  lockCall,
  prewriteCall,
  said,
} from "../../rig/store/calls.ts";
import { Cluster, type Node } from "../../rig/store/harness.ts";

const test = suite("store: transactions");

class Story {
  readonly cluster = new Cluster(3);
  readonly node: Node;
  readonly context: Context;

  constructor() {
    this.cluster.run(8000);
    const { node, replica } = this.cluster.leaderAt("");
    this.node = node;
    this.context = contextOf(replica);
  }

  get followers(): readonly Node[] {
    return this.cluster.nodes.filter((other) => other !== this.node);
  }

  /** From now on nothing is replicated, or it is again. */
  cut(isCut: boolean): void {
    for (const follower of this.followers) follower.misses = () => isCut;
  }

  call(call: TikvCall): TikvReply {
    return this.cluster.call(this.node, call);
  }

  ask(call: TikvCall): Ticket {
    return this.cluster.ask(this.node, call);
  }

  reply(ticket: Ticket): TikvReply | undefined {
    return this.cluster.replies.get(ticket);
  }

  prewrite(
    key: string,
    value: string,
    startVersion: bigint,
    more: Partial<PrewriteRequest> = {},
  ): TikvCall {
    return prewriteCall(this.context, key, value, startVersion, more);
  }

  commit(key: string, startVersion: bigint, commitVersion: bigint): TikvCall {
    return commitCall(this.context, key, startVersion, commitVersion);
  }

  get(key: string, version: bigint): TikvCall {
    return getCall(this.context, key, version);
  }

  lock(key: string, startVersion: bigint, more: Partial<PessimisticLockRequest> = {}): TikvCall {
    return lockCall(this.context, key, startVersion, more);
  }
}

const prewriteResponse = (reply: TikvReply | undefined): PrewriteResponse => {
  if (reply?.method !== "KvPrewrite") throw new Error("no prewrite was answered");
  return reply.response;
};

test("what was prewritten is seen when it is committed, from its timestamp on", () => {
  const story = new Story();
  assert.is(said(story.call(story.prewrite("k", "v", LATE))), "done");
  assert.is(said(story.call(story.get("k", LATE + 5n))), `locked by ${LATE}`);
  assert.is(said(story.call(story.commit("k", LATE, LATE + 10n))), "done");
  assert.is(said(story.call(story.get("k", LATE + 9n))), "none");
  assert.is(said(story.call(story.get("k", LATE + 10n))), "v");
});

test("a write of a key waits for the one before it, and sees what came of it", () => {
  const story = new Story();
  story.cut(true);
  const first = story.ask(story.prewrite("k", "1", LATE));
  const second = story.ask(story.prewrite("k", "2", LATE + 1n));
  const other = story.ask(story.prewrite("l", "3", LATE + 2n));
  story.cluster.run(100);
  assert.equal(
    [first, second, other].map((ticket) => said(story.reply(ticket))),
    ["nothing", "nothing", "nothing"],
  );
  story.cut(false);
  story.cluster.run(500);
  const answers = [first, second, other].map((ticket) => said(story.reply(ticket)));
  assert.equal(answers, ["done", `locked by ${LATE}`, "done"]);
});

const paused = new Map<Story, Story["node"]["state"]>();

/** Writes that the leader of `story` proposes after it was cut off, until it is deposed. */
function proposedInVain(story: Story, count: number): readonly Ticket[] {
  const { cluster, node, context } = story;
  for (const other of cluster.nodes) {
    other.misses = (message) =>
      other === node || (message.type === "raft" && message.from === context.peer?.id);
  }
  const tickets = Array.from({ length: count }, (_, i) =>
    story.ask(story.prewrite(`k${i}`, "v", LATE + BigInt(i), { useAsyncCommit: true })),
  );
  // The leader is paused, because one that runs soon ends these writes as undetermined.
  paused.set(story, node.state);
  node.state = undefined;
  cluster.run(4000);
  assert.ok(tickets.every((ticket) => story.reply(ticket) === undefined));
  return tickets;
}

/** Everybody hears everybody again. */
function heal(story: Story): void {
  const { cluster } = story;
  story.node.state ??= paused.get(story);
  for (const node of cluster.nodes) node.misses = () => false;
  cluster.run(2000);
}

test("the first entry of the next leader answers all that a deposed one proposed, and frees its keys", () => {
  const story = new Story();
  const { cluster, node } = story;
  const tickets = proposedInVain(story, 6);
  heal(story);
  for (const ticket of tickets) assert.is(said(story.reply(ticket)), "region: stale command");
  cluster.placement.leaders.set(story.context.regionId, node.state?.identity?.store ?? 0);
  cluster.run(3000);
  const { node: again, replica } = cluster.leaderAt("");
  assert.is(again, node);
  const context = contextOf(replica);
  assert.is(said(story.call(getCall(context, "k5", LATE + 100n))), "none");
  assert.is(said(story.call(prewriteCall(context, "k5", "w", LATE + 100n))), "done");
});

test("so does a snapshot, which cannot tell what became of entries that it replaces", () => {
  const story = new Story();
  const tickets = proposedInVain(story, 60);
  const { node, replica } = story.cluster.leaderAt("");
  for (let i = 0; i < 20; i++) {
    const call = prewriteCall(contextOf(replica), `l${i}`, "v".repeat(600), LATE);
    assert.is(said(story.cluster.call(node, call)), "done");
  }
  heal(story);
  const answers = tickets.map((ticket) => said(story.reply(ticket)));
  const replaced = "region: a snapshot replaced the Raft log before the write was applied";
  const first = answers.indexOf("region: stale command");
  assert.ok(first > 0, answers.join(", "));
  assert.ok(answers.every((answer, i) => answer === (i < first ? replaced : answers[first])));
});

test("a commit timestamp that is calculated is above every read that was answered", () => {
  const story = new Story();
  assert.is(said(story.call(story.get("k", LATE + 100n))), "none");
  const reply = story.call(story.prewrite("k", "v", LATE, { tryOnePc: true }));
  const { onePcCommitTs } = prewriteResponse(reply);
  assert.ok(onePcCommitTs > LATE + 100n);
  assert.is(said(story.call(story.get("k", onePcCommitTs - 1n))), "none");
  assert.is(said(story.call(story.get("k", onePcCommitTs))), "v");
});

test("while its entry is on its way, a calculated commit stops reads at or above it", () => {
  const story = new Story();
  story.cut(true);
  const ticket = story.ask(story.prewrite("k", "v", LATE, { useAsyncCommit: true }));
  const above = story.ask(story.get("k", LATE + 50n));
  const below = story.ask(story.get("k", LATE));
  assert.is(said(story.reply(ticket)), "nothing");
  assert.is(said(story.reply(above)), `locked by ${LATE}`);
  assert.is(said(story.reply(below)), "none");
  story.cut(false);
  story.cluster.run(500);
  const { minCommitTs } = prewriteResponse(story.reply(ticket));
  assert.ok(minCommitTs > LATE);
  assert.is(said(story.call(story.get("k", minCommitTs))), `locked by ${LATE}`);
});

test("a request that names a key twice is refused, however it would commit", () => {
  const story = new Story();
  const mutations = ["1", "2"].map((value) =>
    Mutation.make({ op: Op.Put, key: "k" as Key, value: bytes(value) }),
  );
  for (const more of [{}, { useAsyncCommit: true }, { tryOnePc: true }]) {
    const reply = story.call(story.prewrite("k", "", LATE, { mutations, ...more }));
    assert.is(said(reply), "invalid request: several mutations of one key");
  }
  assert.is(said(story.call(story.prewrite("k", "3", LATE))), "done");
});

test("writes that are evaluated together share entries of a limited size", () => {
  const story = new Story();
  const { batchBytes } = story.node.config.region;
  const sizes: number[] = [];
  for (const follower of story.followers) {
    follower.misses = (message) => {
      if (message.type !== "raft" || message.message.type !== "append_request") return false;
      sizes.push(...message.message.entries.map(({ data }) => data.length));
      return false;
    };
  }
  const value = "v".repeat(batchBytes / 4);
  const keys = ["a", "b", "c", "d", "e", "f", "g", "h"];
  const tickets = keys.map((key, i) => {
    const ticket = Ticket(1000 + i);
    story.node.inbox.push({ type: "request", ticket, call: story.prewrite(key, value, LATE) });
    return ticket;
  });
  story.cluster.run(500);
  for (const ticket of tickets) assert.is(said(story.reply(ticket)), "done");
  assert.ok(Math.max(...sizes) > batchBytes / 2, "small writes share an entry");
  assert.ok(Math.max(...sizes) <= batchBytes, `an entry of ${Math.max(...sizes)} bytes`);
});

test("a lock request waits for the lock it meets, and hears of its end", () => {
  const story = new Story();
  assert.is(said(story.call(story.lock("k", LATE))), "done");
  const waiting = story.ask(story.lock("k", LATE + 1n));
  story.cluster.run(300);
  assert.is(said(story.reply(waiting)), "nothing");
  const prewrite = story.prewrite("k", "v", LATE, {
    forUpdateTs: LATE,
    pessimisticActions: [1],
  });
  assert.is(said(story.call(prewrite)), "done");
  assert.is(said(story.call(story.commit("k", LATE, LATE + 10n))), "done");
  story.cluster.run(100);
  assert.is(said(story.reply(waiting)), `conflict with ${LATE}`);
  const again = story.lock("k", LATE + 1n, { forUpdateTs: LATE + 20n });
  assert.is(said(story.call(again)), "done");
});

test("a lock wait that times out returns the lock, at once if it may not wait", () => {
  const story = new Story();
  assert.is(said(story.call(story.lock("k", LATE))), "done");
  const now = story.ask(story.lock("k", LATE + 2n, { waitTimeout: -1n }));
  story.cluster.settle();
  assert.is(said(story.reply(now)), `locked by ${LATE}`);
  const waiting = story.ask(story.lock("k", LATE + 1n, { waitTimeout: 400n }));
  story.cluster.run(300);
  assert.is(said(story.reply(waiting)), "nothing");
  story.cluster.run(200);
  assert.is(said(story.reply(waiting)), `locked by ${LATE}`);
});

test("repeated wake-ups do not extend the timeout of a lock wait", () => {
  const story = new Story();
  const force = PessimisticLockWakeUpMode.WakeUpModeForceLock;
  // Older transactions have the lock, one after another.
  let holder = LATE;
  assert.is(said(story.call(story.lock("k", holder))), "done");
  const waiting = story.ask(story.lock("k", LATE + 99n, { waitTimeout: 700n, wakeUpMode: force }));
  for (let i = 0; i < 3; i++) {
    const next = story.ask(story.lock("k", holder + 1n, { wakeUpMode: force }));
    story.cluster.run(200);
    assert.is(said(story.reply(waiting)), "nothing");
    const request = PessimisticRollbackRequest.make({
      context: story.context,
      startVersion: holder,
      forUpdateTs: holder,
      keys: ["k" as Key],
    });
    story.call({ method: "KVPessimisticRollback", request });
    holder += 1n;
    story.cluster.run(20);
    assert.not.equal(said(story.reply(next)), "nothing");
  }
  story.cluster.run(100);
  assert.is(said(story.reply(waiting)), `locked by ${holder}`);
});

test("the server ends an unlimited lock wait after a second", () => {
  const story = new Story();
  story.call(story.lock("k", LATE));
  // What client-go sends for "always": the greatest int64, through the codec.
  const { request } = story.lock("k", LATE + 1n, { waitTimeout: (1n << 63n) - 1n });
  const decoded = PessimisticLockRequest.decode(
    PessimisticLockRequest.encode(request as PessimisticLockRequest),
  );
  assert.ok(decoded.ok);
  const waiting = story.ask({ method: "KvPessimisticLock", request: decoded.value });
  story.cluster.run(900);
  assert.is(said(story.reply(waiting)), "nothing");
  story.cluster.run(200);
  assert.is(said(story.reply(waiting)), `locked by ${LATE}`);
});

test("a request that would close a cycle of waits gets a deadlock error with the cycle", () => {
  const story = new Story();
  story.call(story.lock("a", LATE));
  story.call(story.lock("b", LATE + 1n));
  const waiting = story.ask(story.lock("b", LATE));
  const closing = story.ask(story.lock("a", LATE + 1n));
  story.cluster.settle();
  assert.is(said(story.reply(waiting)), "nothing");
  const circle = `${LATE}>${LATE + 1n} ${LATE + 1n}>${LATE}`;
  assert.is(said(story.reply(closing)), `deadlock ${circle}`);
});

test("a leader that does not know what its predecessor has read calculates no timestamp", () => {
  const story = new Story();
  const { placement } = story.cluster;
  const { node } = story;
  const answer = placement.answer.bind(placement);
  // Whoever leads next asks the oracle, which gives no timestamp for now.
  story.cluster.crash(node);
  let asked = 0;
  placement.answer = (call) => {
    if (call.method !== "Tso") return answer(call);
    asked += 1;
    return { method: "GetMembers", response: {} } as never;
  };
  story.cluster.run(5000);
  const next = story.cluster.leaderAt("");
  const context = contextOf(next.replica);
  const onePc = story.prewrite("k", "v", LATE, { tryOnePc: true, context });
  assert.match(said(story.cluster.call(next.node, onePc)), "region: max timestamp is not synced");
  assert.ok(asked > 0);
  const plain = story.prewrite("l", "v", LATE, { context });
  assert.is(said(story.cluster.call(next.node, plain)), "done");
  placement.answer = answer;
  story.cluster.run(500);
  assert.is(said(story.cluster.call(next.node, onePc)), "done");
});

test("a call on a key of another region is refused, and takes no latch", () => {
  const story = new Story();
  const stale = { ...story.context, regionEpoch: undefined };
  const call = story.prewrite("k", "v", LATE, { context: stale });
  assert.match(said(story.call(call)), "region: epoch not match");
  assert.is(said(story.call(story.prewrite("k", "v", LATE + 1n))), "done");
});

test.run();
