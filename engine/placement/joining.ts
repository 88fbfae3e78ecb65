/**
 * How a member with an empty directory gets its peer in the Raft group. A lost disk looks like a
 * new one, and a member that has forgotten its votes must not vote again. So an empty member takes
 * no part in Raft until it learns that the group lists its directory.
 *
 * The member with the lowest id, the founder, bootstraps a new cluster:
 *
 *   1. It durably gives its directory a random number, and sends that to the others in a `hello`.
 *   2. Each of them durably stores its own number and the founder's. That is a promise, for the
 *      life of the directory, to bootstrap with no other founder.
 *   3. When all have promised, the founder stores each member's directory number in the snapshot
 *      that begins the group's log. It sends the list to the others, which store the same.
 *
 * All members must promise, because an empty majority cannot know whether a cluster existed before.
 * A founder that loses its disk gets a new number, so two different lists are never stored.
 *
 * After that, an empty member learns from the others that they list another directory for it. It
 * waits until an operator declares that directory lost (`membership.ts`).
 *
 * A member started with `--join` never bootstraps a cluster. It numbers its directory and asks the
 * discovered members until the leader has added it as a learner.
 */
import { unreachable } from "../base/assert.ts";
import { LogIndex, nextTicket, PeerId, Term } from "../base/ids.ts";
import type { Ticket } from "../base/ids.ts";
import { below, seeded } from "../base/prng.ts";
import { configOf } from "../raft/config.ts";
import { reboot, restore, start } from "../raft/start.ts";
import type { StorageInput } from "../storage/types.ts";
import { emptyCatalog } from "./catalog/catalog.ts";
import { encodeCatalog } from "./catalog/catalog-codec.ts";
import {
  addressOf,
  areFirst,
  configurationOf,
  firstPeers,
  hasAddresses,
  memberOf,
} from "./catalog/peers.ts";
import type { MemberPeer } from "./catalog/peers.ts";
import { tellStorage } from "./replica.ts";
import { identityOf } from "./open.ts";
import { GROUP } from "./state.ts";
import type { Joining } from "./state.ts";
import type { Draft, Turn } from "./turn.ts";
import type { PlacementMessage } from "./types.ts";
import { otherMembers } from "./discovery.ts";
import { recordAddress, unrecordedAddress } from "./moved-members.ts";

type Hello = Extract<PlacementMessage, { readonly type: "hello" }>;

/** The index and term of the snapshot that begins a new group's log. */
const FOUNDING = { index: LogIndex(1), term: Term(1) } as const;

/** On a tick, a member without a peer asks the others again. */
export function seekPeer(turn: Turn): void {
  const { draft, now } = turn;
  const { joining, config } = draft;
  if (joining === undefined || now.monotonicMs < joining.askAtMs) return;
  if (isFirst(draft)) numberDirectory(turn, undefined);
  if (config.joins === true) {
    if (draft.storage.identity === undefined) numberDirectory(turn, 0);
  } else if (joining.askAtMs > joining.sinceMs) tellMissing(turn, joining);
  amend(turn, { askAtMs: now.monotonicMs + config.raft.electionMs });
  greetAll(turn);
}

/** Handles a `hello`: a request for a peer, or the answer to one. */
export function onHello(turn: Turn, from: PeerId, hello: Hello): void {
  const { draft } = turn;
  const isAsking = hello.peers.length === 0;
  if (draft.joining === undefined) {
    if (isAsking) greet(turn, from);
  } else if (!isAsking) {
    onGroup(turn, hello.peers);
  } else if (isFirst(draft)) {
    onPromise(turn, from, hello);
  } else if (from === firstOf(draft) && hello.directory !== 0) {
    if (draft.founder === hello.directory) greet(turn, from);
    else numberDirectory(turn, hello.directory);
  }
}

