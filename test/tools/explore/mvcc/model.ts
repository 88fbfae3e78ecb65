/**
 * The states of transactions on two regions of one key each, beside resolvers, a reader and a round
 * of GC. Timestamps are consecutive integers, so a calculated one can equal the oracle's next.
 */
import { tell } from "../../../rig/mvcc/words.ts";
import { cached, type Numbered, Numbering } from "../numbering.ts";
import { type Model, type Offer, Violation } from "../search.ts";
import { checkCommitsAbove, checkSettled } from "./isolation.ts";
import { FIRST_TS, newRegion, type Region, type Response, serve } from "./region.ts";
import {
  needsTimestamp,
  newTransaction,
  onResponse,
  onTimestamp,
  type Plan,
  type Request,
  statusRequest,
  type Transaction,
} from "./transaction.ts";

export interface MvccBounds {
  readonly plans: readonly Plan[];
  /** Whether there is a reader of both keys, and a round of GC. */
  readonly reads?: boolean;
  readonly collects?: boolean;
}

export interface Database {
  readonly regions: readonly Numbered<Region>[];
  readonly txns: readonly Numbered<Transaction>[];
  readonly lastTs: number;
  /** The timestamps of the reader and of GC; 0 until they begin. */
  readonly readTs: number;
  readonly gcTs: number;
  /** How many regions GC has found without a lock. */
  readonly scanned: number;
}

/** The result of a request, and what the response does to each transaction that has got it. */
interface Served {
  readonly region: Numbered<Region>;
  readonly response: Response;
  readonly reactions: Map<number, Numbered<Transaction>>;
}

const KEYS = ["a", "b"];
const OF_RESOLVERS = /^(status|secondaries|resolve|unlock)/;
/** A status, the secondary, a status after a fallback, and the resolution. */
const RESOLVER_ROUNDS = 4;
/** Above all other timestamps. */
const LATE_TS = 30;

export class MvccModel implements Model<Database> {
  readonly initial: Database;
  readonly reached: Set<string> = new Set();
  readonly #bounds: MvccBounds;
  readonly #regions = new Numbering<Region>();
  readonly #txns = new Numbering<Transaction>();
  /** The served requests, by the region's number and the request. */
  readonly #served: Map<string, Served>[] = [];
  /** By the number of a transaction and the timestamp that it gets. */
  readonly #stamped = new Map<number, Numbered<Transaction>>();
  readonly #settled = new Set<string>();

