/**
 * Makes the scans of clients with traits right, or makes them fail.
 *
 * The problem. A client scans region by region, and some get that loop wrong without an error:
 * they take a region error for an empty region, stop after the first region, start again after the
 * last one, or drop its keys.
 *
 * The invariants:
 *
 * 1. No client gets a key twice. A reply has the keys of other regions only if it is full, the
 *    client's old route covers them, or the request that would fetch them again is refused.
 * 2. A client that ignores region errors gets one only beside all the keys that it has asked for.
 *    Otherwise its scan ends with a gRPC status.
 * 3. A client that misreads the last region gets no reply from it on which that would matter. The
 *    store splits an empty region off instead, and the client repeats its request.
 *
 * This stands before admission, so that admission's refusals count too, and each part is admitted.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { LogEffect } from "../../base/log.ts";
import type { Traits } from "../../protocol/clients.ts";
import {
  type Context,
  type KvPair,
  type RawScanRequest,
  RawScanResponse,
  type ScanRequest,
  type ScanResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import { INCOMPLETE_SCAN, protectionLog } from "../../protocol/protections.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { INVALID_ARGUMENT, UNAVAILABLE } from "../../protocol/status.ts";
import { regionErrorReply, staleCommand } from "../../region/errors.ts";
import type { AdmittedWaiter } from "../admission/entry.ts";
import type { AdmissionQueue } from "../admission/queue.ts";
import type { Timers } from "../ports.ts";
import { scanAcrossRegions } from "./across-regions.ts";
import { isCurrent, Routes, startOf } from "./routes.ts";
import { borderAbove, type SplitPorts, TopRegion } from "./top-region.ts";

export interface ScanPorts extends SplitPorts {
  readonly timers: Timers;
  log(effect: LogEffect): void;
}

/** A client's call. */
interface Scan<Request> {
  readonly method: "RawScan" | "KvScan";
  readonly request: Request;
  readonly queue: Pick<AdmissionQueue, "admit">;
  readonly waiter: AdmittedWaiter;
  readonly traits: Traits;
}

/** Stands for the top, as the exclusive upper end of a reverse scan. */
const ABOVE_ALL_KEYS = "\xff".repeat(16 << 10) as Key;

/** The greatest limit of a raw scan that the Rust client accepts. */
const RUST_MAX_LIMIT = 10_240;

const NEW_ROUTE = "get a key of the range or connect again, which renews the client's route";
const GIVE_END = "give the range an end, and scan forwards";
const SEVERAL_REGIONS = "this client cannot scan that range, which has several regions";

export class ScanGuard {
  readonly #ports: ScanPorts;
  readonly #routes = new Routes();
  readonly #top: TopRegion;

  constructor(ports: ScanPorts) {
    this.#ports = ports;
    this.#top = new TopRegion(ports);
  }

  /** Takes the place of `queue.admit` for every unary call of a client that has traits. */
  admit(
    queue: Scan<unknown>["queue"],
    call: TikvCall,
    waiter: AdmittedWaiter,
    traits: Traits,
  ): void {
    const { method, request } = call;
    // Any call may be the last that uses a route while it is current.
    if (traits.ignoresScanErrors && "context" in request) this.#endOf(request.context);
    // The loop that ignores errors cannot scan in reverse.
    if (method === "RawScan" && traits.ignoresScanErrors && !request.reverse)
      this.#withoutRegionErrors({ method, request, queue, waiter, traits });
    else if (method === "RawScan" && traits.stopsAtFirstRegion && this.#mayContinue(request))
      this.#withoutRepeats({ method, request, queue, waiter, traits });
    else if (method === "RawScan" && traits.misreadsOpenEnds)
      this.#withOpenEnds({ method, request, queue, waiter, traits });
    else if (method === "KvScan" && traits.dropsLastRegion)
      this.#belowLastRegion({ method, request, queue, waiter, traits });
    else if (method === "KvScan" && traits.scansDownFromEmptyKey && isFromEmptyKey(request)) {
      this.#note("scansDownFromEmptyKey");
      queue.admit(method, { ...request, startKey: ABOVE_ALL_KEYS }, waiter);
    } else queue.admit(method, request, waiter);
  }

  /** Answers for the range that the client's route had, from whichever replicas now have it. */
  #withoutRegionErrors(scan: Scan<RawScanRequest>): void {
    const { request, traits } = scan;
    const routeEnd = this.#endOf(request.context);
    if (!isCurrent(this.#ports.state(), request.context)) this.#note("ignoresScanErrors");
    const isOpen = request.endKey === EMPTY_KEY;
    const isCut =
      routeEnd !== undefined && routeEnd !== EMPTY_KEY && (isOpen || routeEnd < request.endKey);
    const covered = isCut ? { ...request, endKey: routeEnd } : request;
    this.#across(scan, covered, "ignoresScanErrors", NEW_ROUTE, (kvs) => {
      if (kvs.length >= request.limit) answer(scan, kvs);
      else if (routeEnd === undefined && kvs.length > 0)
        fail(scan, "the client's route is outdated", NEW_ROUTE);
      else if (!isOpen && (routeEnd ?? EMPTY_KEY) === EMPTY_KEY) this.#forEitherLoop(scan, kvs);
      else if (isOpen && isCut && !traits.continuesOpenScans) this.#upwards(scan, kvs, routeEnd);
      else answer(scan, kvs);
    });
  }

