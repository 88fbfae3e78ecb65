/**
 * The concurrent calls of a client share their lookups at PD, but not their aborts and deadlines.
 * Both hold during faults too.
 */
import type { ClientError } from "../../../client/core/errors.ts";
import type { Ports, Signal } from "../../../client/core/ports.ts";
import type { PdCall } from "../../../engine/protocol/services.ts";
import type { World } from "../../kernel/world.ts";
import { type CheckName, checkName, passed, violated } from "../verdict.ts";

export const SHARED_LOOKUPS: CheckName = checkName("shared lookups");

/** A round of lookups has up to eight requests, and may overlap the end of an abandoned round. */
const MAX_REGION_LOOKUPS = 16;

/** The name of what is looked up, and how many such requests may be in flight. */
function boundOf({ method, request }: PdCall): readonly [string, number] | undefined {
  if (method === "GetStore") return [`store ${request.storeId}`, 1];
  if (method === "GetMembers") return ["PD's leader", 1];
  const isRegion = method === "GetRegion" || method === "BatchScanRegions";
  return isRegion ? ["regions", MAX_REGION_LOOKUPS] : undefined;
}

/** The returned ports only observe, and do not change the trace. Each client needs its own. */
export function withLookupChecks(world: World, name: string, ports: Ports): Ports {
  const inFlight = new Map<string, Set<PdCall>>();
  const pd: Ports["transport"]["pd"] = (endpoint, call, options) => {
    const answering = ports.transport.pd(endpoint, call, options);
    const bound = boundOf(call);
    if (bound === undefined) return answering;
    const [subject, most] = bound;
    const calls = inFlight.getOrInsertComputed(subject, () => new Set<PdCall>()).add(call);
    void answering.then(() => calls.delete(call));
    judge(world, name, calls.size <= most, `has ${calls.size} lookups of ${subject} in flight`);
    return answering;
  };
  return { ...ports, transport: { ...ports.transport, pd } };
}

/** A call that has failed after `elapsedMs` must have met its own signal or deadline. */
export function checkOwnFailure(
  world: World,
  name: string,
  { reason, message }: ClientError,
  { signal, timeoutMs }: { readonly signal: Signal; readonly timeoutMs: number },
  elapsedMs: number,
): void {
  const isOwn =
    reason === "cancelled" ? signal.aborted : reason !== "timeout" || elapsedMs > timeoutMs - 1;
  const call = `a call that was not aborted and had used ${Math.round(elapsedMs)} of its ${timeoutMs} ms`;
  judge(world, name, isOwn, `fails ${call}: ${message}`);
}

function judge(world: World, name: string, holds: boolean, problem: string): void {
  if (holds) passed(world, SHARED_LOOKUPS);
  else violated(world, SHARED_LOOKUPS, `${name} ${problem}`, { nodes: [name] });
}
