/** Keeps the faults of `--faults absorbed` within what the client of a request hides. */
import type { Exchange } from "../relay/exchange.ts";
import { CATALOG, type Choice } from "./catalog.ts";
import type { Fault } from "./choices.ts";
import { ABSORBED, type Kind, type Mix } from "./kinds.ts";
import type { Target } from "./traffic/targets.ts";

/** A request that states no deadline is held for at most so long. */
const LONGEST_HOLD_MS = 1500;
/** Of a short deadline, the store and the client keep so much for themselves. */
const OWN_WORK_MS = 150;
/** In a shorter hold, another transaction often does not commit. */
const SHORT_HOLD_MS = 500;
/** An encoded border can divide only raw keys that differ within so many bytes. */
const GROUP_BYTES = 8;

/** For how long a fault may delay a request, so that its answer still meets the stated deadline. */
export const patienceMs = ({ timeoutMs }: Exchange): number =>
  Math.max(0, Math.floor(Math.min(timeoutMs / 2, timeoutMs - OWN_WORK_MS)));

/** A store may make requests wait for a change, whatever the relay does. */
function outlastsDeadline(kind: Kind, exchange: Exchange): boolean {
  const outlasts = ({ costMs }: Choice): boolean =>
    typeof costMs === "number" && costMs > exchange.timeoutMs;
  return CATALOG[kind].choices.some(outlasts);
}

/** A change outlasts its request, so it is kept from all calls whose client may fail a scan. */
function breaksScans(kind: Kind, { habits, call }: Exchange): boolean {
  const isRaw = call.method.startsWith("Raw");
  if (kind === "move")
    return habits.rawScanNeedsReplicas || (!isRaw && habits.snapshotScanNeedsReplica);
  // A merge of the only region begins with a split.
  return isRaw && habits.rawScanNeedsOneRegion && (kind === "split" || kind === "merge");
}

/** Whether the request's client hides an absorbed kind. */
export const isHidden = (kind: Kind, { exchange }: Target): boolean =>
  !outlastsDeadline(kind, exchange) && !breaksScans(kind, exchange);

/** The kinds of a mix that may act at a request. A hold for no time would only be counted. */
export const kindsAt = (target: Target, mix: Mix): readonly Kind[] =>
  mix.kinds.filter((kind) =>
    kind === "hold"
      ? mix.isAbsorbed !== true || patienceMs(target.exchange) > 0
      : mix.onlyHidden !== true || isHidden(kind, target),
  );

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

/** What the seeds have kept from the program, so that a pass does not claim it. */
export class Omissions {
  readonly #forScans = new Set<Kind>();
  readonly #forDeadline = new Set<Kind>();
  #shortestMs = Infinity;
  #hasLongRawKeys = false;

  /** For each request that could have a fault of this mix. */
  note(target: Target, mix: Mix): void {
    if (mix.isAbsorbed !== true) return;
    const { exchange, request } = target;
    const kept = kindsAt(target, mix);
    for (const kind of mix.kinds) {
      const isShort = kind === "hold" && patienceMs(exchange) < SHORT_HOLD_MS;
      if (kept.includes(kind) && !isShort) continue;
      if (breaksScans(kind, exchange)) this.#forScans.add(kind);
      else {
        this.#forDeadline.add(kind);
        this.#shortestMs = Math.min(this.#shortestMs, exchange.timeoutMs);
      }
    }
    const isBare = exchange.call.method.startsWith("Raw") && !request.prefixBytes;
    if (isBare && mix.onlyHidden === true && kept.includes("split"))
      this.#hasLongRawKeys ||= request.keys.some((key) => key.length > GROUP_BYTES);
  }

  /** The lines for a summary, or none. */
  describe(): readonly string[] {
    const named = (kinds: ReadonlySet<Kind>): string =>
      ABSORBED.filter((kind) => kinds.has(kind))
        .map((kind) => (kind === "hold" ? "long hold" : kind))
        .join(" or ");
    const [scans, slow] = [named(this.#forScans), named(this.#forDeadline)];
    const lines = [
      scans &&
        `  Some calls got no ${scans}, because a defect of their client makes its scans fail afterwards. To inject such a fault anyway, name it alone in --faults.`,
      slow &&
        `  Calls with a short deadline, down to ${Math.round(this.#shortestMs)} ms, got no ${slow}.`,
      this.#hasLongRawKeys
        ? "  No split divided raw keys whose first eight bytes are equal. To test scans and batches across such keys, run the command again with only --faults split."
        : "",
    ].filter((line) => line !== "");
    return lines.length === 0 ? [] : ["Left out, to stay within what the client hides:", ...lines];
  }
}
