/**
 * Registers a store with PD: gets the cluster id and a store id, bootstraps the cluster if needed,
 * and calls `PutStore`. Each stage makes one call or waits for one write; a failed call is repeated
 * at a later tick. The first region is durable before PD learns of it, and its Raft group starts
 * only after PD's response. After a crash in between, the unstarted group marks it as unconfirmed.
 */
import { assert, unreachable } from "../../base/assert.ts";
import type { RegionId, StoreId, Ticket } from "../../base/ids.ts";
import {
  Peer,
  PeerRole,
  Region,
  RegionEpoch,
  Store,
  StoreLabel,
} from "../../protocol/gen/metapb.ts";
import {
  AllocIDRequest,
  BootstrapRequest,
  ErrorType,
  GetMembersRequest,
  GetRegionRequest,
  IsBootstrappedRequest,
  PutStoreRequest,
  type ResponseHeader,
} from "../../protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../protocol/services.ts";
import { term } from "../../raft/query.ts";
import { start } from "../../raft/start.ts";
import { configurationOf, idOf, peerIdOf } from "../../region/descriptor.ts";
import { destroy } from "../../region/destroy.ts";
import { drive } from "../../region/drive.ts";
import { raftConfig } from "../../region/raft-config.ts";
import { stageRecord } from "../../region/records.ts";
import { newReplica, type Replica } from "../../region/replica.ts";
import { encodeHead } from "../../region/snapshot/head.ts";
import { INITIAL_INDEX, INITIAL_TERM } from "../../region/split.ts";
import { header } from "./header.ts";
import type { Registration } from "./state.ts";
import type { PlacementAnswer } from "../types.ts";
import { logRecords, stepDisk } from "../disk/io.ts";
import { callPdOnce } from "./calls.ts";
import { takeTicket, type Uses } from "../context.ts";
import { buildTag, LATEST_LEVEL, OLDEST_LEVEL, tooOld, UPGRADE_WAYS } from "../../base/features.ts";
import { V1_WITH_TTL, V1_WITHOUT_TTL } from "../../base/keyspace.ts";
import { APIVersion } from "../../protocol/gen/kvrpcpb.ts";
import { inconsistency, withoutProblems } from "../../base/problems.ts";
import { noteProblem } from "../../region/turn.ts";
import { evidenceOf, onMarkDurable } from "./directory-marks.ts";
import type { PdTurn } from "./turn.ts";

/**
 * Makes the current stage's call unless it is in flight. Runs at every tick until registration
 * ends.
 */
export function continueRegistration(turn: PdTurn): void {
  const call = callOf(turn, turn.pd.registration);
  if (call !== undefined) callPdOnce(turn, { type: "registration" }, call);
}

function callOf(turn: PdTurn, stage: Registration): PdCall | undefined {
  switch (stage.type) {
    case "find_cluster":
      return { method: "GetMembers", request: GetMembersRequest.make({ header: header(turn) }) };
    case "other_cluster":
    case "check_level":
      return {
        method: "IsBootstrapped",
        request: IsBootstrappedRequest.make({
          header: { ...header(turn), clusterId: stage.cluster },
        }),
      };
    case "get_store_id":
      return {
        method: "AllocID",
        request: AllocIDRequest.make({ header: header(turn), count: 1 }),
      };
    case "get_first_ids":
      return {
        method: "AllocID",
        request: AllocIDRequest.make({ header: header(turn), count: 2 }),
      };
    case "check_bootstrap":
      return {
        method: "IsBootstrapped",
        request: IsBootstrappedRequest.make({ header: header(turn) }),
      };
    case "bootstrap":
      return {
        method: "Bootstrap",
        request: BootstrapRequest.make({
          header: header(turn),
          store: describeStore(turn),
          region: stage.region,
        }),
      };
    case "compare":
      return { method: "GetRegion", request: GetRegionRequest.make({ header: header(turn) }) };
    case "put_store":
      return {
        method: "PutStore",
        request: PutStoreRequest.make({
          header: header(turn),
          store: describeStore(turn),
          evidence: evidenceOf(turn),
        }),
      };
    case "identify":
    case "prepare":
    case "joined":
      return undefined;
    default:
      return unreachable(stage);
  }
}

export function describeStore({
  storeConfig: config,
  pd,
  store,
}: Pick<Uses<PdTurn>, "storeConfig" | "pd" | "store">): Store {
  const { apiV2, ttlEnabled } = config.region.raw;
  return Store.make({
    id: store,
    address: config.address,
    statusAddress: config.statusAddress,
    version: config.version,
    gitHash: buildTag(config.maxLevel ?? LATEST_LEVEL),
    labels: config.labels.map((label) => StoreLabel.make(label)),
    startTimestamp: pd.startedSeconds,
    directoryMark: pd.marks.durable,
    apiVersion: apiV2 === true ? APIVersion.V2 : ttlEnabled ? V1_WITH_TTL : V1_WITHOUT_TTL,
  });
}