/** Continues once the pending write of a member without a peer is durable. */
export function continueJoining(turn: Turn): void {
  const { draft, now } = turn;
  const { joining, config } = draft;
  if (joining?.writing === undefined || joining.durable < joining.writing.ticket) return;
  const { writing } = joining;
  amend(turn, { writing: undefined });
  switch (writing.type) {
    case "number":
      draft.directory = writing.directory;
      draft.founder = writing.founder;
      return greetAll(turn);
    case "founding": {
      const { peers } = writing;
      draft.catalog = emptyCatalog(peers);
      draft.applied = FOUNDING;
      draft.checkpoint = FOUNDING.index;
      const from = { ...FOUNDING, configuration: configurationOf(peers) };
      const raftConfig = configOf(config.raft, config.id, config.seed);
      // The election timeout counts from the start, so a quick bootstrap adds no delay.
      const sinceMs = Math.max(joining.sinceMs, now.monotonicMs - config.raft.electionMs);
      draft.raft = start(raftConfig, from, sinceMs);
      draft.joining = undefined;
      // Announce the group, so that the other members need not ask.
      return greetAll(turn);
    }
    default:
      return unreachable(writing);
  }
}

/** The founder of a new cluster. */
const firstOf = ({ config }: Draft): PeerId => config.members[0]!.id;

const isFirst = (draft: Draft): boolean =>
  draft.config.joins !== true && firstOf(draft) === draft.config.id;

/** Whether the directory holds a log. If so, it never replaces a lost directory. */
const hasLog = ({ raft, applied }: Draft): boolean => raft.log.last > 0 || applied.index > 0;

function greetAll(turn: Turn): void {
  for (const member of otherMembers(turn.draft)) greet(turn, member);
}

/** Once a member has joined, all send their lists of peers regularly, for those that missed it. */
export function announcePeers(turn: Turn): void {
  const { draft, now } = turn;
  const { catalog, config, discovery } = draft;
  if (now.monotonicMs < discovery.announceAtMs || !hasAddresses(catalog.peers)) return;
  const address = unrecordedAddress(draft);
  if (address !== undefined) recordAddress(turn, config.id, draft.directory, address);
  const intervalMs = address === undefined ? config.raft.electionMs : config.raft.heartbeatMs;
  draft.discovery = { ...discovery, announceAtMs: now.monotonicMs + intervalMs };
  for (const { id, role } of catalog.peers) {
    if (role !== "removed" && memberOf(id) !== config.id) greet(turn, memberOf(id));
  }
}

export function greet(turn: Turn, to: PeerId): void {
  const { draft } = turn;
  const { config, directory, founder } = draft;
  // An empty list would read as a request for a peer.
  if (draft.joining === undefined && draft.catalog.peers.length === 0) return;
  const joins = config.joins === true && { address: addressOf(config.members[0]!, true) };
  const address = unrecordedAddress(draft);
  const message: Hello =
    draft.joining === undefined
      ? {
          type: "hello",
          directory,
          founder,
          peers: draft.catalog.peers,
          ...(address && { address }),
        }
      : { type: "hello", directory: hasLog(draft) ? 0 : directory, founder, peers: [], ...joins };
  turn.effects.push({ type: "send", to, message });
}

/** Gives an empty directory its number, which is not sent before it is durable. */
function numberDirectory(turn: Turn, founder: number | undefined): void {
  const { draft } = turn;
  const { config, joining } = draft;
  if (draft.directory !== 0 || joining?.writing !== undefined) return;
  const directory = 1 + below(seeded(config.seed), 2 ** 32 - 1).value;
  const numbers = { directory, founder: founder ?? directory };
  const identity = identityOf(config, numbers);
  const ticket = write(turn, (name) => ({
    type: "identify",
    identity,
    salt: config.seed,
    ticket: name,
  }));
  amend(turn, { writing: { type: "number", ticket, ...numbers } });
}

