/**
 * One coprocessor request, run a slice at a time. A job is mutable: copying open cursors and hash
 * tables at every step would cost more than the work. It reads only its snapshot, so its response
 * is a function of the request and the environment.
 */
import { AssertionError } from "../base/assert.ts";
import { EMPTY_KEY, hex, keyAfter, type Key } from "../base/bytes.ts";
import { hullOf, isEmptyRange, type KeyRange } from "../base/range.ts";
import { REFUSE } from "../mvcc/command/refuse.ts";
import { encodeBound } from "../mvcc/keys.ts";
import { keyErrorOf } from "../mvcc/refusal.ts";
import { type Request, Response } from "../protocol/gen/coprocessor.ts";
import { ExecDetailsV2, ScanDetailV2, TimeDetailV2, APIVersion } from "../protocol/gen/kvrpcpb.ts";
import { SelectResponse } from "../protocol/gen/tipb.ts";
import { LOOKUP_WORK } from "../storage/read-budget.ts";
import { analyze } from "./analyze/analyze.ts";
import { checksum } from "./checksum.ts";
import { BATCH_ROWS } from "./executors/batch.ts";
import type { Steps } from "./evaluation/budget.ts";
import type { EvalPorts } from "./expression/ports.ts";
import { reject, RequestFailure } from "./failure.ts";
import { type Environment, type Handler, RequestType } from "./handler.ts";
import { Meter, OutOfMemory } from "./meter.ts";
import { Query, wireError } from "./query.ts";
import { SqlError } from "./types/errors.ts";
import { PREFIX_BYTES } from "../base/keyspace.ts";

/** Batches double from here, so that a small LIMIT reads little. */
const FIRST_BATCH_ROWS = 32;
/** A page ends once the request holds this much memory. */
const PAGE_BYTES = 8 << 20;
/** An estimate of what open cursors and the last batch keep in memory. */
const SCAN_BYTES = 512 << 10;

/** A request that makes its rows this many times larger fails, rather than have tiny regions. */
const MAX_GROWTH = 16;

/** A store gets this from its driver, so an embedded database does not load the coprocessor. */
export type Coprocessor = (request: Request, environment: Omit<Environment, "ports">) => Job;

export const coprocessorOf =
  (ports: EvalPorts): Coprocessor =>
  (request, environment) =>
    new Job(request, { ...environment, ports });

export class Job {
  readonly #meter: Meter;
  readonly request: Request;
  /** An error that ended the job and that no request should cause. The store logs it. */
  fault: Error | undefined;
  /** If the job has run out of memory, the size of the regions in which it would not have. */
  fittingBytes: number | undefined;
  readonly #environment: Environment;
  /**
   * The length of the keyspace prefix. Handlers get table keys without the prefix, except for
   * checksums, which cover it.
   */
  readonly #prefixBytes: number;
  #steps: Steps<Response> | undefined;
  #elapsedNs = 0;
  /** The total size of the stored values in the current batch. */
  #batchBytes = 0;
  #batchRows = FIRST_BATCH_ROWS;
  #rows = 0;
  #rowBytes = 0;
  /** What has been scanned, if the scan ended early. */
  #page: KeyRange | undefined;

  constructor(request: Request, environment: Environment) {
    this.request = request;
    const hasKeyspace = request.context?.apiVersion === APIVersion.V2;
    this.#prefixBytes = hasKeyspace && request.tp !== RequestType.Checksum ? PREFIX_BYTES : 0;
    // Index lookups build keys without a prefix. TiDB reads the rows that they leave out.
    this.#environment = hasKeyspace ? { ...environment, mayLookUp: () => false } : environment;
    this.#meter = new Meter(environment.maxBytes);
  }