export function onRegistrationAnswer(turn: PdTurn, answer: PlacementAnswer): void {
  const stage = turn.pd.registration;
  if (!answer.ok) {
    noteUnregistered(turn, "no PD leader answers; check --pd and the members");
    // PD may have taken this store's cluster id.
    if (stage.type === "other_cluster") turn.pd.registration = { type: "find_cluster" };
    return;
  }
  const next = afterAnswer(turn, stage, answer.reply);
  if (next === undefined) {
    const { response } = answer.reply;
    const error = "header" in response ? response.header?.error : undefined;
    if (error !== undefined) noteUnregistered(turn, error.message);
    return;
  }
  if (next.type === "joined")
    turn.problems = withoutProblems(turn.problems, ({ message }) => message === UNREGISTERED);
  turn.pd.registration = next;
  continueRegistration(turn);
}

const UNREGISTERED = "the store cannot register";

function noteUnregistered(turn: PdTurn, cause: string): void {
  noteProblem(turn, { message: UNREGISTERED, subject: "PD", cause, graceMs: 10_000 });
}

/** The next stage, or undefined to repeat the call. */
function afterAnswer(
  turn: PdTurn,
  stage: Registration,
  { method, response }: PdReply,
): Registration | undefined {
  switch (stage.type) {
    case "find_cluster":
      return method === "GetMembers"
        ? foundCluster(turn, response.header?.clusterId ?? 0n)
        : undefined;
    case "other_cluster":
      return method === "IsBootstrapped"
        ? onOtherCluster(turn, stage, response.bootstrapped)
        : undefined;
    case "check_level":
      if (method !== "IsBootstrapped" || !isGood(response.header)) return undefined;
      if (response.featureLevel >= OLDEST_LEVEL) return { ...stage, type: "get_store_id" };
      noteUnregistered(turn, `${tooOld("the cluster", response.featureLevel)}. ${UPGRADE_WAYS}`);
      return undefined;
    case "get_store_id":
      return method === "AllocID" && isGood(response.header) && response.id > 0
        ? identify(turn, stage.cluster, response.id as StoreId)
        : undefined;
    case "check_bootstrap":
      if (method !== "IsBootstrapped" || !isGood(response.header)) return undefined;
      return afterCheck(turn, response.bootstrapped);
    case "get_first_ids":
      return method === "AllocID" && isGood(response.header) && response.id > 1
        ? prepare(turn, response.id - 1, response.id)
        : undefined;
    case "bootstrap": {
      if (method !== "Bootstrap") return undefined;
      if (isGood(response.header)) return activate(turn, stage.region);
      if (response.header?.error?.type === ErrorType.INVALID_VALUE)
        stop(turn, `the placement driver refuses this store: ${response.header.error.message}`);
      const exists = response.header?.error?.type === ErrorType.ALREADY_BOOTSTRAPPED;
      return exists ? { type: "compare", region: stage.region } : undefined;
    }
    case "compare":
      if (method !== "GetRegion" || !isGood(response.header)) return undefined;
      return response.region?.id === stage.region.id
        ? activate(turn, stage.region)
        : discard(turn, stage.region);
    case "put_store":
      if (method !== "PutStore") return undefined;
      if (isGood(response.header)) return response.mustRegister ? stage : { type: "joined" };
      // Another store, or the operator, may still bring PD's timestamps above this one's commits.
      if (response.mustRegister) return undefined;
      stop(turn, `the placement driver refuses this store: ${response.header?.error?.message}`);
      return undefined;
    case "identify":
    case "prepare":
    case "joined":
      return undefined;
    default:
      return unreachable(stage);
  }
}

const isGood = (given: ResponseHeader | undefined): boolean => given?.error === undefined;

function stop(turn: PdTurn, reason: string): void {
  turn.effects.push({ type: "log", level: "error", message: reason, fields: {} });
  turn.effects.push({ type: "stop", reason });
}

function foundCluster(turn: PdTurn, cluster: bigint): Registration | undefined {
  if (cluster === 0n) return undefined;
  const { identity } = turn;
  if (identity === undefined) return { type: "check_level", cluster };
  if (identity.cluster === cluster) return { type: "check_bootstrap" };
  return { type: "other_cluster", cluster, isLogged: false };
}

function onOtherCluster(
  turn: PdTurn,
  stage: Extract<Registration, { readonly type: "other_cluster" }>,
  bootstrapped: boolean,
): Registration | undefined {
  const mismatch = `the data directory belongs to cluster ${turn.identity?.cluster}, the placement driver to ${stage.cluster}`;
  if (bootstrapped) stop(turn, mismatch);
  if (bootstrapped || stage.isLogged) return undefined;
  const message = `${mismatch}, which is empty. If it has lost its data, run rutile ctl recover-pd; this store waits`;
  turn.effects.push({ type: "log", level: "error", message, fields: {} });
  return { ...stage, isLogged: true };
}