  /**
   * Answers from a route that may have no end, with both the keys and a region error. One loop
   * ignores the error, and is done. The other would start again at the first key: it drops the
   * keys, and renews its route. The reply does not wait for the split, which needs PD.
   */
  #forEitherLoop({ request, waiter }: Scan<RawScanRequest>, kvs: readonly KvPair[]): void {
    const { context, startKey, endKey } = request;
    const border = borderAbove([startKey, endKey]);
    if (border !== undefined && startOf(this.#ports.state(), context) !== undefined)
      this.#top.split(context, border, () => undefined);
    waiter.answered(RawScanResponse.make({ kvs, regionError: staleCommand() }));
  }

  /** Whether a correct client would send this request next, after a reply of `#upwards`. */
  #mayContinue({ context, startKey, endKey, reverse, limit }: RawScanRequest): boolean {
    if (reverse || endKey !== EMPTY_KEY || startKey === EMPTY_KEY) return false;
    return limit < RUST_MAX_LIMIT && startKey === startOf(this.#ports.state(), context);
  }

  /**
   * Refuses the request if the client may have its keys already. It then has all keys of the range,
   * and has subtracted their number from a limit of at most `RUST_MAX_LIMIT`.
   */
  #withoutRepeats(scan: Scan<RawScanRequest>): void {
    const limit = RUST_MAX_LIMIT - scan.request.limit + 1;
    const count = { ...scan.request, limit, keyOnly: true };
    this.#across(scan, count, "stopsAtFirstRegion", GIVE_END, ({ length }) => {
      if (length === 0 || length >= limit) this.#withOpenEnds(scan);
      else fail(scan, "the range starts at a region's border, and might repeat keys", GIVE_END);
    });
  }

  /** The client handles region errors, so its request first goes to the store as it is. */
  #withOpenEnds(scan: Scan<RawScanRequest>): void {
    const { request } = scan;
    const { startKey, endKey, reverse, limit, context } = request;
    askRaw(scan, request, (response) => {
      const { regionError, kvs } = response;
      const leavesRegion = reverse && regionError?.keyNotInRegion !== undefined;
      if ((regionError !== undefined && !leavesRegion) || kvs.length >= limit)
        return scan.waiter.answered(response);
      const routeEnd = this.#endOf(context);
      const isOpen = (reverse ? startKey : endKey) === EMPTY_KEY;
      if (routeEnd === undefined) repeat(scan);
      else if (reverse && (isOpen || leavesRegion)) this.#downwards(scan, routeEnd);
      else if (isOpen && routeEnd !== EMPTY_KEY) this.#upwards(scan, kvs, routeEnd);
      else if (!isOpen && routeEnd === EMPTY_KEY)
        this.#split(scan, [startKey, endKey], "misreadsOpenEnds");
      else scan.waiter.answered(response);
    });
  }

  /** Continues a scan without an end, which has found `first` in the client's region. */
  #upwards(scan: Scan<RawScanRequest>, first: readonly KvPair[], routeEnd: Key): void {
    const { request, traits } = scan;
    const rest = { ...request, startKey: routeEnd, limit: request.limit - first.length };
    this.#across(scan, rest, "misreadsOpenEnds", GIVE_END, (kvs) => {
      if (kvs.length === 0) return answer(scan, first);
      this.#note(traits.stopsAtFirstRegion ? "stopsAtFirstRegion" : "misreadsOpenEnds");
      const stops = traits.stopsAtFirstRegion && request.limit <= RUST_MAX_LIMIT;
      if (stops || kvs.length >= rest.limit) answer(scan, [...first, ...kvs]);
      else fail(scan, SEVERAL_REGIONS, GIVE_END);
    });
  }

  /**
   * The defective client asks the lowest region first, and goes on upwards if the range has an
   * upper end. A correct one begins in the last region, and goes on below it.
   */
  #downwards(scan: Scan<RawScanRequest>, routeEnd: Key): void {
    const { request, traits } = scan;
    const isOpen = isFromEmptyKey(request);
    const routeStart = startOf(this.#ports.state(), request.context);
    if (routeStart === undefined) return repeat(scan);
    const isLast = isOpen && routeEnd === EMPTY_KEY;
    const stops = isLast || (isOpen && traits.stopsAtFirstRegion);
    const endKey = isLast && request.endKey < routeStart ? routeStart : request.endKey;
    const whole = isOpen ? { ...request, startKey: ABOVE_ALL_KEYS, endKey } : request;
    this.#note("misreadsOpenEnds");
    this.#across(scan, whole, "misreadsOpenEnds", GIVE_END, (kvs) => {
      if (stops || kvs.length >= request.limit) answer(scan, kvs);
      else fail(scan, SEVERAL_REGIONS, GIVE_END);
    });
  }

  /** The request does not say whether the scan has an end. A full reply is never the last. */
  #belowLastRegion(scan: Scan<ScanRequest>): void {
    const { request, waiter } = scan;
    ask(scan, request, (given) => {
      const response = given as ScanResponse;
      const { pairs } = response;
      const isDroppable = pairs.length > 0 && pairs.length < request.limit;
      // The client asks again after it has resolved a lock.
      if (!isDroppable || pairs.some(({ error }) => error !== undefined))
        return waiter.answered(response);
      const routeEnd = this.#endOf(request.context);
      if (routeEnd === undefined) repeat(scan);
      else if (routeEnd === EMPTY_KEY) this.#split(scan, [pairs.at(-1)!.key], "dropsLastRegion");
      else waiter.answered(response);
    });
  }

  #split(
    scan: Scan<RawScanRequest | ScanRequest>,
    keys: readonly Key[],
    trait: keyof Traits,
  ): void {
    this.#note(trait);
    const border = borderAbove(keys);
    if (border === undefined)
      fail(scan, "a key begins with too many bytes 0xff", "end the range earlier");
    else this.#top.split(scan.request.context, border, (error) => repeat(scan, error));
  }

  #across(
    scan: Scan<RawScanRequest>,
    request: RawScanRequest,
    trait: keyof Traits,
    remedy: string,
    done: (kvs: readonly KvPair[]) => void,
  ): void {
    scanAcrossRegions(
      {
        timers: this.#ports.timers,
        state: () => this.#ports.state(),
        ask: (part, answered) => askRaw(scan, part, answered),
        fail: (cause) => {
          this.#note(trait);
          fail(scan, cause, `if that lasts, ${remedy}`);
        },
      },
      request,
      done,
    );
  }

  #endOf(context: Context | undefined): Key | undefined {
    return this.#routes.endOf(this.#ports.state(), context);
  }

  #note(trait: keyof Traits): void {
    this.#ports.log(protectionLog(trait));
  }
}

