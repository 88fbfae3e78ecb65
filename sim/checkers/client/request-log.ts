/**
 * Records how long a client has waited for servers. A call without a time limit of its own, such
 * as a rollback, may take as long as its requests, and one backoff after each that has failed.
 */
import type { Answer, Ports } from "../../../client/core/ports.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { ResponseHeader } from "../../../engine/protocol/gen/pdpb.ts";
import type { PdReply, TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { World } from "../../kernel/world.ts";

/** The longest backoffs after an outdated route, a failure, and a store that is busy or full. */
const ROUTE_BACKOFF_MS = 500;
const FAILURE_BACKOFF_MS = 3000;
const BUSY_BACKOFF_MS = 10_000;

/** The requests to stores that are recorded. */
const METHODS: readonly string[] = ["KVPessimisticRollback", "RawCoprocessor"];

/** The calls of a burst wait while a read of no keys searches for their region's leader. */
const isProbe = (call: TikvCall): boolean =>
  (call.method === "KvBatchGet" || call.method === "RawBatchGet") && call.request.keys.length === 0;

interface Wait {
  /** Undefined for a request to PD or a probe, for which any call may wait. */
  readonly method: string | undefined;
  readonly startUs: number;
  /** Includes the backoff. Infinite while the request is in flight. */
  endUs: number;
}

export class RequestLog {
  readonly #world: Pick<World, "timeUs">;
  /** The waits, in the order of their starts. */
  readonly #waits: Wait[] = [];

  constructor(world: Pick<World, "timeUs">) {
    this.#world = world;
  }

  /** The returned ports only record the requests, and do not change the trace. */
  observe(ports: Ports): Ports {
    const transport: Ports["transport"] = {
      ...ports.transport,
      tikv: (address, call, options) => {
        const answering = ports.transport.tikv(address, call, options);
        if (METHODS.includes(call.method)) this.#record(call.method, answering);
        else if (isProbe(call)) this.#record(undefined, answering);
        return answering;
      },
      pd: (endpoint, call, options) => {
        const answering = ports.transport.pd(endpoint, call, options);
        if (call.method !== "Tso") this.#record(undefined, answering);
        return answering;
      },
    };
    return { ...ports, transport };
  }

  /** For how much of the time since then it has waited for a route, or for a store's `method`. */
  waitedMs(sinceUs: number, method?: string): number {
    let [waitedUs, countedToUs] = [0, sinceUs];
    for (const wait of this.#waits) {
      const endUs = Math.min(wait.endUs, this.#world.timeUs);
      if (endUs <= countedToUs || (wait.method ?? method) !== method) continue;
      waitedUs += endUs - Math.max(wait.startUs, countedToUs);
      countedToUs = endUs;
    }
    return waitedUs / 1000;
  }

  #record(method: string | undefined, answering: Promise<Answer<TikvReply | PdReply>>): void {
    const wait = { method, startUs: this.#world.timeUs, endUs: Infinity };
    this.#waits.push(wait);
    // The library gets the rejection.
    answering.then(
      (answer) => (wait.endUs = this.#world.timeUs + 1000 * backoffMsAfter(answer)),
      () => (wait.endUs = this.#world.timeUs),
    );
  }
}

function backoffMsAfter(answer: Answer<TikvReply | PdReply>): number {
  if (!answer.ok) return FAILURE_BACKOFF_MS;
  const { method, response } = answer.reply;
  const { regionError, header } = response as {
    readonly regionError?: RegionError;
    readonly header?: ResponseHeader;
  };
  if ((regionError?.serverIsBusy ?? regionError?.diskFull) !== undefined)
    return Math.max(BUSY_BACKOFF_MS, regionError?.serverIsBusy?.backoffMs ?? 0);
  // A member may name no leader.
  if ((regionError ?? header?.error) !== undefined || method === "GetMembers")
    return FAILURE_BACKOFF_MS;
  return ["GetRegion", "BatchScanRegions", "GetStore"].includes(method) ? ROUTE_BACKOFF_MS : 0;
}
