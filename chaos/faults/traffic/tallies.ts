/** Counts the requests of one run for its coverage. */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { isReadOrLock } from "../../../sim/frontends/proptest/calls/catalog.ts";
import { type Coverage, MAX_SORTS, type Operation, type Tally } from "./coverage.ts";
import { remember } from "../../bounded.ts";
import { traceOf } from "./own-calls.ts";
import { shapeOfKey } from "./sorts.ts";
import { shownKeys, type Target } from "./targets.ts";

/** Mutable. What has become of one commit, write or read. */
interface Fate {
  isFaulted: boolean;
  isSeen: boolean;
  readonly sorts: Set<string>;
}

type Counts = { -readonly [Name in keyof Tally]: number };

/** A program's calls that no fault is aimed at. */
const IMMUNE: readonly TikvCall["method"][] = [
  "KvBufferBatchGet",
  "KvDeleteRange",
  "KvFlush",
  "RawBatchScan",
  "RawChecksum",
  "UnsafeDestroyRange",
];

export class Tallies {
  readonly #counts: Readonly<Record<Operation, Counts>> = {
    commit: { total: 0, faulted: 0, seen: 0 },
    write: { total: 0, faulted: 0, seen: 0 },
    read: { total: 0, faulted: 0, seen: 0 },
  };
  /** By operation and shape of a key, whether such a request has met a fault. */
  readonly #sorts = new Map<string, boolean>();
  #hasMoreSorts = false;
  /** All prewrites and the commit request of a transaction share one entry. */
  readonly #fates = new WeakMap<object, Fate>();
  /** The raw calls whose last attempt has failed, so that their client may repeat it. */
  readonly #unfinished = new Map<string, Fate>();

  /** For each request of the program. Its first count must precede its other notes. */
  noteRequest(target: Target): void {
    const owner = ownerOf(target);
    const fate = this.#fates.get(owner) ?? this.#repeated(target) ?? this.#begin(target);
    this.#fates.set(owner, fate);
    const [{ kind }, keys] = [target.request, shownKeys(target)];
    // A commit request repeats the keys of the prewrites, and those that were only locked.
    if (kind === "commit" && fate.sorts.size > 0) return;
    const name = kind === "scan" ? "scan from" : `${operationOf(target)} of`;
    for (const key of keys.length === 0 ? [EMPTY_KEY] : keys) {
      const sort = `${name} ${shapeOfKey(target, key) || "no key"}`;
      if (this.#noteSort(sort, fate.isFaulted)) fate.sorts.add(sort);
    }
  }

  /** For any call, so that the coverage also has the sorts that can meet no fault. */
  noteIfImmune({ exchange: { call } }: Target): void {
    if (IMMUNE.includes(call.method)) this.#noteSort(`${call.method}, which gets no faults`, false);
  }

  noteFault(target: Target): void {
    const fate = this.#fates.get(ownerOf(target))!;
    if (!fate.isFaulted) this.#counts[operationOf(target)].faulted += 1;
    fate.isFaulted = true;
    for (const sort of fate.sorts) this.#sorts.set(sort, true);
  }

  /** Whether the call has failed for the program. A later answer to a repeat can correct it. */
  noteSeen(target: Target, isSeen: boolean): void {
    const fate = this.#fates.get(ownerOf(target))!;
    this.#counts[operationOf(target)].seen += Number(isSeen) - Number(fate.isSeen);
    fate.isSeen = isSeen;
  }

  /** For each answer. Unless it `isFinal`, the client repeats the request. */
  noteAnswer(target: Target, isFinal: boolean): void {
    const fate = isFinal || target.txn !== undefined ? undefined : this.#fates.get(target);
    if (fate?.isSeen === false) remember(this.#unfinished, callOf(target), fate);
  }

  get coverage(): Coverage {
    const operations = structuredClone(this.#counts);
    return { operations, sorts: new Map(this.#sorts), hasMoreSorts: this.#hasMoreSorts };
  }

  #begin(target: Target): Fate {
    this.#counts[operationOf(target)].total += 1;
    return { isFaulted: false, isSeen: false, sorts: new Set() };
  }

  #repeated(target: Target): Fate | undefined {
    const fate = this.#unfinished.get(callOf(target));
    this.#unfinished.delete(callOf(target));
    return fate;
  }

  /** Returns whether the sort has room. */
  #noteSort(sort: string, isFaulted: boolean): boolean {
    const hasRoom = this.#sorts.has(sort) || this.#sorts.size < MAX_SORTS;
    if (hasRoom) this.#sorts.set(sort, isFaulted || this.#sorts.get(sort) === true);
    else this.#hasMoreSorts = true;
    return hasRoom;
  }
}

function operationOf(target: Target): Operation {
  if (isReadOrLock(target.request)) return "read";
  return target.request.kind === "write" ? "write" : "commit";
}

const ownerOf = (target: Target): object =>
  (operationOf(target) === "commit" ? target.txn : undefined) ?? target;

const callOf = ({ identity, exchange }: Target): string => identity + (traceOf(exchange) ?? "");
