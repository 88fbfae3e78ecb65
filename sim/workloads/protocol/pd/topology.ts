/**
 * Splits and scatters regions through PD, and compares all its lookups with one list of regions.
 */
import { EMPTY_KEY, inRange, Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import { composeTimestamp } from "../../../../engine/base/timestamp.ts";
import type { Region } from "../../../../engine/protocol/gen/metapb.ts";
import { RequestHeader, ServiceMode } from "../../../../engine/protocol/gen/pdpb.ts";
import { FAILED_PRECONDITION } from "../../../../engine/protocol/status.ts";
import { ANY, type Expected, matches } from "../../../checkers/protocol/match.ts";
import { BAD_ARGUMENT, PD_OK, pdError } from "../../../checkers/protocol/pd/gc-model.ts";
import { below, sample } from "../../../base/random.ts";
import type { PdMethod, PdRound } from "../pd-round.ts";
import type { Round } from "../round.ts";

const BORDERS: readonly Key[] = ["b", "d", "f", "h"].map((key) => encodeMemcomparable(Key(key)));
const PROBES: readonly Key[] = [EMPTY_KEY, ...BORDERS.flatMap((key) => [key, keyAfter(key)])];

export async function regionLookupRound(round: PdRound): Promise<void> {
  await round.quiesce();
  const splitKeys = round.someOf(BORDERS, 2);
  const method = round.oneOf(["SplitRegions", "SplitAndScatterRegions"]);
  const { regionsId } = await round.ask(method, { splitKeys, group: "table", retryLimit: 3 });
  const regions = await allRegions(round);
  const starts = regions.filter(({ id }) => regionsId.includes(id)).map(({ startKey }) => startKey);
  const results: [unknown, unknown, unknown][] = [];
  // A new PD leader may not have heard of the split yet.
  if (splitKeys.every((key) => regions.some(({ startKey }) => startKey === key)))
    results.push([method, starts, splitKeys]);
  const term = pdTerm(round);
  for (let i = 0; i < 4; i++) results.push(...(await lookUp(round, regions)));
  const isStable =
    matches(regions.map(idOf), (await allRegions(round)).map(idOf)) && term === pdTerm(round);
  for (const result of isStable ? results : []) round.expect(...result);
  await reportAsStore(round, regions);
  const regionId = round.oneOf(regions).id;
  const scatter = {
    ...(round.oneIn(2) ? { regionId } : { regionsId: [regionId] }),
    group: "table",
    skipStoreLimit: true,
  };
  const { finishedPercentage, header } = await round.ask("ScatterRegion", scatter);
  round.expect(scatter, header?.error !== undefined || [0, 100].includes(finishedPercentage), true);
  await round.expectAnswer("ScatterRegion", { regionId: 1e9 }, pdError(/not found/));
  await round.expectAnswer("GetOperator", { regionId: 1e9 }, pdError(/no operator/));
}

/** The highest term, and that of the newest leader, which is lower while a member campaigns. */
export function pdTerm({ world }: Round): string {
  const rafts = world.members.flatMap(({ state }) => state?.raft ?? []);
  const leaders = rafts.filter(({ role }) => role === "leader");
  return [rafts, leaders].map((some) => Math.max(0, ...some.map(({ term }) => term))).join("/");
}

const idOf = (region: Region | undefined): number => region?.id ?? 0;

async function allRegions(round: PdRound): Promise<readonly Region[]> {
  let regions: readonly Region[] = [];
  await round.until("regions that cover all keys", 10_000, async () => {
    regions = (await round.ask("ScanRegions")).regionMetas;
    return regions.every(({ startKey }, i) => startKey === regions.at(i - 1)!.endKey);
  });
  return regions;
}

async function lookUp(
  round: PdRound,
  regions: readonly Region[],
): Promise<[unknown, unknown, unknown][]> {
  const regionKey = round.oneOf(PROBES);
  const at = regions.findLastIndex(({ startKey }) => startKey <= regionKey);
  const [regionId, previousId] = [idOf(regions[at]), idOf(regions[at - 1])];
  const [a, b, c, d] = sample(round.random, PROBES, 4) as [Key, Key, Key, Key];
  const ranges = [
    { startKey: a, endKey: b },
    { startKey: round.oneOf([b, c]), endKey: round.oneOf([d, EMPTY_KEY]) },
  ];
  const limit = below(round.random, 4);
  const overlapping = (asked: typeof ranges): number[] =>
    regions
      .filter((region) =>
        asked.some(
          ({ startKey, endKey }) =>
            inRange(startKey, region.startKey, region.endKey) ||
            inRange(region.startKey, startKey, endKey),
        ),
      )
      .slice(0, limit || undefined)
      .map(idOf);
  const query = await round.ask("QueryRegion", {
    keys: [regionKey],
    prevKeys: [regionKey],
    ids: [regionId, 1e9],
  });
  const scan = await round.ask("ScanRegions", { ...ranges[1], limit });
  const batch = await round.ask("BatchScanRegions", {
    ranges,
    limit,
    containAllKeyRange: round.oneIn(2),
  });
  const holder = await round.ask("GetRegion", { regionKey });
  const previous = await round.ask("GetPrevRegion", { regionKey });
  const byId = await round.ask("GetRegionByID", { regionId });
  return [
    [{ GetRegion: regionKey }, idOf(holder.region), regionId],
    [{ GetPrevRegion: regionKey }, idOf(previous.region), previousId],
    [{ GetRegionByID: regionId }, byId.region?.startKey, regions[at]!.startKey],
    [
      { QueryRegion: regionKey },
      [query.keyIdMap, query.prevKeyIdMap, query.regionsById.size],
      [[regionId], [previousId], at > 0 ? 2 : 1],
    ],
    [{ ScanRegions: ranges[1], limit }, scan.regionMetas.map(idOf), overlapping(ranges.slice(1))],
    [
      { BatchScanRegions: ranges, limit },
      batch.regions.map(({ region }) => idOf(region)),
      overlapping(ranges),
    ],
    [
      "a scan of unordered ranges",
      await round.ask("BatchScanRegions", { ranges: ranges.toReversed() }),
      BAD_ARGUMENT,
    ],
  ];
}

/** The calls of TiKV's stores that Rutile's do not make. A late report must not undo a split. */
async function reportAsStore(round: PdRound, regions: readonly Region[]): Promise<void> {
  const region = regions.at(-1)!;
  const { id: before } = await round.ask("AllocID", { count: 3 });
  const { header, newRegionId, newPeerIds } = await round.ask("AskSplit", { region });
  const { id: after } = await round.ask("AllocID");
  const fresh = new Set([newRegionId, ...newPeerIds].filter((id) => id > before && id < after));
  if (header?.error === undefined)
    round.expect("the new ids of AskSplit", fresh.size, 1 + region.peers.length);
  const stale = { ...region, startKey: EMPTY_KEY, regionEpoch: { version: 0, confVer: 0 } };
  await round.expectAnswer("AskSplit", { region: stale }, pdError(/epoch is newer/));
  await round.expectAnswer("ReportSplit", { left: stale, right: stale }, PD_OK);
  await round.expectAnswer("ReportBatchSplit", { regions: [stale] }, PD_OK);
  await round.expectAnswer("ReportBuckets", { regionEpoch: region.regionEpoch }, PD_OK);
  const { region: known } = await round.ask("GetRegionByID", { regionId: region.id });
  round.expect(
    "a region's version after a stale report",
    known?.regionEpoch?.version,
    (version: number) => version !== 0,
  );
}

/** What clients ask when they connect. */
export async function clusterInfoRound(round: PdRound): Promise<void> {
  const { world } = round;
  const { placement } = round.connection.cluster;
  const expectFact = (method: PdMethod, fact: Expected): Promise<void> =>
    round.expectAnswer(method, {}, { ...PD_OK, ...fact });
  await expectFact("GetClusterInfo", { serviceModes: [ServiceMode.PD_SVC_MODE] });
  await expectFact("IsBootstrapped", { bootstrapped: true, featureLevel: ANY });
  await expectFact("IsSnapshotRecovering", {});
  const cluster = {
    id: await placement.clusterId(round.backoff()),
    maxPeerCount: world.knobs.replicas,
  };
  await expectFact("GetClusterConfig", { cluster });
  await round.expectAnswer("PutClusterConfig", { cluster }, PD_OK);
  await round.expectAnswer(
    "GetStore",
    { header: RequestHeader.make({ clusterId: 1n }) },
    { code: FAILED_PRECONDITION, message: /mismatch/ },
  );
  const joined = world.stores
    .filter(({ state }) => state?.pd.registration.type === "joined")
    .map(({ id, config }) => ({ id, config }));
  const { stores } = await round.ask("GetAllStores", { excludeTombstoneStores: round.oneIn(2) });
  for (const { id, config } of joined)
    round.expect("GetAllStores", stores.find((store) => store.id === id)?.address, config.address);
  const { members } = await round.ask("MemberList", { linearizable: true });
  round.expect(
    "MemberList",
    members.map(({ id }) => id),
    world.members.map(({ id }) => id),
  );
  const status = await round.ask("Status");
  round.expect(
    status,
    status.raftAppliedIndex > 0 && status.raftAppliedIndex <= status.raftIndex,
    true,
  );
  const before = await placement.timestamp(round.backoff());
  const { timestamp } = await round.ask("GetMinTS");
  const after = await placement.timestamp(round.backoff());
  round.expect(
    "GetMinTS",
    composeTimestamp(timestamp!.physical, timestamp!.logical),
    (ts: bigint) => ts > before && ts < after,
  );
}
