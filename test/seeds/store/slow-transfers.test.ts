/** Snapshots and ingestions whose receivers have slow disks or slow links. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { type Peer, PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import { isPiece, type PieceMessage } from "../../../engine/region/transfer.ts";
import { DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import type { StoreEffect } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { bytes } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import { type Node, testConfig } from "../../rig/store/harness.ts";

const test = suite("store: slow transfers");

const TICK_MS = 50;
const GIVE_UP_MS = 6000;

interface Delayed {
  readonly dueMs: number;
  readonly node: Node;
  readonly effect: StoreEffect;
}

const pieceOf = (effect: StoreEffect): PieceMessage | undefined =>
  effect.type === "send" && isPiece(effect.message) ? effect.message : undefined;

class Stores extends RunningCluster {
  /** How long a follower takes for a write to a table or its manifest, and a link for a piece. */
  diskMs = 0;
  linkMs = 0;
  readonly leader: Node = this.leaderAt("").node;
  readonly followers: readonly Node[] = this.nodes.filter((node) => node !== this.leader);
  readonly sent: string[] = [];
  readonly statuses = new Set<string>();
  slowSnapshotMs = 0;
  reports = 0;
  delayed: Delayed[] = [];

  constructor(level: number = LATEST_LEVEL) {
    const { chunkRetryMs } = DEFAULT_STORE.region;
    const region = { ...testConfig(1).region, chunkRetryMs, snapshotGiveUpMs: GIVE_UP_MS };
    super(3, { region }, level);
    this.perform = (node, effects) => {
      for (const effect of effects) {
        this.observe(effect);
        const ms = this.delayOf(node, effect);
        if (ms === 0) super.perform(node, [effect]);
        else this.delayed.push({ dueMs: this.nowMs + ms, node, effect });
      }
    };
  }

  observe(effect: StoreEffect): void {
    const piece = pieceOf(effect);
    if (piece !== undefined) this.sent.push(`${piece.type} ${piece.sequence} to ${piece.to}`);
    if (effect.type === "send" && "status" in effect.message)
      this.statuses.add(effect.message.status);
    if (effect.type === "ask_placement" && effect.call.method === "RegionHeartbeat") {
      this.reports += 1;
      this.slowSnapshotMs = Math.max(this.slowSnapshotMs, effect.call.request.slowSnapshotMs);
    }
  }

  delayOf(node: Node, effect: StoreEffect): number {
    if (pieceOf(effect) !== undefined) return this.linkMs;
    if (node === this.leader || effect.type !== "write") return 0;
    const isLog = effect.operations.some((one) => "file" in one && one.file.startsWith("log"));
    return isLog ? 0 : this.diskMs;
  }

  until(isDone: () => boolean, withinMs: number = 120_000): void {
    for (const end = this.nowMs + withinMs; !isDone(); this.nowMs += TICK_MS) {
      assert.ok(this.nowMs < end, `it takes more than ${withinMs} ms`);
      const due = this.delayed.filter(({ dueMs }) => dueMs <= this.nowMs);
      this.delayed = this.delayed.filter((one) => !due.includes(one));
      for (const { node, effect } of due) super.perform(node, [effect]);
      const inTransit = this.delayed.flatMap(({ effect }) => pieceOf(effect) ?? []);
      this.leader.inbox.push({ type: "tick", inTransit });
      for (const node of this.followers) node.inbox.push({ type: "tick" });
      this.settle();
    }
  }

  beginUpload(): Ticket {
    const pairs = numberedKeys(100).map((key) => kv.KvPair.make({ key, value: bytes(key) }));
    const upload = { uuid: "0123456789abcdef", offset: 0, last: true };
    const request = kv.RawBatchPutRequest.make({ context: this.context(), pairs, upload });
    return this.ask(this.leader, { method: "RawBatchPut", request });
  }

  upload(ticket: Ticket = this.beginUpload(), withinMs?: number): void {
    this.until(() => this.replies.has(ticket), withinMs);
    const { regionError, error } = this.replies.get(ticket)!.response as kv.RawBatchPutResponse;
    assert.equal([regionError, error], [undefined, ""]);
  }

  /** Returns a follower that has missed an upload, and so needs a snapshot. */
  outdateFollower(): Node {
    const follower = this.followers[0]!;
    this.crash(follower);
    this.run(1500);
    this.upload();
    this.start(follower);
    this.sent.length = 0;
    return follower;
  }

  copies(): readonly string[] {
    return this.sent.filter((piece, at) => this.sent.indexOf(piece) < at);
  }
}

