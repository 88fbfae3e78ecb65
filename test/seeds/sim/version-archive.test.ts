/** Shows the checks of the version archive right and wrong outputs for one small history. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { RegionEpoch } from "../../../engine/protocol/gen/metapb.ts";
import type { SafeTimestamp } from "../../../engine/region/types.ts";
import { calm } from "../../../scenarios/calm.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { recordCopy } from "../../../sim/checkers/backups.ts";
import { Delivery } from "../../../sim/checkers/feed.ts";
import { checkRead } from "../../../sim/checkers/reads.ts";
import { noteSafePoint } from "../../../sim/checkers/safe-points.ts";
import { checkSafeTs } from "../../../sim/checkers/safe-timestamps.ts";
import {
  type ArchivedVersion,
  archiveOf,
  COMMIT_ARCHIVED,
  missingChange,
  NEVER,
} from "../../../sim/checkers/version-archive.ts";
import { skipsOf } from "../../../sim/checkers/verdict.ts";
import { unavailableOf } from "../../../sim/cluster/unavailable.ts";
import { skipsText } from "../../../sim/frontends/batch/coverage.ts";
import { emit } from "../../../sim/kernel/run-state.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { suite } from "../../harness.ts";
import { violation } from "../../rig/sim/running.ts";

const test = suite("sim/checkers: version archive");

const bytes = (text: string | undefined): Uint8Array | undefined =>
  text === undefined ? undefined : keyToBytes(Key(text));

function commit(
  world: World,
  name: string,
  commitTs: bigint,
  text?: string,
  more: Partial<ArchivedVersion> = {},
): void {
  const [key, type] = [Key(name), text === undefined ? "delete" : "put"] as const;
  const times = { startTs: commitTs - 1n, commitTs, addedAt: commitTs, removedAt: NEVER };
  const version = {
    key,
    encoded: encodeKey(key),
    type,
    value: bytes(text),
    expiresAtMs: 0,
    ...times,
    ...more,
  };
  archiveOf(world).add(version);
  if (version.startTs < commitTs) emit(world, COMMIT_ARCHIVED, version, "store 1", 2);
}

/** The violation, if any. Entries 6 to 9 of region 2 commit a at 10 and 20, and b at 15 and 30. */
function judged(act: (world: World) => void): string {
  const { world } = build(calm, "1", drain, DEFAULT_OPTIONS);
  const commitsBefore = new Map([6, 7, 8, 9].map((index) => [index, index - 6]));
  const ranges = new Map([[1, EVERYWHERE]]);
  archiveOf(world).regions.set(2, { applied: 9, version: 1, ranges, commitsBefore });
  commit(world, "a", 10n, "1");
  commit(world, "b", 15n, "2");
  commit(world, "a", 20n, "3");
  commit(world, "b", 30n);
  act(world);
  return violation(world);
}

const entriesOf = (text: string): [Key, Uint8Array][] =>
  [...text.matchAll(/(\w)=(\w)/g)].map(([, key, value]) => [Key(key!), bytes(value)!]);

/** At the oracle's time 100, a store answers with `pairs`, as in "a=1 b=2". */
function scan(
  world: World,
  version: bigint,
  pairs: string,
  fields: Partial<kv.ScanRequest> = {},
): void {
  const context = kv.Context.make({ regionId: 2, regionEpoch: RegionEpoch.make({ version: 1 }) });
  const request = kv.ScanRequest.make({ context, version, limit: 10, ...fields });
  const response = kv.ScanResponse.make({
    pairs: entriesOf(pairs).map(([key, value]) => kv.KvPair.make({ key, value })),
  });
  const method = "KvScan";
  checkRead(world, { store: "store 1", issuedTs: 100n }, { method, request }, { method, response });
}

