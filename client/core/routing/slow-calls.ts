/**
 * Ends calls that wait at a store which no longer leads their region, such as a frozen one. A call
 * that is merely slow goes on: repeating it would add load, or make its result unknown.
 */
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import type { Answer, CallFailure, CallOptions, Ports } from "../ports.ts";
import type { Route } from "./regions.ts";
import { eitherOf, Ending } from "../calls/signals.ts";
import type { Probes } from "./probes.ts";
import { leaveWrongStore } from "../calls/wrong-node.ts";

/** A call is slow after one to two such intervals, and its leader is then checked in each. */
const CHECK_MS = 1000;

const REPLACED: { readonly ok: false } & CallFailure = {
  ok: false,
  reason: "lost",
  code: UNAVAILABLE,
  message: "it does not answer, and another store leads the region",
};

type Call = readonly [replaced: Ending, route: Route];

export class SlowCalls {
  readonly #ports: Ports;
  readonly #probes: Probes;
  /** The stores that have replied in this interval. */
  readonly #answering = new Set<number>();
  /** The calls in flight, by the signal that ends each. */
  readonly #calls = new Map<Ending, Route>();
  /** Stops the timer, which runs only while there are calls. */
  #idle: Ending | undefined;

  constructor(ports: Ports, probes: Probes) {
    this.#ports = ports;
    this.#probes = probes;
  }

  /** Calls the peer of `route`. The call is lost as soon as another store is known to lead. */
  send(
    route: Route,
    address: string,
    call: TikvCall,
    options: CallOptions,
  ): Promise<Answer<TikvReply>> {
    const { transport, direct } = this.#ports;
    // An embedded database has one store.
    if (direct !== undefined) return transport.tikv(address, call, options);
    const replaced = new Ending();
    const { timeoutMs, signal } = options;
    const sent = transport.tikv(address, call, { timeoutMs, signal: eitherOf(replaced, signal) });
    this.#calls.set(replaced, route);
    if (this.#idle === undefined) void this.#run((this.#idle = new Ending()));
    return sent.then((answer) => {
      this.#calls.delete(replaced);
      if (answer.ok) this.#answering.add(route.peer.storeId);
      if (this.#calls.size === 0) {
        this.#idle?.abort();
        this.#idle = undefined;
      }
      leaveWrongStore(transport, address, answer);
      if (answer.ok || !replaced.aborted) return answer;
      return answer.isUnsent ? { ...REPLACED, isUnsent: true } : REPLACED;
    });
  }

  async #run(idle: Ending): Promise<void> {
    const { clock } = this.#ports;
    for (let round = 0; ; round++) {
      const [earlier, startMs] = [[...this.#calls], clock.nowMs()];
      this.#answering.clear();
      await clock.sleep(CHECK_MS, idle);
      // A closed clock does not sleep.
      if (idle.aborted || clock.nowMs() - startMs < CHECK_MS / 2) break;
      const slow = earlier.filter(([replaced]) => this.#calls.has(replaced));
      for (const [storeId, calls] of groupBy(slow, ({ peer }) => peer.storeId))
        void this.#checkStore(storeId, calls, round);
    }
    if (this.#idle === idle) this.#idle = undefined;
  }

  async #checkStore(storeId: number, calls: readonly Call[], round: number): Promise<void> {
    const regions = [...groupBy(calls, ({ peer }) => peer.id).values()];
    // Checks of all regions would add to an overload, so they follow only if one has a new leader.
    if (this.#answering.has(storeId)) {
      const [sample] = regions.splice(round % regions.length, 1);
      if (!(await this.#endIfReplaced(sample!))) return;
    }
    for (const ofRegion of regions) void this.#endIfReplaced(ofRegion);
  }

  /** Ends the calls to one peer and returns true if another store leads its region. */
  async #endIfReplaced(calls: readonly Call[]): Promise<boolean> {
    const [, route] = calls[0]!;
    const leader = (await this.#probes.leaderOf(route)) ?? route.peer;
    if (leader.storeId === route.peer.storeId) return false;
    for (const [replaced] of calls) replaced.abort();
    return true;
  }
}

function groupBy(calls: readonly Call[], idOf: (route: Route) => number): Map<number, Call[]> {
  const groups = new Map<number, Call[]>();
  for (const call of calls) {
    const id = idOf(call[1]);
    if (groups.get(id)?.push(call) === undefined) groups.set(id, [call]);
  }
  return groups;
}
