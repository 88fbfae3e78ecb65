/**
 * The states of a Raft group. The oldest message in flight is delivered, lost, delayed or repeated.
 * A delayed one may arrive in any later state. The next event comes when no other is in flight.
 */
import type { PeerId } from "../../../../engine/base/ids.ts";
import { isJoint, NO_MEMBERS } from "../../../../engine/raft/configuration.ts";
import { leaseValid } from "../../../../engine/raft/lease.ts";
import { configuration, isLeader } from "../../../../engine/raft/query.ts";
import { draftOf, type RaftState } from "../../../../engine/raft/state.ts";
import { cached, type Numbered, Numbering } from "../numbering.ts";
import type { Model, Offer } from "../search.ts";
import { ELAPSED_MS, idsOf, inputsOf, type RaftBounds } from "./events.ts";
import { clockOf, type Delivery, newPeer, type Peer, stepPeer } from "./peer.ts";
import { checkProgress, deliverAll, isHealthyQuorum } from "./progress.ts";
import { checkLease, checkStep, hasLease, type History, NO_HISTORY } from "./safety.ts";

type Deliveries = readonly Numbered<Delivery>[];

export interface Group {
  readonly peers: readonly Numbered<Peer>[];
  readonly history: Numbered<History>;
  readonly timeMs: number;
  readonly inFlight: Deliveries;
  readonly delayed: Deliveries;
  /** How many events have happened, and how many more delays and losses may. */
  readonly events: number;
  readonly delaysLeft: number;
  readonly lossesLeft: number;
}

export class RaftModel implements Model<Group> {
  readonly initial: Group;
  readonly reached: Set<string> = new Set();
  readonly #bounds: RaftBounds;
  readonly #subsets: readonly (readonly PeerId[])[];
  readonly #peers = new Numbering<Peer>();
  readonly #deliveries = new Numbering<Delivery>();
  readonly #histories = new Numbering<History>();
  readonly #steps = new Map<string, readonly [Numbered<Peer>, Deliveries]>();
  readonly #checkedQuorums = new Set<string>();

  constructor(bounds: RaftBounds) {
    const ids = idsOf(bounds);
    this.#bounds = bounds;
    this.#subsets = ids.reduce<PeerId[][]>(
      (sets, id) => sets.flatMap((set) => [set, [...set, id]]),
      [[]],
    );
    const [voters, learners] = [ids.slice(0, bounds.voters), ids.slice(bounds.voters)];
    const peers = ids.map((id) => newPeer(id, { ...NO_MEMBERS, voters, learners }));
    const run = { peers, healthy: ids, history: NO_HISTORY, timeMs: 0 };
    for (const type of ["campaign", bounds.hibernates ? "hibernate" : "broadcast_commit"] as const)
      deliverAll(run, { to: ids[0]!, input: { type } });
    this.initial = {
      peers: peers.map((peer) => this.#peers.of(peer)),
      history: this.#histories.of(run.history),
      timeMs: 0,
      inFlight: [],
      delayed: [],
      events: 0,
      delaysLeft: bounds.delays ?? 0,
      lossesLeft: bounds.losses ?? Infinity,
    };
  }

  keyOf({
    peers,
    history,
    timeMs,
    inFlight,
    delayed,
    events,
    delaysLeft,
    lossesLeft,
  }: Group): string {
    const numbers = [history.number, timeMs, events, delaysLeft, lossesLeft, inFlight.length];
    for (const list of [peers, inFlight, delayed])
      for (const { number } of list) numbers.push(number);
    return numbers.join();
  }

