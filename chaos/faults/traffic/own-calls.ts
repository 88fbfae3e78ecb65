/** Tells the calls that a client makes for itself from the program's. They get no faults. */
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { prefixBytesOf } from "../../../sim/frontends/proptest/calls/requests.ts";
import type { Exchange } from "../../relay/exchange.ts";

interface Fields {
  readonly context?: Context;
  readonly key?: string;
}

/** client-go and the garbage collector send these on a timer. */
const PERIODIC: readonly TikvCall["method"][] = [
  "GetStoreSafeTS",
  "GetHealthFeedback",
  "KvScanLock",
];

/** Equal for the attempts of one call, and for no other. Undefined if the client marks none. */
export function traceOf({ call, habits }: Exchange): string | undefined {
  const trace = habits.tracesRawCalls ? (call.request as Fields).context?.traceContext : undefined;
  return trace?.length ? trace.toHex() : undefined;
}

export class OwnCalls {
  /** Whether a raw get without a trace is a probe. A program can switch the traces off. */
  #isProbeKnown = false;

  /** Must see every call. */
  has(exchange: Exchange): boolean {
    const { call, habits } = exchange;
    if (PERIODIC.includes(call.method)) return true;
    const isRaw = call.method.startsWith("Raw");
    if (habits.tracesRawCalls) {
      const isUntraced = isRaw && traceOf(exchange) === undefined;
      if (isUntraced && call.method === "RawGet" && this.#isProbeKnown) return true;
      this.#isProbeKnown = !isUntraced;
    }
    const { context, key } = call.request as Fields;
    return habits.warmsUp && isRaw && key?.length === prefixBytesOf(context);
  }
}