test("a scan has the newest version of each key, in order, up to its limit", () => {
  const result = (ts: bigint, pairs: string, limit = 10): string =>
    judged((world) => scan(world, ts, pairs, { limit }));
  for (const right of [result(19n, "a=1 b=2"), result(30n, "a=3"), result(20n, "a=3", 1)])
    assert.is(right, "none");
  assert.match(result(20n, "a=1 b=2"), 'with "1" for key "a"');
  assert.match(result(20n, "a=3"), 'with nothing for key "b"');
  assert.match(result(20n, "b=2", 1), 'with nothing for key "a"');
  assert.match(result(30n, "a=3 b=2"), 'with "2" for key "b"');
  assert.match(result(30n, "a=3 c=4"), 'with "4" for key "c"');
  assert.match(result(20n, "b=2 a=3"), "out of its order");
});

test("nothing commits at or below a read, unless PD had not issued its timestamp", () => {
  const result = (readTs: bigint, commitTs: bigint): string =>
    judged((world) => {
      scan(world, readTs, "a=3");
      commit(world, "c", commitTs, "4");
    });
  assert.match(result(40n, 40n), "has answered a KvScan at 40 without it");
  assert.is(result(40n, 41n), "none");
  assert.is(result(101n, 40n), "none");
});

test("an import or a range deletion must show only in reads that arrive after it", () => {
  const result = (pairs: string, addedAt: bigint, removedAt = NEVER): string =>
    judged((world) => {
      commit(world, "c", 5n, "4", { startTs: 5n, addedAt, removedAt });
      scan(world, 40n, pairs);
    });
  for (const pairs of ["a=3", "a=3 c=4"])
    assert.equal([result(pairs, 100n), result(pairs, 50n, 100n)], ["none", "none"]);
  assert.match(result("a=3", 99n), 'with nothing for key "c"');
  assert.match(result("a=3 c=4", 50n, 99n), 'with "4" for key "c"');
});

test("a read of an unknown range is counted as not judged", () => {
  const result = judged((world) => {
    archiveOf(world).unknown.push(EVERYWHERE);
    for (const pairs of ["a=9", ""]) scan(world, 20n, pairs);
    assert.match(skipsText(skipsOf(world)), /^read results: the archive is incomplete +5$/m);
  });
  assert.is(result, "none");
});

test("a key of an unknown range does not excuse the keys after it", () => {
  const copy = { check: "backups", client: "client1", what: "it", range: EVERYWHERE } as const;
  const comparisons = [
    (world: World) => scan(world, 20n, ""),
    (world: World) => recordCopy(world, { ...copy, timestamp: 20n, until: 20n, values: new Map() }),
    (world: World) => {
      const feed = new Delivery(world, "client1", "the feed", EVERYWHERE, 0n);
      feed.report(feed.advance(20n));
    },
  ];
  for (const compare of comparisons) {
    const result = judged((world) => {
      archiveOf(world).unknown.push({ ...EVERYWHERE, end: encodeKey(Key("b")) });
      compare(world);
    });
    assert.match(result, '"b"');
  }
});

test("a lost region excuses only its own keys in a copy", () => {
  const copy = { check: "backups", client: "client1", what: "it", range: EVERYWHERE } as const;
  const result = (pairs: string): string =>
    judged((world) => {
      unavailableOf(world).lost = [{ ...EVERYWHERE, end: encodeKey(Key("b")) }];
      recordCopy(world, { ...copy, timestamp: 20n, until: 20n, values: new Map(entriesOf(pairs)) });
    });
  assert.is(result("b=2"), "none");
  assert.match(result("b=9"), '"b"');
});

test("no later entry commits at or below a safe timestamp", () => {
  const result = (index: number, ts: bigint, commitTs: bigint): string =>
    judged((world) => {
      checkSafeTs(world, "store 2", { region: 2, version: 1, index, ts } as SafeTimestamp);
      commit(world, "c", commitTs, "4");
    });
  assert.is(result(7, 19n, 40n), "none");
  assert.match(result(7, 20n, 40n), 'but later transaction 19 commits "a" at 20');
  assert.match(result(9, 40n, 40n), "store 2 had 40 as its safe ts");
});

