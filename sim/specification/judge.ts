/**
 * Judges a history by the manual. The host supplies the committed versions, because not every call
 * returns its commit timestamp. They are not trusted: each must be the write of a call, and each
 * result must follow from them.
 */
import type {
  Attempt,
  Entry,
  Flashback,
  History,
  Instant,
  RangeDeletion,
  Read,
  Version,
  Watch,
} from "./history.ts";
import { agree, ascending, isExpired, Model, show } from "./model.ts";

const NEVER = 1n << 64n;
/** A value lives as long as was asked, within this. */
const EXPIRY_PRECISION_MS = 1000;
/** The most that one transaction of `deleteRange` takes, when the stores delete the keys. */
const DELETE_RANGE_KEYS = 2048;

/** The first problem. `hasTrueClocks` is false if the clocks of PD were made wrong. */
export function judge(
  history: History,
  versions: readonly Version[],
  hasTrueClocks: boolean,
): string | undefined {
  return new Judge(history, versions, hasTrueClocks).problem();
}

class Judge {
  readonly #history: History;
  readonly #versions: readonly Version[];
  readonly #hasTrueClocks: boolean;
  readonly #model: Model;
  /** By number of entries: the greatest timestamp that a call among them has had. */
  readonly #floors: bigint[] = [0n];
  /** By number of entries: the least new timestamp that was requested then or later. */
  readonly #ceilings: bigint[];
  /** By version, how many calls may have written it. */
  readonly #writers = new Map<Version, number>();

  constructor(history: History, versions: readonly Version[], hasTrueClocks: boolean) {
    [this.#history, this.#versions, this.#hasTrueClocks] = [history, versions, hasTrueClocks];
    this.#model = new Model(versions);
    const ceilings = Array<bigint>(history.entries.length + 2).fill(NEVER);
    for (const entry of history.entries) {
      if (entry.type === "timestamp" && entry.ts < ceilings[entry.span.start]!)
        ceilings[entry.span.start] = entry.ts;
    }
    for (let i = ceilings.length - 2; i >= 0; i--)
      if (ceilings[i + 1]! < ceilings[i]!) ceilings[i] = ceilings[i + 1]!;
    this.#ceilings = ceilings;
  }

  problem(): string | undefined {
    const { entries } = this.#history;
    for (const entry of entries) {
      const result = this.#judge(entry);
      if (typeof result === "string") return `${entry.what} ${result}`;
      const floor = this.#floors.at(-1)!;
      this.#floors.push(result !== undefined && result > floor ? result : floor);
    }
    for (const entry of entries) {
      const problem = entry.type === "deleteRange" ? this.#count(entry) : undefined;
      if (problem !== undefined) return `${entry.what} ${problem}`;
    }
    const unknown = this.#versions.find(
      (version) => !this.#writers.has(version) && !this.#history.foreign.has(version.key),
    );
    return (
      unknown && `${show([unknown])} is committed, but no call that may have committed wrote it`
    );
  }