function onPromise(turn: Turn, from: PeerId, { directory, founder }: Hello): void {
  const { draft } = turn;
  const { config, joining } = draft;
  if (joining === undefined || draft.directory === 0 || joining.writing !== undefined) return;
  if (founder === 0) return greet(turn, from);
  if (founder !== draft.directory) {
    // No data is lost: the members have stored only their promises.
    const remedy = "start again with empty directories for all members";
    return complain(turn, "cluster bootstrap began with another data directory", { remedy });
  }
  const promises = new Map(joining.promises).set(from, directory);
  amend(turn, { promises });
  if (promises.size < config.members.length - 1) return;
  found(turn, firstPeers(config.members, new Map(promises).set(config.id, draft.directory)));
}

/** The sender is in a group. This member joins it if the group lists its directory. */
function onGroup(turn: Turn, peers: readonly MemberPeer[]): void {
  const { draft } = turn;
  const { config, directory, joining } = draft;
  if (joining?.writing !== undefined) return;
  const own = peers.find(({ id }) => memberOf(id) === config.id);
  if (own === undefined) {
    if (config.joins !== true) complain(turn, "the cluster has no member of this name", {});
  } else if (own.role === "removed") {
    const remedy = "give it an empty directory";
    if (hasLog(draft)) complain(turn, "this member was removed", { remedy });
    else numberDirectory(turn, 0);
  } else if (directory === 0 || own.directory !== directory) {
    const name = config.members.find(({ id }) => id === config.id)?.name ?? "";
    const remedy = `if that one is lost, run rutile ctl member remove ${name}`;
    complain(turn, "the cluster knows this member with another directory", { remedy });
  } else if (areFirst(peers) && !hasLog(draft)) {
    found(turn, peers);
  } else {
    const raftConfig = configOf(config.raft, own.id, config.seed);
    draft.raft = restore(raftConfig, reboot(draft.raft, draft.applied.index), turn.now.monotonicMs);
    draft.joining = undefined;
  }
}

/** Stores the peers of the new cluster. All members store the same list. */
function found(turn: Turn, peers: readonly MemberPeer[]): void {
  const { index, term } = FOUNDING;
  const record = {
    type: "restore",
    region: GROUP,
    hardState: { term, vote: PeerId(0), commit: index },
    metadata: { index, term, configuration: configurationOf(peers) },
    chunks: [encodeCatalog(emptyCatalog(peers), turn.draft.wire)],
    tables: [],
  } as const;
  const ticket = write(turn, (name) => ({ type: "log", ticket: name, records: [record] }));
  amend(turn, { writing: { type: "founding", ticket, peers } });
}

function write(turn: Turn, inputOf: (ticket: Ticket) => StorageInput): Ticket {
  const { draft } = turn;
  draft.ticket = nextTicket(draft.ticket);
  tellStorage(turn, inputOf(draft.ticket));
  return draft.ticket;
}

function amend(turn: Turn, changes: Partial<Joining>): void {
  const { draft } = turn;
  if (draft.joining !== undefined) draft.joining = { ...draft.joining, ...changes };
}

/** Logs once which members the bootstrap waits for, as far as this member knows. */
function tellMissing(turn: Turn, { complaint, promises }: Joining): void {
  const { draft, effects } = turn;
  const knows = isFirst(draft) || draft.founder === 0;
  if (complaint !== "" || !knows) return;
  const [first, ...others] = draft.config.members;
  const missing = isFirst(draft) ? others.filter(({ id }) => !promises.has(id)) : [first!];
  const message = "a new cluster waits until all its members have been started";
  amend(turn, { complaint: message });
  const names = missing.map(({ name }) => name).join(",");
  const hint = "to replace a member of an existing cluster, use --join";
  effects.push({ type: "log", level: "info", message, fields: { missing: names, hint } });
}

/** Logs once why this member takes no part, and the remedy. */
function complain(turn: Turn, reason: string, fields: { readonly remedy?: string }): void {
  const complaint = fields.remedy === undefined ? reason : `${reason}; ${fields.remedy}`;
  if (turn.draft.joining?.complaint === complaint) return;
  amend(turn, { complaint });
  const message = "this member cannot join the cluster";
  turn.effects.push({ type: "log", level: "error", message, fields: { reason, ...fields } });
}
