/** Tells a store's admission a call's priority, and how long its callers may still wait. */
import { CommandPri, Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff, Caller } from "../calls/backoff.ts";
import type { Ports, Signal } from "../ports.ts";
import type { Route } from "./regions.ts";

const MAX_MS = 2 ** 31 - 1;

export const withSource = (context: Context, requestSource: string | undefined): Context =>
  requestSource === undefined ? context : { ...context, requestSource };

export class CallContexts {
  readonly #ports: Ports;
  /** When the first operation with each signal began. A signal does not tell its deadline. */
  readonly #usedSinceMs = new WeakMap<Signal, number>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  make(
    backoff: Backoff,
    { region, peer }: Pick<Route, "region" | "peer">,
    clusterId: bigint,
  ): Context {
    const { clock, requestSource = "" } = this.#ports;
    const priority = backoff.priority ?? this.#ports.priority;
    const nowMs = clock.nowMs();
    const extendedMs = backoff.extension?.untilMs ?? -Infinity;
    let leftMs = 0;
    let ageMs = 0;
    for (const caller of backoff.callers ?? [backoff]) {
      leftMs = Math.max(leftMs, 1, caller.deadlineMs - nowMs, extendedMs - nowMs);
      ageMs = Math.max(ageMs, 1, nowMs - this.#sinceMsOf(caller));
    }
    return Context.make({
      regionId: region.id,
      regionEpoch: region.regionEpoch,
      peer,
      clusterId,
      requestSource,
      priority:
        priority === "low"
          ? CommandPri.Low
          : priority === "high"
            ? CommandPri.High
            : CommandPri.Normal,
      maxExecutionDurationMs: Math.ceil(Math.min(leftMs, MAX_MS)),
      signalAgeMs: ageMs > MAX_MS ? 0 : Math.ceil(ageMs),
    });
  }

  #sinceMsOf({ signal, startMs }: Caller): number {
    if (signal === undefined) return -Infinity;
    const sinceMs = this.#usedSinceMs.get(signal);
    if (sinceMs === undefined) this.#usedSinceMs.set(signal, startMs);
    return sinceMs ?? startMs;
  }
}
