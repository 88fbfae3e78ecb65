/** Stores give clients time to learn of a safe point. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import { suite } from "../../harness.ts";
import { getCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import { testConfig } from "../../rig/store/harness.ts";

const test = suite("store: GC grace");

const [POLL_MS, GRACE_MS, STEP_MS] = [200, 300, 100];
/** A point may have to wait for an earlier one. */
const LATEST_MS = 2 * (GRACE_MS + POLL_MS) + 2 * POLL_MS;

const started = (): RunningCluster =>
  new RunningCluster(1, {
    collection: { ...testConfig(1).collection, pollMs: POLL_MS, graceMs: GRACE_MS },
  });

const refuses = (cluster: RunningCluster, version: bigint): boolean =>
  said(cluster.send(getCall(cluster.context(), "k", version))).includes("GC life time");

test("a safe point is enforced only after the grace period, however often it moves", async () => {
  const moves = fc.array(fc.boolean(), { minLength: 20, maxLength: 30 });
  const property = fc.property(moves, (steps) => {
    const cluster = started();
    const published: bigint[] = [];
    const pointOf = (agoMs: number): bigint => published.at(-agoMs / STEP_MS) ?? 0n;
    for (const hasMoved of steps) {
      const point = (published.at(-1) ?? 0n) + (hasMoved ? 10n : 0n);
      published.push(point);
      cluster.placement.safePoints = { transaction: point, gc: point };
      cluster.run(STEP_MS);
      const { safePoint, gc } = cluster.nodes[0]!.state!;
      assert.ok(safePoint! <= pointOf(GRACE_MS), `${safePoint} is enforced early`);
      assert.ok(gc.safePoint >= pointOf(LATEST_MS), `${gc.safePoint} is still in force`);
    }
  });
  await fc.assert(property, { numRuns: 10 });
});

test("a store that starts enforces PD's point at once", () => {
  const cluster = started();
  cluster.placement.safePoints = { transaction: 100n, gc: 100n };
  const node = cluster.nodes[0]!;
  cluster.crash(node);
  cluster.start(node);
  while (node.state?.safePoint === undefined) cluster.run(50);
  assert.is(node.state.safePoint, 100n);
});

test("a point that PD no longer reports is never enforced", () => {
  const cluster = started();
  cluster.placement.safePoints = { transaction: 100n, gc: 100n };
  cluster.run(POLL_MS + 50);
  cluster.placement.safePoints = { transaction: 50n, gc: 50n };
  cluster.run(LATEST_MS);
  assert.equal([refuses(cluster, 49n), refuses(cluster, 50n)], [true, false]);
});

test("by default, stores wait longer than client-go's 10 s between two polls", () => {
  assert.ok(DEFAULT_STORE.collection.graceMs! > 10_000);
});

test.run();
