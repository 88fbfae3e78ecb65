/** A round for all subscriptions of a watch: which regions it visits, and which it excludes. */
import * as assert from "uvu/assert";
import * as idMap from "../../../engine/base/id-map.ts";
import type { Event } from "../../../engine/protocol/gen/cdcpb.ts";
import type { StoreState } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { prewriteCall } from "../../rig/store/calls.ts";
import { numberedKeys } from "../../rig/store/clients.ts";
import { linesOf, Store } from "../../rig/store/feed-kit.ts";

const test = suite("store: a watch of many regions");

const KEYS = numberedKeys(19);
const REGIONS = KEYS.length + 1;
const WATCH = { requestId: 1n, complete: true, allowsIdle: true, sendsResolve: true };

/** All subscriptions are idle, and a first round has confirmed their regions. */
class Watched extends Store {
  constructor() {
    super({ hibernation: { idleMs: 2000, checkMs: 60_000 }, regionHeartbeatMs: 3000 }, 3);
    this.run(12_000);
    this.split(KEYS);
    for (const key of ["a", ...KEYS]) this.request(WATCH, `${key}x`);
    for (let i = 0; i < 3; i++) this.read();
    // No periodic round follows.
    const { config } = this.state;
    const feed = { ...config.feed, resolveMs: Infinity };
    this.nodes[0]!.state = { ...this.state, config: { ...config, feed } };
    this.read();
    assert.equal(this.resolve(), []);
  }

  get state(): StoreState {
    return this.nodes[0]!.state!;
  }

  /** Returns the regions whose subscriptions have ceased to be idle before the shared event. */
  resolve(): number[] {
    const ts = this.timestamp();
    this.request({ ...WATCH, request: { case: "resolve", value: { regions: [], ts, all: true } } });
    const events: Event[] = [];
    this.read(events);
    const at = events.findIndex(({ sharedResolvedTs }) => sharedResolvedTs === ts);
    assert.ok(at >= 0);
    return events
      .slice(0, at)
      .filter((one) => linesOf(one)[0] === "no rows")
      .map((one) => one.regionId);
  }
}

test("a round visits only the written region, also while a follower's store is down", () => {
  for (const isDown of [false, true]) {
    const store = new Watched();
    if (isDown) store.crash(store.nodes[2]!);
    store.run(3000);
    assert.equal(store.resolve(), []);
    const before = new Set(idMap.values(store.state.feeds.regions));
    const commitTs = store.write(["a"], "v");
    assert.is(store.state.replicas.worklists.unconfirmed?.size, 1);
    assert.equal(store.resolve(), [store.context("a").regionId]);
    assert.ok(store.resolvedTs > commitTs);
    assert.is(idMap.values(store.state.feeds.regions).filter((one) => !before.has(one)).length, 1);
  }
});

test("a region with a write in flight does not share the resolved ts", () => {
  const store = new Watched();
  const [node, context] = [store.nodes[0]!, store.context("z")];
  node.stalled = true;
  store.ask(node, prewriteCall(context, "z", "v", store.timestamp()));
  const before = store.resolvedTs;
  assert.equal(store.resolve(), [context.regionId]);
  assert.is(store.resolvedTs, before);
});

test("unchanged regions whose leases have expired do not share the resolved ts", () => {
  const store = new Watched();
  for (const node of store.nodes) node.misses = () => true;
  store.run(store.state.config.region.raft.leaseMs);
  const before = store.resolvedTs;
  assert.is(store.resolve().length, REGIONS);
  assert.is(store.resolvedTs, before);
});

test.run();