  /** Returns the work that the last slice has done. */
  get work(): number {
    return Math.max(this.#meter.work, this.#meter.budget.spent);
  }

  get heldBytes(): number {
    const { bytes, planBytes, budget } = this.#meter;
    const compiledBytes = planBytes + budget.patternBytes + budget.patternCacheBytes;
    return Math.max(SCAN_BYTES, 2 * this.#batchBytes) + bytes + compiledBytes;
  }

  /** Does about `sliceWork`. Returns the response when the job is complete. */
  run(sliceWork: number, elapsedMs: number): Response | undefined {
    this.#elapsedNs = Math.round(elapsedMs * 1e6);
    this.#meter.work = 0;
    this.#meter.budget.startSlice(sliceWork);
    try {
      return (this.#steps ??= this.#execute(sliceWork)).next().value;
    } catch (error) {
      return this.#failure(error);
    }
  }

  *#execute(sliceWork: number): Steps<Response> {
    const meter = this.#meter;
    const handler = this.#start();
    if (meter.budget.endRow(0)) yield;
    while (this.#wantsRows(handler)) {
      meter.work += LOOKUP_WORK;
      yield* this.#scan(handler, sliceWork);
      if (this.work >= sliceWork || this.#environment.attempt?.hasMissed === true) yield;
    }
    yield* handler.flush?.() ?? [];
    for (;;) {
      meter.work += LOOKUP_WORK;
      const data = handler.finish(this.#elapsedNs);
      if (data !== undefined) return this.#response(handler, data, this.#elapsedNs);
      if (this.work >= sliceWork) yield;
    }
  }

  #start(): Handler {
    const request = this.request;
    checkRanges(request.ranges, this.#environment.bounds);
    this.#meter.work += 16 * (LOOKUP_WORK + request.data.length);
    switch (request.tp) {
      case RequestType.Query:
        return new Query(request, this.#environment, this.#meter);
      case RequestType.Analyze:
        return analyze(request, this.#environment, this.#meter);
      case RequestType.Checksum:
        return checksum(request, this.#environment);
      default:
        return reject(`coprocessor requests of type ${request.tp} are not supported`);
    }
  }

  #wantsRows(handler: Handler): boolean {
    return this.#page === undefined && !handler.scanner.isDone && handler.isSatisfied !== true;
  }

  *#scan(handler: Handler, sliceWork: number): Steps {
    const { scanner, rowWork } = handler;
    const { pairs } = scanner;
    const meter = this.#meter;
    meter.work += scanner.next(
      Math.min(this.#batchRows, Math.ceil(sliceWork / rowWork)),
      sliceWork,
    );
    if (pairs.count === 0) return;
    this.#batchRows = Math.min(2 * this.#batchRows, BATCH_ROWS);
    this.#rows += pairs.count;
    this.#rowBytes += pairs.keys.length + pairs.valueBytes;
    meter.work += pairs.count * rowWork + (pairs.valueBytes >> 1);
    if (this.#prefixBytes > 0) pairs.stripPrefixes(this.#prefixBytes);
    this.#batchBytes = pairs.valueBytes;
    yield* handler.consume() ?? [];
    if (!this.#wantsRows(handler) || !this.#isPageFull(handler)) return;
    const { start, end } = hullOf(this.request.ranges);
    const last = (start.slice(0, this.#prefixBytes) + pairs.key(pairs.count - 1)) as Key;
    this.#page = scanner.isDescending ? { start: last, end } : { start, end: keyAfter(last) };
  }

  #isPageFull({ resultRows }: Handler): boolean {
    const { pagingSize, pagingSizeBytes, maxKeysRead } = this.request;
    if (resultRows === undefined) return false;
    // TiDB fails the statement when it sees that the count exceeds its limit.
    if (maxKeysRead > 0n && this.#rows > maxKeysRead) return true;
    if (pagingSizeBytes > 0n && this.#rowBytes >= pagingSizeBytes) return true;
    if (pagingSize === 0n) return false;
    return (
      resultRows >= pagingSize ||
      this.#meter.bytes >= Math.min(PAGE_BYTES, this.#meter.maxBytes / 4)
    );
  }

  #response({ scanner }: Handler, data: Uint8Array, elapsedNs: number): Response {
    const execDetailsV2 = ExecDetailsV2.make({
      scanDetailV2: ScanDetailV2.make({
        processedVersions: this.#rows,
        processedVersionsSize: this.#rowBytes,
        totalVersions: scanner.records,
      }),
      timeDetailV2: TimeDetailV2.make({ processWallTimeNs: elapsedNs }),
    });
    this.#meter.work += data.length;
    return Response.make({ data, range: this.#page, execDetailsV2 });
  }

  #fittingBytes(): number | undefined {
    const { maxBytes } = this.#meter;
    const isSplittable = this.#rows > 1 && this.#rowBytes * MAX_GROWTH >= maxBytes;
    return isSplittable ? Math.min(this.#rowBytes, maxBytes) : undefined;
  }

  /**
   * Plans and stored rows both come from clients, and a job changes nothing but itself. So every
   * error other than a failed assertion fails only the request.
   */
  #failure(error: unknown): Response {
    if (!(error instanceof Error) || error instanceof AssertionError) throw error;
    if (error instanceof OutOfMemory) this.fittingBytes = this.#fittingBytes();
    if (error instanceof RequestFailure && error.refusal !== undefined)
      return REFUSE.Coprocessor(keyErrorOf(error.refusal));
    if (error instanceof SqlError && this.request.tp === RequestType.Query) {
      return Response.make({
        data: SelectResponse.encode(SelectResponse.make({ error: wireError(error) })),
      });
    }
    if (error instanceof RequestFailure || error instanceof SqlError)
      return Response.make({ otherError: error.message });
    this.fault = error;
    return Response.make({ otherError: `the request cannot be evaluated: ${error.message}` });
  }
}

/** TiDB recognises the start of the message, and reloads its regions. */
function checkRanges(ranges: readonly KeyRange[], bounds: KeyRange): void {
  const hull = hullOf(ranges);
  const [start, end] = [encodeBound(hull.start), encodeBound(hull.end)];
  const endsInside = bounds.end === EMPTY_KEY || (end !== EMPTY_KEY && end <= bounds.end);
  if (isEmptyRange(hull) || (start >= bounds.start && endsInside)) return;
  reject(
    `Request range exceeds bound: [${hex(start)}, ${hex(end)}) is not within [${hex(bounds.start)}, ${hex(bounds.end)})`,
  );
}
