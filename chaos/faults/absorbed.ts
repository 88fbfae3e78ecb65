/** Keeps the faults of `--faults absorbed` within what the client of a request hides. */
import type { Exchange } from "../relay/exchange.ts";
import { CATALOG, type Choice } from "./catalog.ts";
import type { Fault } from "./choices.ts";
import type { Kind, Mix } from "./kinds.ts";
import type { Target } from "./traffic/targets.ts";

/** A request that states no deadline is held for at most so long. */
const LONGEST_HOLD_MS = 1500;
/** Of a short deadline, the store and the client keep so much for themselves. */
const OWN_WORK_MS = 150;

/** For how long a fault may delay a request, so that its answer still meets the stated deadline. */
export const patienceMs = ({ timeoutMs }: Exchange): number =>
  Math.max(0, Math.floor(Math.min(timeoutMs / 2, timeoutMs - OWN_WORK_MS)));

/**
 * Whether the request's client hides an absorbed kind. A change of a region outlasts its request,
 * so it is kept from all calls whose client may later fail a scan.
 */
export function isHidden(kind: Kind, { exchange: { habits, call, timeoutMs } }: Target): boolean {
  // A store may make requests wait for the change, whatever the relay does.
  const outlasts = ({ costMs }: Choice): boolean =>
    typeof costMs === "number" && costMs > timeoutMs;
  if (CATALOG[kind].choices.some(outlasts)) return false;
  const isRaw = call.method.startsWith("Raw");
  if (kind === "move")
    return !habits.rawScanNeedsReplicas && (isRaw || !habits.snapshotScanNeedsReplica);
  // A merge of the only region begins with a split.
  return !(isRaw && habits.rawScanNeedsOneRegion && (kind === "split" || kind === "merge"));
}

/** A drawn fault as it may act in this mix. */
export function softened(fault: Fault, { exchange }: Target, mix: Mix): Fault {
  if (mix.isAbsorbed !== true) return fault;
  const longestMs = Math.min(LONGEST_HOLD_MS, patienceMs(exchange));
  const maySplit = fault.kind === "split" || fault.kind === "merge";
  return {
    ...fault,
    seconds: Math.min(fault.seconds, longestMs / 1000),
    ...(maySplit && mix.onlyHidden === true && { encodesBorder: true }),
  };
}