test("nothing commits at or below the GC safe point", () => {
  const result = (commitTs: bigint, value?: string): string =>
    judged((world) => {
      for (const safePoint of [100n, 50n]) noteSafePoint(world, safePoint);
      commit(world, "c", commitTs, value);
    });
  for (const value of ["4", undefined])
    assert.match(result(100n, value), 'commits "c" at 100, when the safe point is 100 already');
  assert.is(result(101n), "none");
});

test("a feed has each commit up to its resolved timestamp, with its old value", () => {
  const result = (...changes: [bigint, string, string, string?][]): string =>
    judged((world) => {
      const feed = new Delivery(world, "client1", "the feed", EVERYWHERE, 10n);
      for (const [ts, key, value, old] of changes)
        feed.report(feed.deliver(ts, { key: Key(key), value: bytes(value), previous: bytes(old) }));
      feed.report(feed.advance(29n));
    });
  assert.is(result([15n, "b", "2"], [20n, "a", "3", "1"]), "none");
  assert.match(result([20n, "a", "3", "1"]), 'resolved 29 without the commit of "b" at 15');
  assert.match(result([15n, "b", "9"]), "the wrong value");
  assert.match(result([20n, "a", "3"]), "the wrong old value");
  assert.match(result([16n, "b", "2"]), "which did not happen");
});

test("a backup has all keys as they were at its timestamp", () => {
  const result = (timestamp: bigint, pairs: string): string =>
    judged((world) => {
      const copy = { client: "client1", what: "the backup", range: EVERYWHERE, until: timestamp };
      recordCopy(world, {
        check: "backups",
        ...copy,
        timestamp,
        values: new Map(entriesOf(pairs)),
      });
    });
  assert.is(result(15n, "a=1 b=2"), "none");
  assert.match(result(15n, "a=3 b=2"), 'has "3" for key "a"');
  assert.match(result(15n, "a=1"), 'has nothing for key "b"');
  assert.match(result(30n, "a=3 b=2"), 'has "2" for key "b"');
});

test("GC may remove only versions that no read at the safe point returns", () => {
  judged((world) => {
    const missing = (key: string, safePoint: bigint, ...stored: bigint[]): bigint | undefined =>
      missingChange(
        archiveOf(world).versionsOf(key),
        (ts) => (stored.includes(ts) ? { gcFence: undefined } : undefined),
        safePoint,
      )?.commitTs;
    assert.is(missing("a", 0n, 20n), 10n);
    assert.is(missing("a", 19n, 20n), 10n);
    assert.is(missing("a", 20n, 20n), undefined);
    assert.is(missing("a", 20n), 20n);
    assert.is(missing("b", 30n), undefined);
    assert.is(missing("b", 30n, 15n), 30n, "a delete must stay while it hides a put");
  });
});

test("a put that is written again after GC needs no delete if its GC fence hides it", () => {
  judged((world) => {
    const missing = (
      key: string,
      putTs: bigint,
      fence: bigint,
      safePoint: bigint,
    ): bigint | undefined =>
      missingChange(
        archiveOf(world).versionsOf(key),
        (ts) => (ts === putTs ? { gcFence: Timestamp(fence) } : undefined),
        safePoint,
      )?.commitTs;
    assert.is(missing("b", 15n, 30n, 30n), undefined);
    assert.is(missing("b", 15n, 0n, 30n), 30n, "a fence of 0 hides nothing");
    assert.is(missing("b", 15n, 31n, 30n), 30n, "a read at the safe point ignores a later fence");
    assert.is(missing("b", 15n, 30n, 29n), 30n, "the delete is above the safe point");
    assert.is(missing("a", 10n, 20n, 20n), 20n, "a fence does not replace a live put");
  });
});

test.run();
