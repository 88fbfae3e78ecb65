/**
 * Delays attempts of raw writes until their client has made further calls, as a connection does
 * that drops packets for a while. The client is told at once that the attempt is lost.
 */
import type { Answer, Ports } from "../../client/core/ports.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import { below, type Random } from "../base/random.ts";
import { withTikv } from "./calls.ts";

const WRITE = /^Raw(Put|BatchPut|Delete|BatchDelete|DeleteRange|CompareAndSwap)$/;
export const LOST: Answer<never> = {
  ok: false,
  reason: "lost",
  code: UNAVAILABLE,
  message: "no answer",
};
/** One call in so many has an attempt delayed. */
const DELAYS_ONE_IN = 8;
/** A delayed attempt arrives after so many calls on average. */
const MEAN_CALLS = 6;

export class DelayedWrites {
  readonly ports: Ports;
  #delaysNext = false;
  #sends: (() => unknown)[] = [];

  constructor(ports: Ports) {
    this.ports = withTikv(ports, (address, call, options) => {
      if (!this.#delaysNext || !WRITE.test(call.method))
        return ports.transport.tikv(address, call, options);
      this.#delaysNext = false;
      const late = { timeoutMs: 1000, signal: undefined };
      this.#sends.push(() => ports.transport.tikv(address, call, late));
      return Promise.resolve(LOST);
    });
  }

  beforeCall(random: Random): void {
    this.#delaysNext = below(random, DELAYS_ONE_IN) === 0;
    const due = this.#sends.filter(() => below(random, MEAN_CALLS) === 0);
    this.#sends = this.#sends.filter((send) => !due.includes(send));
    for (const send of due) send();
  }
}