function identify(turn: PdTurn, cluster: bigint, store: StoreId): Registration {
  const ticket = takeTicket(turn);
  turn.identity = { cluster, store };
  const salt = turn.storeConfig.seed;
  stepDisk(turn, { type: "identify", identity: turn.identity, salt, ticket });
  return { type: "identify", ticket };
}

function afterCheck(turn: PdTurn, bootstrapped: boolean): Registration | undefined {
  const prepared = unconfirmedRegion(turn);
  if (prepared !== undefined) {
    return { type: bootstrapped ? "compare" : "bootstrap", region: prepared };
  }
  if (bootstrapped) return { type: "put_store" };
  if (turn.replicas.all().length === 0 && turn.pd.marks.last === undefined)
    return { type: "get_first_ids" };
  const cause =
    "it is not bootstrapped, so it runs on an older copy of its data. Run rutile ctl recover-pd; this store waits";
  noteProblem(turn, inconsistency("PD", cause));
  return undefined;
}

/** A first region that was made here and never started. */
function unconfirmedRegion(turn: PdTurn): Region | undefined {
  const prepared = turn.replicas.all().find((replica) => isUnconfirmed(replica));
  return prepared?.region;
}

/**
 * Whether `replica` is a first region whose bootstrap was never confirmed: an active one has
 * campaigned.
 */
export const isUnconfirmed = ({ region, raft }: Replica): boolean =>
  region.startKey === "" &&
  region.endKey === "" &&
  region.peers.length === 1 &&
  region.regionEpoch?.confVer === 1 &&
  region.regionEpoch.version === 1 &&
  term(raft) === INITIAL_TERM;

/** Makes the region of the whole key space with one peer here, and waits until it is durable. */
function prepare(turn: PdTurn, regionNumber: number, peerNumber: number): Registration {
  const region = Region.make({
    id: regionNumber,
    regionEpoch: RegionEpoch.make({ confVer: 1, version: 1 }),
    peers: [Peer.make({ id: peerNumber, storeId: turn.store, role: PeerRole.Voter })],
  });
  const metadata = {
    index: INITIAL_INDEX,
    term: INITIAL_TERM,
    configuration: configurationOf(region),
  };
  stageRecord(turn, {
    type: "restore",
    region: idOf(region),
    hardState: { term: INITIAL_TERM, vote: peerIdOf(Peer.make()), commit: INITIAL_INDEX },
    metadata,
    chunks: [encodeHead({ region, metadata, tables: [], safePoint: undefined }, turn.wire)],
    tables: [],
  });
  const ticket = logRecords(turn) as Ticket;
  return { type: "prepare", region, ticket };
}

/** A write that a stage or a directory mark may wait for is durable. */
export function onRegistrationDurable(turn: PdTurn, ticket: Ticket): void {
  onMarkDurable(turn, ticket);
  const stage = turn.pd.registration;
  if (stage.type === "identify" && stage.ticket <= ticket) {
    // The next tick continues with the new store id.
    turn.pd.registration = { type: "check_bootstrap" };
  } else if (stage.type === "prepare" && stage.ticket <= ticket) {
    turn.pd.registration = { type: "bootstrap", region: stage.region };
    continueRegistration(turn);
  }
}

/** The cluster's first region is this store's: start its group. */
function activate(turn: PdTurn, region: Region): Registration {
  const existing = turn.replicas.get(idOf(region));
  const replica = existing ?? firstReplica(turn, region);
  turn.replicas.put(replica);
  drive(turn, replica, { type: "campaign" });
  return { type: "put_store" };
}

function firstReplica(turn: PdTurn, region: Region): Replica {
  const peer = region.peers[0] ?? Peer.make();
  const configuration = configurationOf(region);
  const from = { index: INITIAL_INDEX, term: INITIAL_TERM, configuration };
  const config = raftConfig(turn, region.id as RegionId, peerIdOf(peer));
  return newReplica({
    region,
    peer,
    raft: start(config, from, turn.now.monotonicMs),
    applied: INITIAL_INDEX,
    appliedTerm: INITIAL_TERM,
    configuration,
  });
}

/** Another store bootstrapped the cluster first: destroys the prepared region. */
function discard(turn: PdTurn, region: Region): Registration {
  const replica = turn.replicas.get(idOf(region)) ?? firstReplica(turn, region);
  assert(replica.applied === INITIAL_INDEX, "a discarded first region has never served");
  turn.replicas.put(replica);
  destroy(turn, replica, { confVer: 1, version: 1 });
  return { type: "put_store" };
}

/** PD has lost the record of this store. */
export function registerAgain({ pd }: PdTurn): void {
  pd.registration = { type: "put_store" };
}
