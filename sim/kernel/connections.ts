/**
 * The connections of a client library, or of a store to PD. A connection stays with the server that
 * its name led to, until that server stops or the caller reconnects. Only connections to a wrong
 * server have state, so a run without the faults of `faults/connections.ts` pays nothing.
 */
import type { Answer } from "../../client/core/ports.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import { isAlive } from "./inbox.ts";
import { emit, eventType, type EventType, type PerRun, perRun } from "./run-state.ts";
import type { Machine, Outcome, World } from "./world.ts";

/** By the server that is named, where a new connection leads instead. */
export const wrongAddresses: PerRun<Map<Machine, Machine | "nowhere">> = perRun(() => new Map());

/** The servers in a planned stop. An entry is void once its process has ended. */
export const stoppingServers: PerRun<
  Map<Machine, { readonly incarnation: number; isListening: boolean }>
> = perRun(() => new Map());

export interface WrongConnection {
  readonly caller: string;
  readonly named: Machine;
  readonly to: Machine;
  readonly incarnation: number;
}

/** A server has told the caller that it is not the store or the leader that a call was for. */
export const WRONG_NODE_ANSWERED: EventType<[connection: WrongConnection, sentUs: number]> =
  eventType();

export const CONNECT_FAILS_MS = 1;
export const CONNECT_FAILED: Answer<never> = {
  ok: false,
  reason: "lost",
  code: UNAVAILABLE,
  message: "connection refused",
  isUnsent: true,
};

/** The way of one call. */
export interface Destination {
  readonly to: Machine;
  readonly onOutcome?: (outcome: Outcome) => void;
}

export class Connections {
  readonly #world: World;
  readonly #caller: string;
  readonly #wrong = new Map<Machine, WrongConnection>();

  constructor(world: World, caller: string) {
    this.#world = world;
    this.#caller = caller;
  }

  /** Undefined if the connect fails. */
  destinationOf(named: Machine): Destination | undefined {
    const world = this.#world;
    let connection = this.#wrong.get(named);
    if (connection === undefined || connection.incarnation !== connection.to.incarnation) {
      const to = resolveName(world, named);
      if (to === undefined || to === named) return to && { to };
      connection = { caller: this.#caller, named, to, incarnation: to.incarnation };
      this.#wrong.set(named, connection);
    }
    const sentUs = world.timeUs;
    const onOutcome = (outcome: Outcome): void => {
      if (isRejection(outcome)) emit(world, WRONG_NODE_ANSWERED, connection, sentUs);
    };
    return { to: connection.to, onOutcome };
  }

  reconnect(named: Machine | undefined): void {
    if (named !== undefined) this.#wrong.delete(named);
  }
}

/** The server that a new connection to `named` reaches. Undefined if a fault lets it fail. */
export function resolveName(world: World, named: Machine): Machine | undefined {
  const to = wrongAddresses(world).get(named);
  if (to === undefined) return refusesConnections(world, named) ? undefined : named;
  return to !== "nowhere" && isAlive(to) ? to : undefined;
}

function refusesConnections(world: World, machine: Machine): boolean {
  if (!isAlive(machine)) return world.knobs.reportsUnsent === true && machine.starts > 0;
  const stopping = stoppingServers(world).get(machine);
  return stopping?.incarnation === machine.incarnation && !stopping.isListening;
}

function isRejection(outcome: Outcome): boolean {
  if (outcome.type !== "reply")
    return outcome.type === "refused" && outcome.message.startsWith("not leader");
  const { regionError } = outcome.reply.response as { regionError?: { storeNotMatch?: object } };
  return regionError?.storeNotMatch !== undefined;
}
