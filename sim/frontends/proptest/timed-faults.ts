/** The simulator's faults behind each of `FAULT_NAMES`. */
import type { Fault } from "../../faults/fault-event.ts";
import { type AnyFaultName, type FaultName, isTimedFault } from "./faults.ts";

type WithoutChance<F> = F extends Fault ? Omit<F, "chance"> : never;

/** Each strikes again and again, after so many virtual milliseconds and for as long. */
const FAULTS: Readonly<Record<FaultName, readonly WithoutChance<Fault>[]>> = {
  /** Nodes, clients among them, are cut off from others, whole or in one direction. */
  partitions: [
    {
      type: "partition",
      shapes: ["isolate", "halves", "bridge", "mute", "deaf"],
      among: "everyone",
      every: [500, 5000],
      lasts: [200, 3000],
    },
  ],
  /** Messages of one kind are held for long, and come late, several times or never. */
  "late-messages": [
    { type: "hold", every: [500, 4000], lasts: [500, 4000] },
    { type: "hold_transactions", every: [500, 4000], lasts: [500, 4000] },
  ],
  /** Stores and placement members crash, and some of them lose what was not synced. */
  crashes: [
    { type: "crash", of: "servers", power: "sometimes", every: [500, 5000], lasts: [50, 2000] },
  ],
  /** Processes of the program crash, all but the first. */
  "process-crashes": [{ type: "crash_client", every: [2000, 30_000], lasts: [50, 2000] }],
  /** All servers lose power at once. */
  blackouts: [{ type: "blackout", every: [4000, 15_000], lasts: [100, 3000] }],
  /** Servers and clients stand still. */
  pauses: [
    { type: "pause", of: "servers", every: [500, 4000], lasts: [100, 3000] },
    { type: "pause_client", every: [2000, 16_000], lasts: [100, 5000] },
  ],
  /** Leadership is handed on, by an operator or because whoever has it is struck. */
  elections: [
    { type: "transfer_leader", every: [200, 2000], lasts: [1, 1] },
    {
      type: "ambush",
      at: "elections",
      triggerEffects: ["isolate", "mute", "deaf", "crash", "power", "pause"],
      every: [0, 400],
      lasts: [20, 2500],
    },
  ],
  /** Clocks drift, jump and stand still: each server's and each process's by itself. */
  clocks: [
    { type: "clock_drift", every: [200, 3000], lasts: [1, 1] },
    { type: "clock_step", every: [300, 4000], lasts: [1, 1] },
    { type: "clock_freeze", every: [500, 4000], lasts: [500, 5000] },
  ],
  /** Disks become slow, get stuck, fill up, and lose bits of what they hold. */
  disks: [
    { type: "slow_disk", of: "any", times: [10, 100], every: [500, 4000], lasts: [200, 3000] },
    { type: "sticking_disk", of: "any", every: [500, 4000], lasts: [200, 3000] },
    { type: "full_disk", of: "any", every: [2000, 8000], lasts: [200, 3000] },
    {
      type: "damage",
      kinds: ["rot", "bad_sector", "stray_write"],
      every: [1000, 6000],
      lasts: [1, 1],
    },
  ],
};

/** The timed ones of these, each with this chance of being part of a seed, in millionths. */
export const faultsOf = (names: readonly AnyFaultName[], chance: number): readonly Fault[] =>
  names
    .filter(isTimedFault)
    .flatMap((name) => FAULTS[name].map((fault): Fault => ({ ...fault, chance, steady: true })));
