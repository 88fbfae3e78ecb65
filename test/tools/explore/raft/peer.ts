/** One peer as a value: the engine's Raft state, and a driver that performs its effects. */
import { LogIndex, type PeerId, Term } from "../../../../engine/base/ids.ts";
import { restore, start } from "../../../../engine/raft/start.ts";
import type { RaftState } from "../../../../engine/raft/state.ts";
import { step } from "../../../../engine/raft/step.ts";
import type * as types from "../../../../engine/raft/types.ts";
import { configFor } from "../../../rig/raft/cluster.ts";
import { Violation } from "../search.ts";
import * as hibernation from "./hibernation.ts";

export const ELECTION_MS = 1000;
export const HEARTBEAT_MS = 250;

export interface Peer {
  readonly raft: RaftState;
  readonly disk: Disk;
  /** The writes that have not completed. A restart loses them. */
  readonly writes: readonly Extract<types.RaftEffect, { type: "persist" }>[];
  readonly store: hibernation.Store;
}

interface Disk {
  readonly hardState: types.HardState;
  readonly entries: readonly types.Entry[];
}

export type Input = types.RaftInput | hibernation.StoreInput | { readonly type: "restart" };

/** A message, the completion of a write, or an event at a peer. */
export interface Delivery {
  readonly to: PeerId;
  readonly input: Input;
}

/** The other clocks run a quarter faster than that of peer 1: the most that leases allow. */
export const clockOf = (peer: PeerId, timeMs: number): number =>
  peer === 1 ? (timeMs * 4) / 5 : timeMs;

const ORIGIN = { index: LogIndex(0), term: Term(0) };

export function newPeer(id: PeerId, configuration: types.Configuration): Peer {
  const config = configFor(id, id, {
    electionMs: ELECTION_MS,
    heartbeatMs: HEARTBEAT_MS,
  });
  const raft = start(config, { ...ORIGIN, configuration }, 0);
  const disk = { hardState: raft.durableHardState, entries: [] };
  return { raft, disk, writes: [], store: hibernation.NEW_STORE };
}

/** The peer after `input`. Adds what it causes to `out`. Entries are applied at once. */
export function stepPeer(peer: Peer, timeMs: number, input: Input, out: Delivery[]): Peer {
  const { id } = peer.raft.config;
  const nowMs = clockOf(id, timeMs);
  if (input.type === "restart")
    return stepPeer(restarted(peer, nowMs), timeMs, { type: "tick" }, out);
  if (hibernation.isStoreInput(input))
    return hibernation.stepStore(peer, nowMs, input, out, (own) =>
      stepPeer(peer, timeMs, own, out),
    );
  const ready = hibernation.readyFor(peer, nowMs, input);
  let { disk, writes } = peer;
  if (input.type === "persisted") {
    disk = writes.filter(({ ticket }) => ticket <= input.ticket).reduce(written, disk);
    writes = writes.filter(({ ticket }) => ticket > input.ticket);
  }
  const { state: raft, effects } = step(ready.raft, nowMs, input);
  let index: LogIndex | undefined;
  for (const effect of effects) {
    if (effect.type === "send") {
      out.push({ to: effect.to, input: { type: "received", from: id, message: effect.message } });
    } else if (effect.type === "persist") {
      writes = [...writes, effect];
      out.push({ to: id, input: { type: "persisted", ticket: effect.ticket } });
    } else if (effect.type === "apply") {
      ({ index } = effect.entries.at(-1)!);
    } else if (effect.type === "contradiction") {
      throw new Violation(
        "contradiction",
        `peer ${id} says of ${effect.peer} that ${effect.cause}`,
      );
    }
  }
  const next = { raft, disk, writes, store: ready.store };
  return index === undefined ? next : stepPeer(next, timeMs, { type: "applied", index }, out);
}

function written(disk: Disk, { hardState, entries }: Peer["writes"][number]): Disk {
  const kept = disk.entries.slice(0, (entries[0]?.index ?? Infinity) - 1);
  return { hardState: hardState ?? disk.hardState, entries: [...kept, ...entries] };
}

/** The state machine is not durable, so the peer knows only the commit index on its disk. */
function restarted({ raft, disk, store }: Peer, nowMs: number): Peer {
  const { configuration } = raft.history[0]!;
  const durable = { ...disk, truncated: ORIGIN, applied: ORIGIN.index, configuration };
  return {
    raft: restore(raft.config, durable, nowMs),
    disk,
    writes: [],
    store: { ...hibernation.NEW_STORE, start: store.start + 1, responses: store.responses },
  };
}