  constructor(bounds: MvccBounds) {
    this.#bounds = bounds;
    const regions = KEYS.map((key) => this.#regions.of(newRegion(key)));
    const txns = bounds.plans.map((plan) => this.#txns.of(newTransaction(plan)));
    this.initial = { regions, txns, lastTs: FIRST_TS, readTs: 0, gcTs: 0, scanned: 0 };
  }

  keyOf({ regions, txns, lastTs, readTs, gcTs, scanned }: Database): string {
    const numbers = [lastTs, readTs, gcTs, scanned];
    for (const list of [regions, txns]) for (const { number } of list) numbers.push(number);
    return numbers.join();
  }

  /** If all clients died now, resolvers would remove every lock, and each key could be written. */
  check(state: Database): void {
    let db = state;
    for (let round = 0; db.regions.some(({ value }) => value.isLocked); round++) {
      if (round === RESOLVER_ROUNDS) throw new Violation("progress", "resolvers leave a lock");
      for (const [at, { value }] of db.txns.entries()) {
        for (const request of value.sent)
          if (OF_RESOLVERS.test(request.line)) db = this.#deliver(db, request, at);
      }
    }
    const key = this.keyOf(db);
    if (this.#settled.has(key)) return;
    this.#settled.add(key);
    const regions = db.regions.map(({ value }) => value);
    for (const { value } of db.txns) checkSettled(value, regions);
    for (const one of KEYS) {
      const { response } = this.#serve(db, {
        key: one,
        line: `prewrite @${LATE_TS} put:${one}=new`,
      });
      if (response.errors!.length > 0) throw new Violation("progress", `${one} cannot be written`);
    }
    if (db.txns.every(({ value }) => (value.outcome ?? 0) > 0)) this.reached.add("all commit");
  }

  transitions(db: Database, offer: Offer<Database>): void {
    const { readTs } = db;
    const lastTs = db.lastTs + 1;
    for (const [at, { number, value: txn }] of db.txns.entries()) {
      if (needsTimestamp(txn)) {
        const next = cached(this.#stamped, number * LATE_TS + lastTs, () =>
          this.#txns.of(onTimestamp(txn, lastTs)),
        );
        offer(
          () => `client ${at + 1} gets the timestamp ${lastTs}`,
          () => ({ ...db, lastTs, txns: db.txns.with(at, next) }),
        );
      }
      for (const request of txn.sent) {
        this.#offerRequest(db, request, offer, at);
        // A repeated prewrite must report the same commit ts as one whose response was lost.
        const isCalculating = txn.phase === "prewriting" && txn.plan.commit !== "two_phase";
        if (isCalculating && request.line.startsWith("prewrite"))
          this.#offerRequest(db, request, offer);
      }
      if (txn.sent.length > 0 && txn.startTs < readTs)
        this.#offerRequest(db, statusRequest(txn, `caller=${readTs} now=${readTs}`), offer, at);
    }
    if (readTs > 0) {
      for (const key of KEYS) this.#offerRequest(db, { key, line: `get @${readTs} ${key}` }, offer);
    } else if (this.#bounds.reads === true) {
      offer(
        () => `the reader gets the timestamp ${lastTs}`,
        () => ({ ...db, lastTs, readTs: lastTs }),
      );
    }
    if (this.#bounds.collects === true) this.#offerCollection(db, offer);
  }

  /** GC finds each region without an old lock once. Each then learns the safe point by itself. */
  #offerCollection(db: Database, offer: Offer<Database>): void {
    const { gcTs, scanned, lastTs } = db;
    if (gcTs === 0) {
      // A safe point is calculated from the time, so it may equal a timestamp of the oracle.
      for (const ts of lastTs > FIRST_TS ? [lastTs, lastTs + 1] : [])
        offer(
          () => `GC chooses the safe point ${ts}`,
          () => ({ ...db, gcTs: ts, lastTs: ts }),
        );
    } else if (scanned < KEYS.length) {
      const scan = { key: KEYS[scanned]!, line: `locks @${gcTs}` };
      offer(
        () => `GC scans the locks of ${scan.key}`,
        () => {
          const isClear = this.#serve(db, scan).response.locks!.length === 0;
          return { ...this.#deliver(db, scan), scanned: scanned + Number(isClear) };
        },
      );
    } else {
      for (const key of KEYS)
        this.#offerRequest(db, { key, line: `gc @${gcTs} limit=1 ${key}` }, offer);
    }
  }

  #offerRequest(db: Database, request: Request, offer: Offer<Database>, to?: number): void {
    let response: Response | undefined;
    offer(
      () => `${request.line}${response === undefined ? "" : ` => ${tell(response)}`}`,
      () => {
        ({ response } = this.#serve(db, request));
        return this.#deliver(db, request, to);
      },
    );
  }

  /** The transaction at `to` gets the response. */
  #deliver(db: Database, request: Request, to?: number): Database {
    const { region, response, reactions } = this.#serve(db, request);
    const at = KEYS.indexOf(request.key);
    if (db.scanned === KEYS.length) checkCommitsAbove(db.gcTs, db.regions[at]!.value, region.value);
    const next = region === db.regions[at] ? db : { ...db, regions: db.regions.with(at, region) };
    if (to === undefined) return next;
    const before = db.txns[to]!;
    const txn = cached(reactions, before.number * LATE_TS + (request.minCommitTs ?? 0), () =>
      this.#txns.of(onResponse(before.value, request, response, region.value.safePoint)),
    );
    return txn === before ? next : { ...next, txns: db.txns.with(to, txn) };
  }

  #serve(db: Database, { key, line }: Request): Served {
    const { number, value: before } = db.regions[KEYS.indexOf(key)]!;
    return cached((this.#served[number] ??= new Map<string, Served>()), line, () => {
      const [after, response] = serve(before, line);
      if (line.startsWith("gc") && after.records.length < before.records.length)
        this.reached.add("GC removes a record");
      if (line.startsWith("resolve") && after.commits.length > before.commits.length)
        this.reached.add("a resolver commits");
      if (line.includes(" sync ")) this.reached.add("a resolver meets a fallback");
      if (response.error?.commitTsExpired !== undefined)
        this.reached.add("a reader pushes a commit");
      return { region: this.#regions.of(after), response, reactions: new Map() };
    });
  }
}
