/**
 * What every subsystem of a store sees of a step. Each subsystem extends it in its own `turn.ts`
 * with its state, which only it changes, and with the subsystems that it uses.
 */
import { nextTicket, type Ticket } from "../base/ids.ts";
import type { Delays } from "../raft/delays.ts";
import type { Turn } from "../region/turn.ts";
import type { StoreConfig, StoreEffect } from "./types.ts";

export interface BaseTurn extends Turn {
  /** Only `leases/` assigns it. */
  readonly delays: Delays;
  readonly storeConfig: StoreConfig;
  readonly effects: StoreEffect[];
  lastTicket: Ticket;
}

/** The working copy of a subsystem's state. */
export type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

/** The right to call the subsystems of `T` and to read their state, but not to assign to it. */
export type Uses<T extends BaseTurn> = BaseTurn & {
  readonly [Field in Exclude<keyof T, keyof BaseTurn>]: Readonly<T[Field]>;
};

export function takeTicket(turn: BaseTurn): Ticket {
  const ticket = turn.lastTicket;
  turn.lastTicket = nextTicket(ticket);
  return ticket;
}

/** When a periodic timer is due. A period of 0 turns it off. */
export const dueAt = (lastAt: number, periodMs: number): number =>
  periodMs === 0 ? Infinity : lastAt + periodMs;
