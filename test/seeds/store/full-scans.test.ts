import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import {
  KeyRange,
  KvPair,
  MvccGetByStartTsRequest,
  Mutation,
  Op,
  RawBatchPutRequest,
  RawChecksumRequest,
  type RawChecksumResponse,
  SplitRegionRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { bytes, contextOf, getCall, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { Cluster, type Node } from "../../rig/store/harness.ts";

const test = suite("store: reads of whole regions");

/** More than is looked at in one step. */
const COUNT = 20_000;
const keyAt = (i: number): Key => `key ${String(i).padStart(5, "0")}` as Key;

class Story {
  readonly cluster = new Cluster(1, { memtableBytes: 1 << 20 });
  readonly node: Node;

  constructor() {
    this.cluster.run(3000);
    this.node = this.cluster.leaderAt("").node;
  }

  get context(): ReturnType<typeof contextOf> {
    return contextOf(this.cluster.leaderAt("").replica);
  }

  fill(): void {
    const pairs = Array.from({ length: COUNT }, (_, i) =>
      KvPair.make({ key: keyAt(i), value: bytes(`value ${i}`) }),
    );
    const request = RawBatchPutRequest.make({ context: this.context, pairs });
    this.cluster.call(this.node, { method: "RawBatchPut", request });
  }

  checksum(...cuts: readonly string[]): TikvCall {
    const ranges = cuts.map((startKey, i) =>
      KeyRange.make({ startKey: startKey as Key, endKey: (cuts[i + 1] ?? "") as Key }),
    );
    const request = RawChecksumRequest.make({ context: this.context, ranges });
    return { method: "RawChecksum", request };
  }

  sum(call: TikvCall): RawChecksumResponse {
    const reply = this.cluster.call(this.node, call);
    if (reply.method !== "RawChecksum") throw new Error(reply.method);
    return reply.response;
  }

  isAnswered(ticket: Ticket): boolean {
    return this.cluster.replies.has(ticket);
  }
}

test("a checksum of many pairs takes several steps, and others are served between them", () => {
  const story = new Story();
  const { cluster, node } = story;
  story.fill();
  const whole = cluster.ask(node, story.checksum(""));
  assert.not(story.isAnswered(whole));
  assert.is(said(cluster.call(node, getCall(story.context, "a", LATE))), "none");
  assert.not(story.isAnswered(whole));
  // The harness ignores `yield` effects, so the test resumes the read as a driver would.
  for (let steps = 0; steps < 30 && !story.isAnswered(whole); steps++) {
    node.inbox.push({ type: "resume" });
    cluster.settle();
  }
  const reply = cluster.replies.get(whole);
  if (reply?.method !== "RawChecksum") throw new Error("no sum");
  assert.is(reply.response.totalKvs, COUNT);
  // As many ranges as you like come to the same, and short ones are answered at once.
  assert.equal(story.sum(story.checksum("", keyAt(3), keyAt(700))), reply.response);
  const few = cluster.ask(node, story.checksum(keyAt(COUNT - 7)));
  assert.ok(story.isAnswered(few));
  assert.is(story.sum(story.checksum()).totalKvs, 0);
});

test("a key is found by its transaction, however far back in the region", () => {
  const { cluster, node, context } = new Story();
  const mutations = Array.from({ length: COUNT }, (_, i) =>
    Mutation.make({ op: Op.Put, key: keyAt(i), value: bytes("v") }),
  );
  const more = { mutations, tryOnePc: true };
  assert.is(said(cluster.call(node, prewriteCall(context, "", "", LATE, more))), "done");
  const last = prewriteCall(context, "last", "v", LATE + 5n, { tryOnePc: true });
  assert.is(said(cluster.call(node, last)), "done");
  for (const [startTs, key] of [
    [LATE, keyAt(0)],
    [LATE + 5n, "last"],
    [LATE + 6n, ""],
  ] as const) {
    const request = MvccGetByStartTsRequest.make({ context, startTs });
    const reply = cluster.call(node, { method: "MvccGetByStartTs", request });
    if (reply.method !== "MvccGetByStartTs") throw new Error(reply.method);
    assert.is(reply.response.key, key);
    assert.is(reply.response.info?.writes.length, key === "" ? 0 : 1);
  }
});

test("a region that is split meanwhile sends the caller to those of now", () => {
  const story = new Story();
  const { cluster, node, context } = story;
  story.fill();
  const ticket = cluster.ask(node, story.checksum(""));
  const request = SplitRegionRequest.make({ context, splitKeys: [keyAt(9)], isRawKv: true });
  cluster.ask(node, { method: "SplitRegion", request });
  cluster.run(500);
  assert.is(said(cluster.replies.get(ticket)), "region: epoch not match");
});

test.run();