const isFromEmptyKey = ({ reverse, startKey }: RawScanRequest | ScanRequest): boolean =>
  reverse && startKey === EMPTY_KEY;

function ask(
  { method, queue, waiter }: Scan<unknown>,
  request: unknown,
  answered: (response: unknown) => void,
): void {
  if (waiter.ended) return;
  queue.admit(method, request, {
    call: waiter.call,
    timeoutMs: waiter.timeoutMs,
    get ended() {
      return waiter.ended;
    },
    // The client's call is cancelled by the ticket of its latest request.
    get ticket() {
      return waiter.ticket;
    },
    set ticket(ticket) {
      waiter.ticket = ticket;
    },
    answered,
    refused: (code, message) => waiter.refused(code, message),
  });
}

/** Fails the call if a pair has an error, because clients with traits would see an empty key. */
const askRaw = (
  scan: Scan<RawScanRequest>,
  request: RawScanRequest,
  answered: (response: RawScanResponse) => void,
): void =>
  ask(scan, request, (given) => {
    const response = given as RawScanResponse;
    const error = response.kvs[0]?.error;
    if (error === undefined) answered(response);
    else scan.waiter.refused(INVALID_ARGUMENT, error.abort);
  });

const answer = ({ waiter }: Scan<RawScanRequest>, kvs: readonly KvPair[]): void =>
  waiter.answered(RawScanResponse.make({ kvs }));

const repeat = ({ method, waiter }: Scan<unknown>, error = staleCommand()): void =>
  waiter.answered(regionErrorReply(method, error).response);

const fail = ({ waiter }: Scan<unknown>, cause: string, remedy: string): void =>
  waiter.refused(UNAVAILABLE, `${INCOMPLETE_SCAN}: ${cause}; ${remedy}`);
