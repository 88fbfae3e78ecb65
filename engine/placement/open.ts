/** Opens a member of the placement driver from its directory. */
import { assert } from "../base/assert.ts";
import { concatBytes } from "../base/bytes.ts";
import { LogIndex, type PeerId, StoreId, Term, Ticket } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { createWire, type Wire } from "../base/wire.ts";
import { configOf } from "../raft/config.ts";
import { NO_DELAYS } from "../raft/delays.ts";
import { promisesAtStart } from "../raft/promise.ts";
import { restore, start } from "../raft/start.ts";
import type { RaftState } from "../raft/state.ts";
import type { Entry } from "../raft/types.ts";
import type { DiskReader, FileName } from "../storage/disk.ts";
import { open as openStorage } from "../storage/open.ts";
import { step as stepStorage } from "../storage/storage.ts";
import type { Identity, Recovered, RecoveredGroup, StorageEffect } from "../storage/types.ts";
import { type Catalog, emptyCatalog } from "./catalog/catalog.ts";
import { configurationOf, firstPeers, hasAddresses, memberOf } from "./catalog/peers.ts";
import { type MemberPeer, peersAfter } from "./catalog/peers.ts";
import { assertConfig, maxLevelOf, type PlacementConfig } from "./config.ts";
import type { PlacementEffect } from "./types.ts";
import type { Damage } from "../storage/damage.ts";
import { loadCatalog, recoverSnapshots } from "./snapshot-file.ts";
import { initialWatching } from "./watch-state.ts";
import { NO_PROBLEMS } from "../base/problems.ts";
import {
  type DirectoryNumbers,
  GROUP,
  type Joining,
  type PlacementState,
  type Position,
} from "./state.ts";

export type Opened =
  | {
      readonly ok: true;
      readonly state: PlacementState;
      /** Perform these before anything else. */
      readonly effects: readonly PlacementEffect[];
    }
  | {
      readonly ok: false;
      /**
       * `foreign`: the directory belongs to another member or another group. Nothing was touched.
       */
      readonly reason: "corrupt" | "unreadable" | "foreign";
      readonly file: FileName;
      readonly offset: number;
      readonly detail: string;
    };

/**
 * Makes a member from its directory, which may be empty. Nothing is changed before the effects are
 * performed.
 */
export function open(reader: DiskReader, config: PlacementConfig, now: Now): Opened {
  assertConfig(config);
  const wire = createWire();
  const result = openStorage(reader, config.storage, wire);
  if (!result.ok) return result;
  const { recovered } = result;
  const { identity } = recovered;
  if (identity !== undefined && identity.store !== StoreId(config.id)) {
    const detail = `the directory belongs to member ${identity.store}, not to member ${config.id}`;
    return foreign(reader, detail);
  }
  const { level } = result.state.log;
  if (level > maxLevelOf(config)) {
    return foreign(reader, `the directory is at feature level ${level}, above max-feature-level`);
  }
  const [damage] = recovered.damage;
  if (damage !== undefined) {
    const { file, reason, offset, detail } = damage;
    return { ok: false, reason, file, offset, detail };
  }
  const group = recovered.groups.find(({ region }) => region === GROUP);
  const numbers = numbersOf(config, identity);
  const held = heldState(reader, recovered, group, wire, initialPeers(config, identity));
  if (!held.ok) return held;
  const { applied, catalog } = held;
  const peers = peersInLog(catalog.peers, group?.entries ?? [], applied, wire);
  const hasLog = applied.index > 0 || (group?.entries.length ?? 0) > 0;
  if (hasLog && !isOfGroup(config, numbers, peers)) {
    return foreign(reader, "the directory belongs to a group of other members");
  }
  const effects: PlacementEffect[] = [];
  let opened = false;
  const take = (storageEffects: readonly StorageEffect[]): void => {
    for (const effect of storageEffects) {
      if (effect.type === "write" || effect.type === "log") effects.push(effect);
      else if (effect.type === "opened") opened = true;
    }
  };
  take(result.effects);
  let storage = result.state;
  const ticket = Ticket(1);
  const isAlone = config.members.length === 1;
  const founds = isAlone && config.joins !== true;
  if (identity === undefined && founds) {
    const identified = stepStorage(storage, {
      type: "identify",
      identity: identityOf(config, numbers),
      salt: config.seed,
      ticket,
    });
    storage = identified.state;
    take(identified.effects);
  }
  // An empty directory may replace a lost one, unless the cluster has no other member.
  const own = identity === undefined && !founds ? undefined : ownPeer(config, numbers, peers);
  const state: PlacementState = {
    config,
    wire,
    opened,
    stopped: false,
    raft: raftOf(config, own?.id ?? config.id, group, held, now),
    storage,
    directory: numbers.directory,
    founder: numbers.founder,
    joining: own === undefined ? notJoined(now) : undefined,
    ticket,
    writes: [],
    catalog,
    applied,
    checkpointing: false,
    checkpoint: applied.index,
    kept: applied.index > 0 ? applied : undefined,
    complainedAt: Number.NEGATIVE_INFINITY,
    problems: NO_PROBLEMS,
    rejections: {},
    tickedAt: undefined,
    delays: NO_DELAYS,
    promises: promisesAtStart(config.raft.electionMs),
    snapshots: recoverSnapshots(reader, applied.index),
    discovery: { peers: hasAddresses(peers) ? peers : [], announceAtMs: 0, removed: false },
    awaitedRemovals: [],
    memberLevels: new Map(),
    watching: initialWatching(),
    leadership: undefined,
  };
  return { ok: true, state, effects };
}

