import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { recognizeClient, type Traits } from "../../../engine/protocol/clients.ts";
import {
  Context,
  KeyError,
  KvPair,
  RawScanRequest,
  RawScanResponse,
  SplitRegionResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { RegionEpoch } from "../../../engine/protocol/gen/metapb.ts";
import type { SplitRegionsRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { notLeader, serverIsBusy } from "../../../engine/region/errors.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { AdmittedWaiter } from "../../../engine/service/admission/entry.ts";
import { ScanGuard } from "../../../engine/service/scans/guard.ts";
import { Routes } from "../../../engine/service/scans/routes.ts";
import { STAND_IN_ID } from "../../../engine/service/safe-lookups/stand-in.ts";
import { borderAbove, TopRegion } from "../../../engine/service/scans/top-region.ts";
import type { StoreState } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { RecordingServer } from "../../rig/service/fakes.ts";
import { ManualTimers } from "../../../sim/parts/admission/timers.ts";

const test = suite("service/scans");

const PYTHON = recognizeClient({ "user-agent": "tonic/0.10.2" }).traits;
const FORK = recognizeClient({ "user-agent": "tonic/0.14.2" }).traits;
const RUST = recognizeClient({
  "user-agent": "tonic/0.10.2",
  "grpc-accept-encoding": "gzip",
}).traits;

const epoch = (version: number): RegionEpoch => RegionEpoch.make({ version });
const top = (bytes: number): Key => Key("\xff".repeat(bytes));
const pairsOf = (keys: string): KvPair[] =>
  keys.split("").map((key) => KvPair.make({ key: Key(key) }));

/** A store whose only replica is of region 1, at version 2. */
const stateOf = (startKey: Key, endKey: Key): StoreState =>
  ({
    config: { region: { raw: {} } },
    replicas: {
      byStart: tree.set(tree.empty<number>(), startKey, 1),
      byId: idMap.set(idMap.empty<object>(), 1, {
        region: { id: 1, startKey, endKey, regionEpoch: epoch(2), peers: [{ id: 1 }] },
        peer: { id: 1 },
        raft: { role: { type: "follower" } },
      }),
    },
  }) as unknown as StoreState;
const STATE = stateOf(Key(""), Key("m"));

/**
 * What the client gets for a scan from "a", if the store answers each part with `response`. "!"
 * stands for a region error.
 */
function scan(
  traits: Traits,
  version: number,
  fields: Partial<RawScanRequest>,
  response: Partial<RawScanResponse>,
  state: StoreState = STATE,
): string {
  const timers = new ManualTimers();
  const guard = new ScanGuard({
    server: new RecordingServer(),
    askPlacement: () => undefined,
    timers,
    state: () => state,
    log: () => undefined,
  });
  const queue = {
    admit: (_method: string, _request: unknown, part: AdmittedWaiter) =>
      part.answered(RawScanResponse.make(response)),
  };
  const context = Context.make({ regionId: 1, regionEpoch: epoch(version) });
  const request = RawScanRequest.make({ context, startKey: Key("a"), limit: 3, ...fields });
  let outcome = "nothing";
  const waiter: AdmittedWaiter = {
    call: {},
    ended: false,
    ticket: undefined,
    answered: (reply) => {
      const { kvs, regionError } = reply as RawScanResponse;
      outcome = kvs.map(({ key }) => key).join("") + (regionError === undefined ? "" : "!");
    },
    refused: (_, message) => (outcome = message),
  };
  guard.admit(queue, { method: "RawScan", request }, waiter, traits);
  timers.advance(2000);
  return outcome;
}

test("Python's scan fails when the store is overloaded", () => {
  assert.match(scan(PYTHON, 2, {}, { regionError: serverIsBusy("full", 0) }), /incomplete.*busy/);
});

test("on a route that the store has never seen, Python gets only a full or an empty reply", () => {
  const to = { endKey: Key("k") };
  assert.is(scan(PYTHON, 1, to, { kvs: pairsOf("abc") }), "abc");
  assert.is(scan(PYTHON, 1, to, {}), "!");
  assert.match(scan(PYTHON, 1, to, { kvs: pairsOf("ab") }), /route is outdated.*connect again/);
});

test("the stand-in's route covers all keys, so Python gets the whole range or an error", () => {
  const context = Context.make({ regionId: STAND_IN_ID });
  assert.is(scan(PYTHON, 0, { context, endKey: Key("k") }, { kvs: pairsOf("ab") }), "ab!");
  assert.match(scan(PYTHON, 0, { context }, { kvs: pairsOf("ab") }), /no replica/);
});

test("Rust's scan without an end fails if the store lacks a later region", () => {
  assert.match(scan(RUST, 2, {}, { kvs: pairsOf("ab") }), /no replica.*give the range an end/);
  assert.is(scan(RUST, 2, {}, { kvs: pairsOf("abc") }), "abc");
});

test("from the last region, a scan that either loop may have sent gets its keys and an error", () => {
  const [to, last] = [{ endKey: Key("k") }, stateOf(Key(""), Key(""))];
  for (const traits of [PYTHON, FORK]) {
    assert.is(scan(traits, 2, to, { kvs: pairsOf("ab") }, last), "ab!");
    assert.is(scan(traits, 2, to, { kvs: pairsOf("abc") }, last), "abc");
    assert.is(scan(traits, 2, to, { kvs: pairsOf("ab") }), "ab");
  }
});

test("a scan without an end goes region by region for Python, and fails for a fork of Rust", () => {
  assert.is(scan(PYTHON, 2, {}, { kvs: pairsOf("ab") }), "ab");
  assert.match(scan(FORK, 2, {}, { kvs: pairsOf("ab") }), /give the range an end/);
});

test("a program that puts its name before tonic's scans without an end as Python does", () => {
  const { traits } = recognizeClient({ "user-agent": "shop/1.0 tonic/0.14.2" });
  assert.is(scan(traits, 2, {}, { kvs: pairsOf("ab") }), "ab");
});

test("at a border, Rust's scan without an end fails only if a correct client may have its keys", () => {
  const [found, last] = [{ kvs: pairsOf("ab") }, stateOf(Key("a"), Key(""))];
  assert.match(scan(RUST, 2, {}, found, last), /might repeat keys.*give the range an end/);
  assert.is(scan(RUST, 2, {}, {}, last), "");
  assert.is(scan(RUST, 2, { limit: 10_239 }, found, last), "ab");
  assert.is(scan(RUST, 2, { startKey: Key("a0") }, found, last), "ab");
});

test("a store knows the end of a route from before the top region's split, without having seen it", () => {
  const state = stateOf(encodeMemcomparable(top(40)), Key(""));
  const endOf = (version: number, of: StoreState): Key | undefined =>
    new Routes().endOf(of, Context.make({ regionId: 1, regionEpoch: epoch(version) }));
  assert.equal([endOf(1, state), endOf(0, state), endOf(1, STATE)], ["", undefined, undefined]);
});

test("a pair with an error fails the scan", () => {
  const kvs = [KvPair.make({ error: KeyError.make({ abort: "invalid cf name" }) })];
  for (const traits of [PYTHON, RUST]) assert.is(scan(traits, 2, {}, { kvs }), "invalid cf name");
});

test("the last region's border lies above the scan's keys, and its length has a bound", () => {
  assert.is(borderAbove([Key("z"), top(32)]), top(40));
  assert.is(borderAbove([top(40)]), top(80));
  assert.is(borderAbove([top(1000)]), undefined);
});

test("a follower asks PD to split the last region, one request at a time", () => {
  const server = new RecordingServer();
  const asked: unknown[] = [];
  const region = new TopRegion({
    server,
    state: () => STATE,
    askPlacement: ({ request }) => asked.push((request as SplitRegionsRequest).splitKeys),
  });
  let repeats = 0;
  region.split(Context.make({ replicaRead: true }), top(40), () => repeats++);
  server.waiters[0]!.answered(SplitRegionResponse.make({ regionError: notLeader(1, undefined) }));
  region.split(Context.make({ replicaRead: true }), top(40), () => repeats++);
  assert.equal(asked, [[encodeMemcomparable(top(40))]]);
  assert.equal([repeats, server.requests.length], [2, 1]);
});

test.run();