/** Some writes outlast the time for a repetition, and some pieces that for giving up. */
async function checkSpeeds(check: (speeds: Pick<Stores, "diskMs" | "linkMs">) => void) {
  const speeds = fc.record({ diskMs: fc.nat(GIVE_UP_MS - 1000), linkMs: fc.nat(2 * GIVE_UP_MS) });
  check({ diskMs: 3000, linkMs: 0 });
  check({ diskMs: 0, linkMs: GIVE_UP_MS + 2000 });
  await fc.assert(fc.property(speeds, check), { numRuns: 3 });
}

test("a snapshot sends each piece once, and PD hears that it goes on", () =>
  checkSpeeds((speeds) => {
    const stores = new Stores();
    stores.outdateFollower();
    stores.linkMs = speeds.linkMs + 1;
    stores.until(() => stores.sent.length > 0);
    stores.diskMs = speeds.diskMs;
    const begunMs = stores.nowMs;
    stores.until(() => stores.statuses.has("done"));
    assert.equal(stores.copies(), []);
    const reportedMs = stores.nowMs - begunMs - 2 * stores.leader.config.regionHeartbeatMs;
    if (reportedMs > GIVE_UP_MS) assert.ok(stores.slowSnapshotMs >= reportedMs);
  }));

test("a region reports at the usual interval while its learner gets a long snapshot", () => {
  const stores = new Stores();
  const { region } = stores.leaderAt("").replica;
  const peers = (): readonly Peer[] => stores.leaderAt("").replica.region.peers;
  stores.upload();
  const { storeId } = peers().find(({ id }) => id !== stores.leaderAt("").replica.peer.id)!;
  stores.placement.shunned.set(region.id, storeId);
  stores.until(() => peers().length === 2);
  stores.placement.shunned.clear();
  stores.statuses.clear();
  stores.linkMs = 4000;
  stores.until(() => stores.statuses.has("more"));
  const { nowMs, reports } = stores;
  stores.until(() => stores.statuses.has("done"));
  const intervals = (stores.nowMs - nowMs) / stores.leader.config.regionHeartbeatMs;
  assert.ok(stores.reports - reports <= intervals + 3, `${stores.reports - reports} reports`);
  stores.until(() => peers().every(({ role }) => role === PeerRole.Voter), 500);
});

test("an ingestion sends each piece once", () =>
  checkSpeeds((speeds) => {
    const stores = Object.assign(new Stores(), speeds);
    stores.upload();
    assert.equal(stores.copies(), []);
  }));

test("an ingestion that makes progress may take more than ten minutes", () => {
  const stores = new Stores();
  stores.linkMs = 310_000;
  const ticket = stores.beginUpload();
  stores.until(() => stores.statuses.has("more"), 2 * stores.linkMs);
  stores.linkMs = 0;
  stores.upload(ticket, 400_000);
});

test("a snapshot and an ingestion are given up if a write hangs", () => {
  const [first, second] = [new Stores(), new Stores()];
  first.outdateFollower();
  first.linkMs = 1;
  first.until(() => first.sent.length > 0);
  first.diskMs = second.diskMs = Infinity;
  first.until(() => first.copies().length > 0, 2 * GIVE_UP_MS);
  const ticket = second.beginUpload();
  second.until(() => second.replies.has(ticket), 2 * GIVE_UP_MS);
});

test("a follower drops partial tables that its leader no longer sends", () => {
  const stores = new Stores();
  const follower = stores.followers[0]!;
  stores.followers[1]!.misses = follower.misses = (one) => isPiece(one) && one.sequence > 1;
  const ticket = stores.beginUpload();
  stores.until(() => stores.replies.has(ticket));
  assert.is(follower.state!.imports.incoming.length, 1);
  stores.until(() => follower.state!.imports.incoming.length === 0, GIVE_UP_MS + 1000);
});

test.run();
