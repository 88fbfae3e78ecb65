import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { plusIndex } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import {
  type AppliedWrites,
  fateOf,
  MAX_SLOTS,
  mergedWrites,
  PERIOD_SECONDS,
  readAppliedWrites,
  withAttempt,
  withWritesField,
} from "../../../engine/region/applied-writes.ts";
import { mergingFrom } from "../../../engine/region/merge-state.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { applyStateOf } from "../../../engine/region/restore-snapshot.ts";
import { noReplicas, Registry } from "../../../engine/region/registry.ts";
import { takeApplyStates } from "../../../engine/store/disk/apply-states.ts";
import type { DiskTurn } from "../../../engine/store/disk/turn.ts";
import { suite } from "../../harness.ts";
import { Cluster } from "../../rig/store/harness.ts";

const test = suite("region: applied writes");

test("a merged and reloaded record never gives a wrong answer, whatever the clocks say", async () => {
  const seconds = fc.integer({ min: 1, max: 4 * PERIOD_SECONDS });
  const write = fc.record({
    sent: seconds,
    now: seconds,
    region: fc.constantFrom(0, 1, undefined),
  });
  const property = fc.property(fc.array(write), (writes) => {
    const records: (AppliedWrites | undefined)[] = [];
    for (const [slot, { sent, now, region }] of writes.entries()) {
      if (region !== undefined)
        records[region] = withAttempt(records[region], { slot, timeUs: sent * 1e6 }, now);
    }
    const record = readAppliedWrites(withWritesField([], mergedWrites(records[0], records[1]))[1]);
    for (const [slot, { sent, region }] of writes.entries()) {
      const fate = fateOf(record, [{ slot, timeUs: sent * 1e6 }]);
      const isOld = writes.some(({ now }) => now - sent >= PERIOD_SECONDS);
      if (!isOld || fate !== "forgotten")
        assert.is(fate, region === undefined ? "not_applied" : "applied");
    }
  });
  await fc.assert(property, { numRuns: 300 });
});

test("a full record forgets its oldest writes, and a later write removes the rest", () => {
  let record: AppliedWrites | undefined;
  for (let slot = 1; slot <= MAX_SLOTS + 1; slot++)
    record = withAttempt(record, { slot, timeUs: slot }, 0);
  assert.ok(record!.slots.size <= MAX_SLOTS);
  assert.is(fateOf(record, [{ slot: 1, timeUs: 1 }]), "forgotten");
  assert.is(fateOf(record, [{ slot: 2000, timeUs: 2000 }]), "applied");
  assert.is(fateOf(record, [{ slot: 2000, timeUs: 2001 }]), "not_applied");
  const later = 2 * PERIOD_SECONDS;
  assert.is(withAttempt(record, { slot: 1, timeUs: later * 1e6 }, later).slots.size, 1);
});

test("a flush encodes a record again only if its replica has changed", () => {
  const [cluster, wire] = [new Cluster(1), createWire()];
  cluster.run(3000);
  const appliedWrites = withAttempt(undefined, { slot: 1, timeUs: 1 }, 0);
  const idle: Replica = { ...cluster.leaderAt("a").replica, appliedWrites };
  const { region, applied } = idle;
  const variants: Replica[] = [
    idle,
    { ...idle, appliedWrites: undefined },
    { ...idle, applied: plusIndex(applied, 1) },
    { ...idle, region: { ...region, collectedTs: 9n } },
    { ...idle, merge: mergingFrom({ phase: "prepared", other: region }, applied, 0) },
  ];
  for (const before of variants) {
    for (const now of variants) {
      const replicas = new Registry(noReplicas());
      const { storage } = cluster.nodes[0]!.state!;
      const turn = { wire, storage, replicas } as unknown as DiskTurn;
      replicas.put(before);
      takeApplyStates(turn);
      replicas.put({ ...now });
      const expected = now === before ? [] : [applyStateOf({ wire }, now)];
      assert.equal(takeApplyStates(turn).applyStates, expected);
    }
  }
});

test.run();
