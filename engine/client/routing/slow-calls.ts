/**
 * Ends calls that wait at a store which no longer leads their region, such as a frozen one. A call
 * that is merely slow goes on: repeating it would add load, or make its result unknown.
 */
import type { Peer } from "../../protocol/gen/metapb.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import { UNAVAILABLE } from "../../protocol/status.ts";
import type { Answer, CallOptions, Ports } from "../ports.ts";
import type { Route } from "./regions.ts";
import { eitherOf, Ending } from "../calls/signals.ts";
import type { Probes } from "./probes.ts";

/** A call is slow after one to two such intervals, and its leader is then checked in each. */
const CHECK_MS = 1000;

const REPLACED: Answer<never> = {
  ok: false,
  reason: "lost",
  code: UNAVAILABLE,
  message: "it does not answer, and another store leads the region",
};

export class SlowCalls {
  readonly #ports: Ports;
  readonly #probes: Probes;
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
      if (this.#calls.size === 0) {
        this.#idle?.abort();
        this.#idle = undefined;
      }
      return replaced.aborted && !answer.ok ? REPLACED : answer;
    });
  }

  async #run(idle: Ending): Promise<void> {
    const { clock } = this.#ports;
    for (;;) {
      const [earlier, startMs] = [[...this.#calls], clock.nowMs()];
      await clock.sleep(CHECK_MS, idle);
      // A closed clock does not sleep.
      if (idle.aborted || clock.nowMs() - startMs < CHECK_MS / 2) break;
      const leaders = new Map<number, Promise<Peer | undefined>>();
      for (const [replaced, route] of earlier) {
        if (!this.#calls.has(replaced)) continue;
        const { id, storeId } = route.peer;
        const leader = leaders.get(id) ?? this.#probes.leaderOf(route);
        leaders.set(id, leader);
        void leader.then((peer = route.peer) => peer.storeId !== storeId && replaced.abort());
      }
    }
    if (this.#idle === idle) this.#idle = undefined;
  }
}
