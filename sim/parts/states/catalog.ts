/** The rare states by name: the work that leads to each, how it is recognized, and what is held. */
import * as idMap from "../../../engine/base/id-map.ts";
import { isJoint } from "../../../engine/raft/configuration.ts";
import { configuration } from "../../../engine/raft/query.ts";
import { isInitialized } from "../../../engine/region/descriptor.ts";
import { pick } from "../../base/random.ts";
import { dividedChange, dividedIngestion, loggedIngestion, loggedSplit } from "./bare-quorums.ts";
import {
  addPeer,
  anyWork,
  APPENDS,
  awaitOperators,
  changesAfterBackup,
  clients,
  deposeLeader,
  ELECTION_US,
  fullRecord,
  idle,
  isolateLeader,
  merge,
  missed,
  move,
  removePeer,
  restart,
  snapshot,
  split,
  stopAt,
  stopBefore,
  swapRoles,
  transfer,
  truncateLog,
  unreportedPeer,
  type Generator,
  type Test,
} from "./generators.ts";

const [LOG, FLUSH] = [/^disk log/, /^disk job flush/];
const MANIFEST = /^disk (?!log|job|read)/;
const inPhase =
  (phase: string): Test =>
  (replica) =>
    replica.merge?.phase === phase;
const LOCKING = "pessimistic transaction";

export const GENERATORS: Readonly<Record<string, Generator>> = {
  "prepared merge": stopAt(merge, inPhase("prepared"), [APPENDS, FLUSH, /^merge_ready/]),
  "reserved target": stopAt(merge, inPhase("reserved"), [APPENDS, FLUSH, MANIFEST]),
  "late readiness": stopBefore(merge, /^merge_ready/),
  "sealed merge": stopAt(merge, inPhase("sealed"), [APPENDS, LOG, /^tick/]),
  "unflushed merge": stopAt(merge, ({ mergedAt, splitAt }) => splitAt > 0 && splitAt === mergedAt, [
    FLUSH,
    MANIFEST,
    LOG,
    /^PD Tso/,
  ]),
  "missed merge": (run) =>
    stopAt(merge, inPhase("sealed"), [/^merge_ready/])(run) &&
    missed(awaitOperators, pick(run.random, [truncateLog, split, removePeer]))(run),
  "late order": stopBefore(
    (run) => pick(run.random, [split, merge, move, transfer])(run),
    /^PD RegionHeartbeat/,
  ),
  "split without ids": stopBefore(split, /^PD AskBatchSplit/),
  "uncommitted split": stopAt(
    split,
    ({ pending }) => pending.some(({ callers }) => callers.length === 0),
    [/^append/],
  ),
  "unflushed split": stopAt(split, ({ splitAt, applied }) => splitAt > 0 && splitAt === applied, [
    APPENDS,
    FLUSH,
    LOG,
    /vote/,
  ]),
  "split during a flush": (run) =>
    stopBefore(clients("large write"), FLUSH)(run) && split(run) && awaitOperators(run),
  "missed split": missed(split),
  "logged split": loggedSplit,
  "truncated log": missed(truncateLog),
  "snapshot in generation": stopAt(
    snapshot,
    ({ generation }) => generation !== undefined && !generation.made,
    [/^disk job/],
  ),
  "snapshot in transit": stopAt(snapshot, ({ incoming }) => incoming !== undefined, [
    /^snapshot/,
    MANIFEST,
  ]),
  "received snapshot": stopAt(snapshot, ({ incoming }) => incoming?.complete === true, [
    /^(snapshot|tick)/,
  ]),
  "snapshot in installation": stopAt(snapshot, ({ raft }) => raft.restoring !== undefined, [
    LOG,
    FLUSH,
    MANIFEST,
  ]),
  "uninitialized peer": stopAt(addPeer, ({ region }) => !isInitialized(region), [/^snapshot/]),
  "unreported peer": unreportedPeer,
  "joint configuration": stopAt(swapRoles, ({ raft }) => isJoint(configuration(raft)), [
    APPENDS,
    LOG,
  ]),
  "divided change": dividedChange,
  "uncommitted change": stopAt(move, ({ raft }) => raft.history.at(-1)!.index > raft.commit, [
    APPENDS,
    LOG,
  ]),
  "missed removal": missed(removePeer),
  "leader transfer": stopBefore(transfer, /^timeout_now/),
  "new leader": stopAt(
    transfer,
    ({ raft }) => raft.role === "leader" && raft.commit < raft.termStart,
    [/^append/, /^PD Tso/, LOG],
  ),
  "isolated leader": isolateLeader,
  "deposed leader": deposeLeader,
  hibernation: stopAt(
    idle,
    ({ region }, { replicas }) => idMap.has(replicas.activity.hibernating, region.id),
    [/^hibernate/, /^shared_ts/],
    ELECTION_US,
  ),
  "pessimistic locks": stopBefore(clients(LOCKING, LOCKING), /^call KvPrewrite/),
  "prewritten locks": stopBefore(clients("transaction", LOCKING), /^call Kv(Commit|Resolve)/),
  "uncommitted writes": stopAt(
    clients("transaction", "raw write", "repeated write"),
    ({ pending }) => pending.length > 1,
    [/^append/],
  ),
  flashback: stopBefore(clients("upload", "flashback"), /^call KvFlashback/),
  "backup with later changes": changesAfterBackup,
  "staged upload": stopBefore(clients("upload"), /^ingest_(ack|release)/),
  "divided ingestion": dividedIngestion,
  "logged ingestion": loggedIngestion,
  "slow subscriber": stopAt(
    clients("subscription", "transaction"),
    (_, { feeds }) => feeds.count > 0,
    [/^stream/, /^(resume|disk read)/, /^PD Tso/],
  ),
  "full record of writes": stopAt(
    fullRecord,
    ({ appliedWrites }) => (appliedWrites?.slots.size ?? 0) > 16,
    [APPENDS, FLUSH],
  ),
  "unfinished start": (run) =>
    stopBefore(restart, pick(run.random, [/^disk/, /^PD PutStore/, /^PD GetGCState/]))(run),
  "interrupted work": anyWork,
};
