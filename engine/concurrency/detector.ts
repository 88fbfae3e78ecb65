/**
 * The cluster's deadlock detector, which runs on the leader of the first region. Reports may be
 * stale, so it asks each store in a cycle whether its waits still exist. All confirmed waits
 * existed at the time of that request, so a lost or late message cannot cause a false deadlock.
 */
import type { StoreId, Ticket } from "../base/ids.ts";
import {
  detect,
  expire,
  forgetWait,
  isSame,
  noEdges,
  type Wait,
  type WaitGraph,
  type WaitName,
} from "./deadlock.ts";

export interface Detector {
  readonly graph: WaitGraph;
  readonly suspicions: readonly Suspicion[];
  /** The number of the last confirmation round. */
  readonly round: number;
}

/** A cycle whose waits are not all confirmed. */
interface Suspicion {
  /** The edge that closes the cycle; it is not in the graph. */
  readonly wait: Wait;
  readonly chain: readonly Wait[];
  readonly round: number;
  /** The unconfirmed waits of the chain. */
  readonly open: readonly Wait[];
  /** Monotonic time. */
  readonly expiresAt: number;
}

/** A message that the detector must send. */
export type Finding =
  /** Ask `store` whether these still wait. */
  | {
      readonly type: "ask";
      readonly store: StoreId;
      readonly round: number;
      readonly numbers: readonly Ticket[];
    }
  /** Report the deadlock to `wait.store`. */
  | { readonly type: "deadlock"; readonly wait: Wait; readonly chain: readonly Wait[] };

export interface DetectorStep {
  readonly detector: Detector;
  readonly findings: readonly Finding[];
}

export const noDetector = (): Detector => ({ graph: noEdges(), suspicions: [], round: 0 });

/**
 * Resets the detector when leadership is lost. Round numbers continue, so that a late response
 * cannot match a later round.
 */
export const forgetAll = ({ round }: Detector): Detector => ({ ...noDetector(), round });

export const isIdle = ({ graph, suspicions }: Detector): boolean =>
  graph.size === 0 && suspicions.length === 0;

/** Adds or renews waits for `ttlMs`. */
export function addWaits(
  detector: Detector,
  waits: readonly Wait[],
  nowMs: number,
  ttlMs: number,
): DetectorStep {
  let { graph, suspicions, round } = detector;
  const findings: Finding[] = [];
  for (const wait of waits) {
    const standing = suspicions.find((other) => isSame(other.wait, wait));
    if (standing !== undefined && standing.expiresAt > nowMs) {
      // The request or a response may have been lost.
      findings.push(...confirmationRequests(standing));
      continue;
    }
    const detected = detect(graph, wait, nowMs, ttlMs);
    if (detected.type === "waits") {
      graph = detected.graph;
      continue;
    }
    graph = forgetWait(graph, wait);
    const { chain } = detected;
    round += 1;
    const suspicion: Suspicion = { wait, chain, round, open: chain, expiresAt: nowMs + ttlMs };
    suspicions = [...suspicions.filter((other) => other !== standing), suspicion];
    findings.push(...confirmationRequests(suspicion));
  }
  return { detector: { graph, suspicions, round }, findings };
}

function confirmationRequests({ open, round }: Suspicion): readonly Finding[] {
  return [...new Set(open.map(({ store }) => store))].map((store) => {
    const numbers = open.filter((wait) => wait.store === store).map(({ number }) => number);
    return { type: "ask", store, round, numbers };
  });
}

/** Removes waits that have ended. */
export function forget(detector: Detector, ended: readonly WaitName[]): Detector {
  let { graph } = detector;
  for (const wait of ended) graph = forgetWait(graph, wait);
  const suspicions = detector.suspicions.filter(
    ({ wait }) => !ended.some((other) => isSame(wait, other)),
  );
  return { graph, suspicions, round: detector.round };
}

/** Handles the response of `store` in `round`: the waits in `lasting` still exist. */
export function confirm(
  detector: Detector,
  store: StoreId,
  round: number,
  lasting: readonly Ticket[],
  nowMs: number,
  ttlMs: number,
): DetectorStep {
  const suspicion = detector.suspicions.find((other) => other.round === round);
  if (suspicion === undefined) return { detector, findings: [] };
  const asked = suspicion.open.filter((wait) => wait.store === store);
  const ended = asked.filter(({ number }) => !lasting.includes(number));
  if (ended.length > 0) {
    // This cycle is broken, but the wait may close another.
    return addWaits(forget(detector, [...ended, suspicion.wait]), [suspicion.wait], nowMs, ttlMs);
  }
  const open = suspicion.open.filter((wait) => wait.store !== store);
  const others = detector.suspicions.filter((other) => other !== suspicion);
  if (open.length > 0) {
    const suspicions = [...others, { ...suspicion, open }];
    return { detector: { ...detector, suspicions }, findings: [] };
  }
  const { wait, chain } = suspicion;
  const findings: readonly Finding[] = [{ type: "deadlock", wait, chain }];
  return { detector: { ...detector, suspicions: others }, findings };
}

/** Removes expired edges and unconfirmed cycles. */
export function expireWaits(detector: Detector, nowMs: number): Detector {
  if (isIdle(detector)) return detector;
  return {
    graph: expire(detector.graph, nowMs),
    suspicions: detector.suspicions.filter(({ expiresAt }) => expiresAt > nowMs),
    round: detector.round,
  };
}
