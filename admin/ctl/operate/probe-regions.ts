/**
 * Asks the replicas themselves whether a region would keep its quorum, because heartbeats are up to
 * a minute old. A follower read of no keys succeeds once the replica has applied what its leader
 * had committed when the read arrived.
 */
import { callPd } from "../../../engine/client/backup/pd-calls.ts";
import type { StoreRow } from "../../../engine/placement/admin/dashboard-types.ts";
import { APIVersion, Context, RawBatchGetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import {
  type Peer,
  PeerRole,
  type Region,
  type Store,
} from "../../../engine/protocol/gen/metapb.ts";
import { GetStoreRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { createGrpcClient, type GrpcClient } from "../../../runtime/grpc/client.ts";
import { probe } from "../live/health.ts";
import type { Session } from "../live/session.ts";
import { fetchStores } from "../live/topology.ts";
import { coversAllKeys, regionShortfall } from "./quorum.ts";
import { allRegions, type KnownRegion } from "./survey.ts";

/** The calls to stores. Each of the first two resolves to a problem, or to undefined. */
export interface Probes {
  readonly store: (id: number) => Promise<string | undefined>;
  readonly replica: (region: Region, peer: Peer) => Promise<string | undefined>;
  /** The region as this replica has applied it. */
  readonly descriptor: (region: Region, peer: Peer) => Promise<Region | undefined>;
}

/** Checks the regions that `concerns`, as if the stores `absent` were stopped. */
export interface Question {
  readonly concerns: (region: Region) => boolean;
  readonly absent: readonly number[];
  /** Their peers leave the configuration, so the quorum is one of the others. */
  readonly isRemoval?: true;
}

const REGIONS_AT_ONCE = 64;
const REPLICA_WITHIN_MS = 3000;
/** A store with one of these warnings may answer reads, and yet not append to its log. */
const FAILING = new Set(["disk full", "slow", "does not answer other stores"]);

export const hasPeerOn =
  (stores: readonly number[]) =>
  ({ peers }: Region): boolean =>
    peers.some(({ storeId }) => stores.includes(storeId));

/** Ends after the first batch with a problem, so that a store that hangs costs one timeout. */
export async function quorumProblems(
  known: readonly KnownRegion[],
  { concerns, absent, isRemoval }: Question,
  probes: Probes,
): Promise<readonly string[]> {
  if (!coversAllKeys(known.map(({ region }) => region)))
    return ["the placement leader does not know the regions of all keys"];
  const check = async (region: Region): Promise<string | undefined> => {
    const peers = region.peers.filter(
      ({ storeId }) => !(concerns(region) && absent.includes(storeId)),
    );
    const asked = peers.filter(({ role }) => role !== PeerRole.Learner);
    const problems = await Promise.all(
      asked.map(async (peer) => (await probes.store(peer.storeId)) ?? probes.replica(region, peer)),
    );
    const findings = new Map(asked.map(({ storeId }, i) => [storeId, problems[i]]));
    const shortfall = regionShortfall(isRemoval ? { ...region, peers } : region, findings);
    if (shortfall !== undefined) return shortfall;
    // A read does not check `confVer`, so the voters that were counted may be outdated.
    const actual = await probes.descriptor(region, asked[problems.indexOf(undefined)]!);
    return actual !== undefined && actual.regionEpoch?.confVer === region.regionEpoch?.confVer
      ? undefined
      : `region ${region.id} is changing its replicas`;
  };
  const regions = known.filter(({ region, isReported }) => !isReported || concerns(region));
  for (let at = 0; at < regions.length; at += REGIONS_AT_ONCE) {
    const batch = regions.slice(at, at + REGIONS_AT_ONCE).map(({ region }) => check(region));
    const problems = (await Promise.all(batch)).filter((problem) => problem !== undefined);
    if (problems.length > 0) return problems;
  }
  return [];
}

export async function checkRegions(
  session: Session,
  stores: readonly Store[],
  question: Question,
): Promise<readonly string[]> {
  const { cluster, connection, backoff } = session;
  const [rows, known] = await Promise.all([fetchStores(session), allRegions(session)]);
  const clusterId = await cluster.placement.clusterId(backoff());
  const apiVersion = stores.some((store) => store.apiVersion === APIVersion.V2)
    ? APIVersion.V2
    : APIVersion.V1;
  const clients = new Map<number, GrpcClient>(
    rows.map(({ id, address }) => [id, createGrpcClient(address, connection.options.tls)]),
  );
  const ask = ({ id: regionId, regionEpoch }: Region, peer: Peer) => {
    const context = Context.make({
      clusterId,
      regionId,
      regionEpoch,
      peer,
      apiVersion,
      replicaRead: true,
    });
    const timeoutMs = Math.min(REPLICA_WITHIN_MS, connection.timeoutMs);
    const request = RawBatchGetRequest.make({ context });
    return clients
      .get(peer.storeId)!
      .unary(TIKV_SERVICE.methods.RawBatchGet, request, { timeoutMs });
  };
  const states = new Map<number, Promise<string | undefined>>();
  const probes: Probes = {
    store(id) {
      if (!states.has(id))
        states.set(
          id,
          storeProblem(
            session,
            rows.find((row) => row.id === id),
          ),
        );
      return states.get(id)!;
    },
    async replica(region, peer) {
      const result = await ask(region, peer);
      if (!result.ok) return `has not caught up or has no leader (${result.message})`;
      const { regionError, pairs } = result.response;
      if (regionError === undefined && pairs.length === 0) return undefined;
      return `cannot serve it (${regionError?.message ?? pairs[0]?.error?.abort})`;
    },
    async descriptor(region, peer) {
      // A store answers a wrong epoch with its own descriptor.
      const regionEpoch = { confVer: 0, version: Number.MAX_SAFE_INTEGER };
      const result = await ask({ ...region, regionEpoch }, peer);
      return result.ok ? result.response.regionError?.epochNotMatch?.currentRegions[0] : undefined;
    },
  };
  try {
    return await quorumProblems(known, question, probes);
  } finally {
    for (const client of clients.values()) client.close();
  }
}

async function storeProblem(
  { cluster, connection, backoff }: Session,
  row: StoreRow | undefined,
): Promise<string | undefined> {
  if (row === undefined) return "was removed";
  if ((await probe(row, connection)) !== undefined) return `at ${row.address} does not serve`;
  const warning = row.warnings.find((one) => FAILING.has(one));
  if (warning !== undefined) return `is failing (${warning})`;
  const { stats } = await callPd(cluster, backoff(), "GetStore", (header) =>
    GetStoreRequest.make({ header, storeId: row.id }),
  );
  return stats?.isStopping === true ? "is stopping" : undefined;
}