  /** A problem, or a timestamp that no later call may precede. */
  #judge(entry: Entry): string | bigint | undefined {
    if (entry.type === "read") return this.#read(entry);
    if (entry.type === "attempt") return this.#attempt(entry);
    if (entry.type === "deleteRange") return this.#deletion(entry);
    if (entry.type === "watch") return this.#watch(entry);
    if (entry.type === "flashback") return this.#flashback(entry);
    const floor = this.#floors[entry.span.start]!;
    return entry.ts >= floor
      ? entry.ts
      : `has timestamp ${entry.ts}, after another call had ${floor}`;
  }

  /** The timestamps that a call can have had, both inclusive. */
  #window({ ts, span }: Instant): [low: bigint, high: bigint] {
    return ts === undefined ? [this.#floors[span.start]!, this.#ceilings[span.end + 1]!] : [ts, ts];
  }

  #read(read: Read): string | bigint | undefined {
    const model = this.#model;
    const [low, high] = this.#window(read.at);
    if (read.ignoresLocks === true) return this.#readCommitted(read, low, high);
    const ts = model.instantOf(read, low, high);
    if (ts === undefined) {
      const expected = show(model.expected(read, low));
      const later = high > low ? ` and no state up to ${high} matches` : "";
      return `returns ${show(read.seen)}, but ${low} has ${expected}${later}`;
    }
    return this.#lifeTime(read, ts) ?? ts;
  }

  /**
   * Such a read may miss a key's newest version, which can still be locked, but not the one before.
   */
  #readCommitted(read: Read, low: bigint, high: bigint): string | undefined {
    const model = this.#model;
    const keys = [...read.seen.map(({ key }) => key), ...model.keys((key) => covers(read, key))];
    for (const key of new Set(keys)) {
      const seen = read.seen.filter((pair) => pair.key === key);
      const newest = model.newest(key, low);
      const before = newest && model.newest(key, newest.commitTs - 1n);
      const isRight = (version: Version | undefined): boolean =>
        version?.value === undefined || isExpired(version, low)
          ? seen.length === 0
          : agree(seen, [version]) || (seen.length === 0 && isExpired(version, high));
      if (!read.has(key) || ![before, newest, ...model.between([key], low, high)].some(isRight))
        return `returns ${show(seen)} for ${show([newest ?? { key }])}`;
    }
    return undefined;
  }

  /** Whether values had expired is judged again by true time. */
  #lifeTime(read: Read, ts: bigint): string | undefined {
    const { span } = read.at;
    if (span === undefined || !this.#hasTrueClocks) return undefined;
    for (const key of this.#model.keys(read.has).filter((one) => covers(read, one))) {
      const version = this.#model.newest(key, ts);
      const life = this.#history.lives.get(version?.value ?? "");
      if (version === undefined || life === undefined) continue;
      const isGone = isExpired(version, ts);
      const ageMs = isGone ? span.endMs - life.span.startMs : span.startMs - life.span.endMs;
      if ((isGone ? life.ms - ageMs : ageMs - life.ms) <= EXPIRY_PRECISION_MS) continue;
      const state = isGone ? "has expired" : "is still there";
      return `finds that ${show([version])}, written for ${life.ms} ms, ${state} after ${Math.round(ageMs)} ms`;
    }
    return undefined;
  }

  #attempt(attempt: Attempt): string | bigint | undefined {
    const { outcome, span, writes, startTs } = attempt;
    if (outcome === "failed") return undefined;
    const [floor, ceiling] = this.#window({ span });
    const high = outcome === "unknown" ? NEVER : ceiling;
    // Another call may have written equal values earlier. If none has, they remain unexplained.
    const earliest = outcome === "unknown" ? this.#floors[attempt.commitStart ?? 0]! : 0n;
    const written = this.#model.between(writes.keys(), startTs ?? floor, high).filter((version) => {
      if (version.commitTs < earliest) return false;
      const { value, expires } = writes.get(version.key)!;
      const isThen = version.commitTs === (attempt.commitTs ?? version.commitTs);
      return isThen && version.value === value && version.expiresAtMs > 0 === expires;
    });
    const needed = [...writes.keys()].filter((key) => !writes.get(key)!.isOptional);
    const commits = [...new Set(written.map(({ commitTs }) => commitTs))].filter((ts) =>
      needed.every((key) => written.some((one) => one.key === key && one.commitTs === ts)),
    );
    for (const version of written) if (commits.includes(version.commitTs)) this.#explain(version);
    if (outcome === "committed" && needed.length > 0 && commits.length === 0)
      return `is acknowledged, but of ${needed.length} writes from ${startTs ?? floor} to ${high} there are ${show(written)}`;
    const isUnique = needed.some((key) => writes.get(key)!.value);
    if (isUnique && commits.length > 1) return `is committed at ${commits.join(" and ")}`;
    const isCertain = isUnique || (outcome === "committed" && needed.length > 0);
    const commitTs =
      attempt.commitTs ?? (isCertain && commits.length === 1 ? commits[0] : undefined);
    const problem = commitTs === undefined ? undefined : this.#isolation(attempt, commitTs);
    if (problem !== undefined) return `commits at ${commitTs}, although ${problem}`;
    return outcome === "committed" && isCertain ? commits.sort(ascending)[0] : attempt.commitTs;
  }

  /** The table in `docs/build/isolation.md`. */
  #isolation(attempt: Attempt, commitTs: bigint): string | undefined {
    const { startTs, options, locks, reads, conditions, writes } = attempt;
    const floor = this.#floors[attempt.commitStart ?? 0]!;
    if (commitTs < floor) return `another call had ${floor} before the commit began`;
    if (startTs === undefined) return undefined;
    const model = this.#model;
    const isSerializable = (options.isolation ?? "serializable") === "serializable";
    const hasRead = (key: string): boolean =>
      options.isolation !== "read_committed" && reads.some((read) => covers(read, key));
    const guarded = [...locks].filter(
      ([key, { end }]) => end < Infinity && !writes.get(key)?.isOptional,
    );
    for (const [key, span] of guarded) {
      // To a pessimistic transaction, a key that was and is absent has not changed.
      const exists = [startTs, commitTs - 1n].some((ts) => model.visible(key, ts));
      const isFromStart =
        options.pessimistic !== true || (writes.has(key) && hasRead(key) && exists);
      const since = isFromStart ? startTs : this.#window({ span })[1];
      const [change] = model.between([key], since, commitTs - 1n);
      if (change !== undefined) return `${show([change])} came between`;
    }
    for (const [key, read] of conditions) {
      const [low, high] = this.#window(read.at);
      const last = model.newest(key, commitTs - 1n)?.commitTs ?? 0n;
      const from = last > low && options.pessimistic === true ? last : low;
      if (model.instantOf(read, from, high) === undefined)
        return `${read.what} needs ${show(read.seen)}, and there is ${show(model.expected(read, from))}`;
    }
    if (!isSerializable) return undefined;
    const [change] = model.between(model.keys(hasRead), startTs, commitTs - 1n);
    if (change !== undefined) return `it has read a key that became ${show([change])}`;
    const expired = [...reads, ...conditions.values()]
      .flatMap(({ seen, own }) => seen.filter(({ key }) => own?.has(key) !== true))
      .flatMap(({ key }) => model.newest(key, commitTs - 1n) ?? [])
      .find((version) => isExpired(version, commitTs));
    return expired && `it has read ${show([expired])}`;
  }

  #deletes({ has, span, result }: RangeDeletion): Version[] {
    const [low, high] = this.#window({ span });
    const versions = this.#model.between(
      this.#model.keys(has),
      low,
      result === "unknown" ? NEVER : high,
    );
    return versions.filter(({ value }) => value === undefined);
  }

  #deletion(deletion: RangeDeletion): string | undefined {
    for (const version of this.#deletes(deletion)) this.#explain(version);
    if (typeof deletion.result !== "number") return undefined;
    const [low, high] = this.#window({ span: deletion.span });
    const left = this.#model
      .keys(deletion.has)
      .flatMap((key) => this.#model.visible(key, high) ?? [])
      .filter(({ commitTs }) => commitTs <= low);
    return left.length > 0 ? `leaves ${show(left)}` : undefined;
  }

  /** Checks the reported count, which must include the deletes that no other call can have made. */
  #count(deletion: RangeDeletion): string | undefined {
    const deletes = this.#deletes(deletion);
    const own = deletes.filter((version) => this.#writers.get(version) === 1);
    const largest = own.filter(({ commitTs }) => commitTs === own[0]!.commitTs).length;
    if (largest > DELETE_RANGE_KEYS) return `deletes ${largest} keys in one transaction`;
    const { result } = deletion;
    if (typeof result !== "number" || (result >= own.length && result <= deletes.length))
      return undefined;
    return `returns ${result}, but has deleted ${own.length} to ${deletes.length} keys`;
  }

  #flashback({ has, ts, low, high }: Flashback): string | undefined {
    const keys = this.#model.keys(has);
    for (const version of this.#model.between(keys, low, high)) this.#explain(version);
    const [before, after] = [ts, high].map((at) =>
      keys
        .flatMap((key) => this.#model.visible(key, at) ?? [])
        .filter((version) => !isExpired(version, high))
        .map((version) => ({ ...version, commitTs: undefined })),
    );
    return agree(after!, before!) ? undefined : `leaves ${show(after!)} for ${show(before!)}`;
  }

  #watch({ from, has, events }: Watch): string | bigint | undefined {
    const model = this.#model;
    const keys = model.keys(has);
    let position = from?.ts ?? (events[0]?.commitTs ?? 0n) - 1n;
    const floor = from === undefined ? 0n : this.#window(from)[0];
    for (const { commitTs, changes } of events) {
      if (commitTs <= position || (changes.length > 0 && commitTs <= floor))
        return `delivers ${commitTs}, which is not after its position`;
      const expected = model.between(keys, position, commitTs);
      const seen = changes.map((change) => ({ ...change, commitTs }));
      if (!agree(seen, expected) || seen.some(({ value }, i) => value !== expected[i]!.value))
        return `delivers ${show(seen)} for ${show(expected)}`;
      const wrong = changes.find(
        ({ key, previous }) => previous !== model.visible(key, commitTs - 1n)?.value,
      );
      if (wrong)
        return `has the wrong previous value of ${show([{ ...wrong, commitTs }])}: ${wrong.previous}`;
      position = commitTs;
    }
    return undefined;
  }

  #explain(version: Version): void {
    this.#writers.set(version, (this.#writers.get(version) ?? 0) + 1);
  }
}

/** Whether the result depends on the key. */
function covers({ has, own, isPartial, seen, reverse }: Read, key: string): boolean {
  if (!has(key) || own?.has(key) === true) return false;
  const last = seen.at(-1)?.key;
  return (
    isPartial !== true || (last !== undefined && (reverse === true ? key >= last : key <= last))
  );
}