  check({ peers, history, timeMs, inFlight }: Group): void {
    for (const { value } of peers) checkLease(history.value, value, timeMs);
    if (inFlight.length > 0) return;
    if (peers.some(({ value }) => hasLeaseBySupport(value, timeMs)))
      this.reached.add("a lease rests on keepalives alone");
    for (const healthy of this.#subsets) {
      const key = [history.number, timeMs, ...healthy.map((id) => peers[id - 1]!.number)].join();
      if (this.#checkedQuorums.has(key)) continue;
      this.#checkedQuorums.add(key);
      const run = {
        peers: peers.map(({ value }) => value),
        healthy,
        history: history.value,
        timeMs,
      };
      if (isHealthyQuorum(run)) checkProgress(run);
    }
  }

  transitions(group: Group, offer: Offer<Group>): void {
    for (const [at, late] of group.delayed.entries()) {
      const delayed = group.delayed.toSpliced(at, 1);
      offer(labelOf("arrives late", late), () => this.#deliver({ ...group, delayed }, late));
    }
    const first = group.inFlight[0];
    if (first === undefined) return this.#offerEvents(group, offer);
    const rest = { ...group, inFlight: group.inFlight.slice(1) };
    offer(labelOf("arrives", first), () => this.#deliver(rest, first));
    if (!isWrite(first) && group.lossesLeft > 0)
      offer(labelOf("is lost", first), () => ({ ...rest, lossesLeft: group.lossesLeft - 1 }));
    if (group.delaysLeft === 0) return;
    const delayed = [...group.delayed, first].sort((a, b) => a.number - b.number);
    const kept = { ...rest, delayed, delaysLeft: group.delaysLeft - 1 };
    offer(labelOf("is delayed", first), () => kept);
    if (!isWrite(first))
      offer(labelOf("arrives, and will again", first), () => this.#deliver(kept, first));
  }

  #offerEvents(group: Group, offer: Offer<Group>): void {
    for (const kind of this.#bounds.events[group.events] ?? []) {
      const timeMs = group.timeMs + (ELAPSED_MS[kind] ?? 0);
      const next = { ...group, timeMs, events: group.events + 1 };
      if (kind === "wait") {
        offer(
          () => `wait until ${timeMs} ms`,
          () => next,
        );
        continue;
      }
      for (const { value: peer } of group.peers) {
        for (const input of inputsOf(kind, peer, this.#bounds)) {
          const event = this.#deliveries.of({ to: peer.raft.config.id, input });
          offer(labelOf(`${kind} at ${timeMs} ms`, event), () => this.#deliver(next, event));
        }
      }
    }
  }

  #deliver(group: Group, { number, value: { to, input } }: Numbered<Delivery>): Group {
    const { timeMs } = group;
    const before = group.peers[to - 1]!;
    const [after, caused] = cached(this.#steps, `${before.number} ${number} ${timeMs}`, () => {
      const out: Delivery[] = [];
      const peer = stepPeer(before.value, timeMs, input, out);
      // The events choose who times out, so the position in the random stream is left out.
      const raft = draftOf(peer.raft);
      raft.prng = before.value.raft.prng;
      for (const situation of situationsOf(before.value.raft, raft)) this.reached.add(situation);
      return [
        this.#peers.of({ ...peer, raft }),
        out.map((one) => this.#deliveries.of(one)),
      ] as const;
    });
    const peers = group.peers.with(to - 1, after);
    const history = checkStep(
      group.history.value,
      before.value.raft,
      peers.map(({ value }) => value),
    );
    const survives = (one: Numbered<Delivery>): boolean => !isWrite(one) || one.value.to !== to;
    return {
      ...group,
      peers,
      history: history === group.history.value ? group.history : this.#histories.of(history),
      inFlight: [
        ...caused.filter(isWrite),
        ...group.inFlight,
        ...caused.filter((one) => !isWrite(one)),
      ],
      delayed: input.type === "restart" ? group.delayed.filter(survives) : group.delayed,
    };
  }
}

const isWrite = ({ value }: Numbered<Delivery>): boolean => value.input.type === "persisted";

const hasLeaseBySupport = (peer: Peer, timeMs: number): boolean =>
  hasLease(peer, timeMs) && !leaseValid(peer.raft, clockOf(peer.raft.config.id, timeMs));

const labelOf =
  (what: string, { value: { to, input } }: Numbered<Delivery>) =>
  (): string => {
    const text = JSON.stringify(input, (_, field: unknown) =>
      field instanceof Uint8Array ? undefined : field,
    );
    return `${what}: peer ${to} ${text.replaceAll(/"type":|"/g, "")}`;
  };

function* situationsOf(before: RaftState, raft: RaftState): Iterable<string> {
  if (raft.history.length < before.history.length) yield "a change is undone";
  if (!isLeader(raft)) return;
  const [{ id }, current] = [raft.config, configuration(raft)];
  if (!isLeader(before)) {
    const who = current.learners.includes(id) ? "a learner" : "a peer";
    yield `${who} is elected${isJoint(current) ? " in a joint configuration" : ""}`;
  }
  if (before.transfer !== undefined && raft.transfer === undefined) yield "a transfer is aborted";
}