const notJoined = ({ monotonicMs }: Now): Joining => ({
  sinceMs: monotonicMs,
  askAtMs: monotonicMs,
  promises: new Map(),
  writing: undefined,
  durable: Ticket(0),
  complaint: "",
});

const foreign = (reader: DiskReader, detail: string): Opened => ({
  ok: false,
  reason: "foreign",
  file: reader.list()[0] ?? "",
  offset: 0,
  detail,
});

function raftOf(
  config: PlacementConfig,
  id: PeerId,
  group: RecoveredGroup | undefined,
  { applied, catalog }: { readonly applied: Position; readonly catalog: Catalog },
  now: Now,
): RaftState {
  const raftConfig = configOf(config.raft, id, config.seed);
  const configuration = configurationOf(catalog.peers);
  if (group === undefined) {
    assert(applied.index === 0, "a checkpoint has a log");
    const { index, term } = applied;
    return start(raftConfig, { index, term, configuration }, now.monotonicMs);
  }
  const { hardState, truncated, entries } = group;
  const durable = { hardState, truncated, entries, applied: applied.index, configuration };
  return restore(raftConfig, durable, now.monotonicMs);
}

type HeldState =
  { readonly ok: true; readonly catalog: Catalog; readonly applied: Position } | Damage;

/**
 * The stored state machine: a snapshot newer than the last apply state, that apply state, or
 * nothing.
 */
function heldState(
  reader: DiskReader,
  recovered: Recovered,
  group: RecoveredGroup | undefined,
  wire: Wire,
  first: readonly MemberPeer[],
): HeldState {
  if (group?.restored !== undefined) {
    const { metadata, chunks } = group.restored;
    const decoded = loadCatalog(reader, "log", concatBytes(chunks), wire, first);
    if (!decoded.ok) return decoded;
    const applied = { index: metadata.index, term: metadata.term };
    return { ok: true, catalog: decoded.catalog, applied };
  }
  const applyState = recovered.applyStates.find(({ region }) => region === GROUP);
  if (applyState === undefined) {
    const applied = { index: LogIndex(0), term: Term(0) };
    return { ok: true, catalog: emptyCatalog(first), applied };
  }
  const decoded = loadCatalog(reader, "manifest", applyState.meta, wire, first);
  if (!decoded.ok) return decoded;
  const applied = { index: applyState.applied, term: applyState.appliedTerm };
  return { ok: true, catalog: decoded.catalog, applied };
}

/** The peers as the log has them, committed or not. */
function peersInLog(
  peers: readonly MemberPeer[],
  entries: readonly Entry[],
  applied: Position,
  wire: Wire,
): readonly MemberPeer[] {
  let known = peers;
  for (const { index, type, data } of entries) {
    // A malformed entry stops the member when it is applied.
    if (type === "configuration" && index > applied.index)
      known = peersAfter(known, data, wire) ?? known;
  }
  return known;
}

/** The member's peer, if the group knows it to be in this directory. */
const ownPeer = (
  config: PlacementConfig,
  { directory }: DirectoryNumbers,
  peers: readonly MemberPeer[],
): MemberPeer | undefined =>
  peers.find(
    (peer) =>
      memberOf(peer.id) === config.id && peer.directory === directory && peer.role !== "removed",
  );

/**
 * The directory's identity. The group chooses the cluster id only later, so the identity has the
 * directory's numbers instead or, if there are none, a digest of the members.
 */
export function identityOf(
  config: PlacementConfig,
  { directory, founder }: DirectoryNumbers,
): Identity {
  const numbers = (BigInt(founder) << 32n) | BigInt(directory);
  return { cluster: numbers || digestOf(config), store: StoreId(config.id) };
}

/** FNV-1a. */
function digestOf({ members }: PlacementConfig): bigint {
  let digest = 0xcbf29ce484222325n;
  for (const { id } of members) {
    digest = BigInt.asUintN(64, (digest ^ BigInt(id)) * 0x100000001b3n);
  }
  return digest;
}

const isSoleFounder = (config: PlacementConfig, { cluster }: Identity): boolean =>
  cluster === digestOf({ ...config, members: config.members.filter(({ id }) => id === config.id) });

/**
 * The peers before the first entry. A joining member knows none, so that it cannot elect itself.
 */
function initialPeers(
  config: PlacementConfig,
  identity: Identity | undefined,
): readonly MemberPeer[] {
  const { members, id, joins } = config;
  if (identity === undefined) return joins === true ? [] : firstPeers(members);
  if (isSoleFounder(config, identity)) return firstPeers(members.filter((one) => one.id === id));
  return members.length === 1 ? [] : firstPeers(members);
}

function numbersOf(config: PlacementConfig, identity: Identity | undefined): DirectoryNumbers {
  if (
    identity === undefined ||
    identity.cluster === digestOf(config) ||
    isSoleFounder(config, identity)
  ) {
    return { directory: 0, founder: 0 };
  }
  const { cluster } = identity;
  return { directory: Number(cluster & 0xffff_ffffn), founder: Number(cluster >> 32n) };
}

/** Whether the directory's log belongs to the group of these members. */
function isOfGroup(
  { members, joins }: PlacementConfig,
  { founder }: DirectoryNumbers,
  peers: readonly MemberPeer[],
): boolean {
  // After a join the members are those of the log, whatever the command line says.
  if (hasAddresses(peers) || (founder === 0 && (joins === true || peers.length === 0))) return true;
  // A member without a founder joined later, or has no number and was identified by the digest.
  if (founder !== 0 && peers.every(({ directory }) => directory === 0)) return false;
  return (
    peers.every(
      (peer) => peer.role === "removed" || members.some(({ id }) => id === memberOf(peer.id)),
    ) && members.every(({ id }) => peers.some((peer) => memberOf(peer.id) === id))
  );
}
