/**
 * Judges what applications have observed against all versions that the stores have applied. A
 * value expires at the time that its writer chose, whatever its records and copies say.
 */
import { escaped, inRange, type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { watchExpiredGarbage } from "./expired-garbage.ts";
import { unlessExpired } from "./expiry.ts";
import { atEnd, passed, violated } from "./verdict.ts";
import { type ArchivedVersion, sharedArchive, type VersionArchive } from "./version-archive.ts";

export type ApplicationCheck = "expiry" | "hot keys" | "deleteRange" | "shared keys";

export interface SeenValue {
  readonly value: string;
  /** 0 for never; undefined if the call does not return it. */
  readonly expiresAtMs: number | undefined;
}

export type Contents = ReadonlyMap<Key, SeenValue>;

export interface Observation {
  readonly what: string;
  readonly range: KeyRange;
  readonly contents: Contents;
  /** Decides what has expired. */
  readonly timestamp: bigint;
  /** Later versions do not count. Default: `timestamp`. */
  readonly versionsUpTo?: bigint;
}

export interface Source {
  readonly check: ApplicationCheck;
  readonly name: string;
}

export const applicationChecker: PerRun<ApplicationChecker> = perRun(
  (world) => new ApplicationChecker(world),
);

/** Create it before the first write. */
export class ApplicationChecker {
  /** By value. No value is written twice. */
  readonly expiries: Map<string, number> = new Map();
  readonly #archive: VersionArchive;
  /** Evaluated at the end, when no lock is left. Each returns its problem. */
  readonly #rules: (readonly [Source, () => string | undefined])[] = [];

  constructor(world: World) {
    this.#archive = sharedArchive(world);
    watchExpiredGarbage(world, this.#archive);
    atEnd(world, () => this.#judge(world));
  }

  /** The range held exactly these contents. */
  observed(source: Source, observation: Observation): void {
    this.#rules.push([source, () => this.#difference(observation)]);
  }

  /** The key had a value at some time from `from` to `to`. */
  existed(source: Source, key: Key, from: bigint, to: bigint): void {
    const holds = (): boolean =>
      [from, ...(this.#archive.versions.get(key)?.keys() ?? [])].some(
        (upTo) => upTo >= from && upTo <= to && this.#valueAt(key, upTo, from) !== undefined,
      );
    const problem = `an insert at ${from} finds "${escaped(key)}", which had no value`;
    this.#rules.push([source, () => (holds() ? undefined : problem)]);
  }

  /** No value that the range had at `from` is left at `to`. */
  cleared(source: Source, range: KeyRange, from: bigint, to: bigint): void {
    const problem = (): string | undefined => {
      const left = this.#keysIn(range).find(
        (key) => this.#valueAt(key, to, to) && this.#newest(key, to)!.commitTs <= from,
      );
      return left && `deleteRange has left "${escaped(left)}", which was written before the call`;
    };
    this.#rules.push([source, problem]);
  }

  #judge(world: World): void {
    // The locks of a lost region are never resolved.
    if (unavailableOf(world).lost.length > 0) return;
    for (const [{ check, name }, rule] of this.#rules) {
      const problem = rule();
      if (problem !== undefined)
        return violated(world, check, `${name}: ${problem}`, { nodes: [name] });
      passed(world, check);
    }
  }

  #difference(observation: Observation): string | undefined {
    const { what, range, contents, timestamp, versionsUpTo = timestamp } = observation;
    for (const key of new Set([...this.#keysIn(range), ...contents.keys()])) {
      const [seen, held] = [contents.get(key), this.#valueAt(key, versionsUpTo, timestamp)];
      const expiresAtMs = seen?.expiresAtMs ?? held?.expiresAtMs;
      if (seen?.value === held?.value && expiresAtMs === held?.expiresAtMs) continue;
      const when = `${timestamp} (${physicalOf(Timestamp(timestamp))} ms)`;
      return `${what} has ${describe(seen)} for "${escaped(key)}", which held ${describe(held)} at ${when}`;
    }
    return undefined;
  }

  #keysIn({ start, end }: KeyRange): Key[] {
    return ([...this.#archive.versions.keys()] as Key[]).filter((key) => inRange(key, start, end));
  }

  #newest(key: Key, upTo: bigint): ArchivedVersion | undefined {
    let newest: ArchivedVersion | undefined;
    for (const one of this.#archive.versions.get(key)?.values() ?? []) {
      if (one.type !== "lock" && one.commitTs <= upTo && one.commitTs > (newest?.commitTs ?? 0n))
        newest = one;
    }
    return newest;
  }

  #valueAt(key: Key, upTo: bigint, timestamp: bigint): SeenValue | undefined {
    const bytes = this.#newest(key, upTo)?.value;
    if (bytes === undefined) return undefined;
    const value = keyFromBytes(bytes);
    return unlessExpired({ value, expiresAtMs: this.expiries.get(value) ?? 0 }, timestamp);
  }
}

function describe(seen: SeenValue | undefined): string {
  if (seen === undefined) return "nothing";
  const { value, expiresAtMs = 0 } = seen;
  return `"${value.trimEnd()}"${expiresAtMs === 0 ? "" : ` until ${expiresAtMs} ms`}`;
}
