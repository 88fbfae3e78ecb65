/** Inputs that a store must not act on, and states in which it must not serve or accept data. */
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import { crc32 } from "../../../engine/base/checksum.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import type { Now } from "../../../engine/base/time.ts";
import { MAX_TIMESTAMP, type Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { ConfChangeType } from "../../../engine/protocol/gen/eraftpb.ts";
import { Context, GetRequest, type GetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { RegionHeartbeatResponse } from "../../../engine/protocol/gen/pdpb.ts";
import { termAt } from "../../../engine/raft/log.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import { isDetached } from "../../../engine/region/detached.ts";
import { Registry } from "../../../engine/region/registry.ts";
import { NO_GENERATION } from "../../../engine/storage/lsm/memtable/memtable.ts";
import type { TableCache } from "../../../engine/storage/table/cache.ts";
import * as store from "../../../engine/store/index.ts";
import { type Problem, replicaIn } from "../published-step.ts";

type State = store.StoreState;
type Received = Extract<store.StoreInput, { type: "received" }>;

/** A copy of a store, before one of its steps. */
export interface Trial {
  readonly copy: State;
  readonly now: Now;
  readonly tables: TableCache;
  readonly step: (state: State, inputs: readonly store.StoreInput[]) => store.StoreStep;
  readonly judge: (what: string, run: () => Problem) => void;
}

/** Otherwise the first edit would take the memtable's index from the real store. */
export function copyOf(state: State): State {
  const memtable = { ...state.storage.memtable, generation: NO_GENERATION };
  return { ...state, storage: { ...state.storage, memtable } };
}

export const UNREADY = [
  { opened: false },
  { failure: { reason: "no_space", file: "log" } },
] as const;
const FAR = 2 ** 30;

/** A message to `replica` from another of its peers, if it has one. */
export function messageTo({ region, peer }: store.Replica, fields: object): Received | undefined {
  const other = region.peers.find(({ id }) => id !== peer.id);
  const route = { ...region, ...epochOf(region), region: region.id, from: other?.id, to: peer.id };
  const input = { type: "received", from: other?.storeId, message: { ...route, ...fields } };
  return other && (input as unknown as Received);
}

function summary({ state }: store.StoreStep, region: number): string {
  const { raft, incoming, outgoing, peer } = replicaIn(state, region) ?? {};
  return JSON.stringify([
    [peer, raft?.term, raft?.log.last, raft?.commit, raft?.transfer?.to, incoming?.early.length],
    [raft?.peers.map(({ matched }) => matched), outgoing?.map(({ sending }) => sending?.next)],
  ]);
}

/** None of `wrong` changes the replica. Falsy ones do not apply. */
function expectIgnored(trial: Trial, replica: store.Replica, wrong: Record<string, unknown>): void {
  // Any input may apply more entries.
  if (replica.applied < replica.raft.commit) return;
  const after = (...inputs: unknown[]): string =>
    summary(trial.step(trial.copy, inputs as store.StoreInput[]), replica.region.id);
  let expected: string | undefined;
  const problem = `change region ${replica.region.id}`;
  for (const [what, input] of Object.entries(wrong))
    if (input)
      trial.judge(what, () => (after(input) === (expected ??= after()) ? undefined : problem));
}

/** Messages that are outdated, meant for another peer, or impossible in a correct Raft group. */
export function tryWrongMessages(trial: Trial, replica: store.Replica): void {
  const { region, peer, configuration } = replica;
  const { term, commit, log, leader } = replica.raft;
  const { confVer } = epochOf(region);
  const next = { index: log.last + 1, term: term + 1, type: "normal", data: EMPTY_BYTES };
  const request = { type: "append_request", term: term + 1, entries: [], commit: 0, sentAt: 0 };
  const at = (previousIndex: number, previousTerm: number) => ({ previousIndex, previousTerm });
  const append = (fields: object, envelope = {}) => {
    const message = { ...request, ...at(log.last, log.lastTerm), ...fields };
    return messageTo(replica, { type: "raft", message, ...envelope });
  };
  const entry = (fields: object) => ({ entries: [{ ...next, ...fields }] });
  const committedTerm = termAt(log, commit)!;
  const response = { type: "append_response", term, index: FAR, rejected: false };
  const removal = { type: "peer_removed", confVer: confVer + 1 };
  expectIgnored(trial, replica, {
    "a message from itself": append({}, { from: peer.id }),
    "a message from peer 0": append({}, { from: 0 }),
    "a message for an earlier peer": append({}, { to: peer.id - 1, confVer: confVer + 1 }),
    "a message for a later peer in the same epoch": append({}, { to: FAR }),
    "a message from a removed peer": append({}, { from: FAR, confVer: confVer - 1 }),
    "a deposed leader's entry": term && append({ term: term - 1, ...entry({ term: term - 1 }) }),
    "a second leader's entry": leader && append({ term, ...entry({ term }) }, { from: FAR }),
    "falling terms": append({ entries: [next, { ...next, index: log.last + 2, term }] }),
    "an entry of a future term": append(entry({ term: term + 2 })),
    "an empty configuration": append(entry({ type: "configuration" })),
    "another committed entry": append({ ...at(commit - 1, 0), ...entry({ index: commit }) }),
    "another committed term": append(at(commit, committedTerm + 1)),
    "a log without the committed term": committedTerm && append(at(commit + 1, committedTerm - 1)),
    "an acknowledgement beyond the log": append(response),
    "a snapshot without data": append({ type: "snapshot", metadata: { ...next, configuration } }),
    "an outdated removal": messageTo(replica, { ...removal, confVer }),
    "the removal of another peer": messageTo(replica, { ...removal, to: FAR }),
  });
}

/** In place of PD's response to a region heartbeat: operators that are outdated or invalid. */
export function tryWrongOperators(trial: Trial, input: object, replica: store.Replica): void {
  const { region, peer } = replica;
  const epoch = epochOf(region);
  const empty = RegionHeartbeatResponse.make({ regionId: region.id });
  const order = (fields: object, regionEpoch: unknown = epoch) => {
    const reply = { method: "RegionHeartbeat", response: { ...empty, regionEpoch, ...fields } };
    return { ...input, answer: { ok: true, reply } };
  };
  const { AddLearnerNode: changeType, AddNode, RemoveNode } = ConfChangeType;
  const learner = (id: number, storeId: number) => ({ changeType, peer: { ...peer, id, storeId } });
  const [add, twin] = [learner(FAR, FAR), { ...peer, id: FAR + 1 }];
  const joint = (second: object) => order({ changePeerV2: { changes: [add, second] } });
  const voter = region.peers.find(({ id, role }) => id !== peer.id && role === 0);
  expectIgnored(trial, replica, {
    "an operator for another version": order({ changePeer: add }, { ...epoch, version: FAR }),
    "an operator for another conf_ver": order({ changePeer: add }, { ...epoch, confVer: FAR }),
    "an operator without an epoch": order({ changePeer: add, regionEpoch: undefined }),
    "a new peer without an id": order({ changePeer: learner(0, FAR) }),
    "a new peer without a store": order({ changePeer: learner(FAR, 0) }),
    "a second peer on a store": order({ changePeer: learner(FAR, peer.storeId) }),
    "a joint change with two peers on a store": joint({ changeType: AddNode, peer: twin }),
    "a joint change without a voter": joint(learner(FAR + 1, FAR + 1)),
    "a joint removal of a voter": voter && joint({ changeType: RemoveNode, peer: voter }),
  });
}

/** Pieces and acknowledgements of a snapshot. */
export function tryWrongPieces(trial: Trial, input: Received, replica: store.Replica): void {
  const { message } = input;
  const { copy, step, judge } = trial;
  const changed = (fields: object): Received => {
    return { ...input, message: store.receivedMessage({ ...message, ...fields }, crc32) };
  };
  if (message.type === "snapshot_ack")
    expectIgnored(trial, replica, {
      "the acknowledgement of another transfer": changed({ attempt: -1 }),
      "the acknowledgement of another peer": changed({ from: FAR }),
      "an acknowledgement beyond the last piece": changed({ status: "more", next: FAR }),
    });
  if (message.type === "snapshot_ack") tryFailedTransfers(trial, input, replica);
  if (message.type !== "snapshot_chunk" || replica.incoming?.complete === true) return;
  expectIgnored(trial, replica, { "a piece beyond the window": changed({ sequence: FAR }) });
  const written = (state: State): number => {
    const { incoming } = replicaIn(state, message.region) ?? {};
    return incoming?.attempt === message.attempt ? incoming.wanted : 0;
  };
  const refuses = (what: string, fields: object, state: Partial<State> = {}): void =>
    judge(what, () => {
      const after = step({ ...copy, ...state }, [changed(fields)]).state;
      return written(after) > written(copy) ? "write it" : undefined;
    });
  const { sequence, last, bytes } = message;
  const { config, disk } = copy;
  refuses("an empty piece", { bytes: EMPTY_BYTES });
  refuses("a piece for another peer", { to: FAR });
  if (sequence === 0 || last) refuses("a truncated piece", { bytes: bytes.subarray(0, -1) });
  if (sequence === 0) refuses("the head of another snapshot", { index: FAR });
  else refuses("a piece with a wrong end mark", { last: !last });
  if (sequence > 0 && last) refuses("a damaged piece", { bytes: bytes.map((byte) => byte + 1) });
  const busy = { ...config, region: { ...config.region, maxSnapshots: 0 } };
  if (sequence === 0) refuses("a snapshot beyond the limit", {}, { config: busy });
  const hasReserve = config.throttle.reserveBytes > 0 && config.space.checkMs > 0;
  if (sequence === 1 && hasReserve)
    refuses("a snapshot for a full disk", {}, { disk: { ...disk, freeBytes: 0 } });
}

/** However a transfer ends, Raft stops waiting for it. Only a complete snapshot is offered. */
function tryFailedTransfers(trial: Trial, ack: Received, replica: store.Replica): void {
  const { copy, step, judge } = trial;
  const isStuck = ({ raft, outgoing }: store.Replica): boolean =>
    raft.peers.some(
      ({ peer, state }) => state === "snapshot" && !outgoing.some(({ to }) => to === peer),
    );
  if (isStuck(replica) || isDetached(replica)) return;
  const config = { ...copy.config, region: { ...copy.config.region, snapshotGiveUpMs: -1 } };
  for (const status of ["more", "writing", "refused"])
    judge(`the acknowledgement "${status}" and a timeout`, () => {
      const input = { ...ack, message: { ...ack.message, status } } as Received;
      const { state, effects } = step(copy, [input]);
      const sent = effects.flatMap((one) => (one.type === "send" ? one.message : []));
      if (sent.some((one) => one.type === "raft" && one.message.type === "snapshot"))
        return "offer an incomplete snapshot";
      const ticked = step({ ...state, config }, [{ type: "tick" }]).state;
      const after = replicaIn(ticked, replica.region.id);
      return after && !isDetached(after) && isStuck(after)
        ? "wait for a snapshot that nobody sends"
        : undefined;
    });
}

/** The local reader answers only what a step would not refuse, and with the same value. */
export function tryLocalReads({ copy, now, tables, step, judge }: Trial, get: GetRequest): void {
  const [key, version] = [get.key, get.version as Timestamp];
  const replicas = new Registry(copy.replicas);
  const replica = replicas.at(encodeKey(key));
  // The embedded mode has no keyspaces.
  if (replica === undefined || version === MAX_TIMESTAMP || copy.config.region.raw.apiV2) return;
  const context = Context.make({
    regionId: replica.region.id,
    regionEpoch: replica.region.regionEpoch!,
    peer: replica.peer,
  });
  const call = { method: "KvGet", request: GetRequest.make({ context, key, version }) } as const;
  const reader = new store.LocalReader();
  reader.noteIssued(version);
  replicas.put({ ...replica, damaged: { file: "", offset: 0, detail: "", sinceMs: 0 } });
  const times = { ...copy.pd.times, commitsEndMs: 2 ** 45 };
  const states = {
    "as it is": copy,
    "while it starts": { ...copy, disk: { ...copy.disk, ...UNREADY[0] } },
    "with a failed disk": { ...copy, disk: { ...copy.disk, ...UNREADY[1] } },
    "of a damaged replica": { ...copy, replicas: replicas.done() },
    "while PD is behind": { ...copy, pd: { ...copy.pd, times } },
    "without a safe point": { ...copy, safePoint: undefined },
    "below the safe point": { ...copy, safePoint: (version + 1n) as Timestamp },
  };
  const request = { type: "request", ticket: Ticket(FAR), call } as const;
  for (const [when, state] of Object.entries(states))
    judge(`a local read ${when}`, () => {
      const local = reader.get(state, now.monotonicMs, tables, key, version);
      if (local === undefined) return undefined;
      if (state.pd.times === times && state.timestamps.oracle.sample) return "miss its own commits";
      const { effects } = step(reader.beforeStep(state), [request]);
      const answer = effects.find((one) => "ticket" in one && one.ticket === FAR);
      if (answer?.type !== "reply") return answer && "answer what a step refuses";
      const { regionError, error, value } = answer.reply.response as GetResponse;
      const isSame = (regionError ?? error) === undefined && value.join() === local.value.join();
      // Only a step has a queue of reads.
      return isSame || regionError?.serverIsBusy ? undefined : "answer differently from a step";
    });
}
