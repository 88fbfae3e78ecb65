/** What the raw keys of one caller may hold. Its calls run one after another. */
import type { RawClient, RawOptions } from "../../client/core/raw/raw-client.ts";
import { KEYS, ROOT } from "./arguments.ts";
import { EXTREME_KEYS, LONGEST_KEY, MAX_RAW_KEY_BYTES } from "./extremes.ts";
import type { Span } from "./history.ts";

export interface RawHost {
  readonly client: RawClient;
  /** False where the other column families hold the records of transactions. */
  readonly hasFamilies: boolean;
  /** Set if the caller has all keys of this column family, and draws extreme arguments. */
  readonly ownFamily?: RawOptions["columnFamily"];
  readonly hasTtl: boolean;
  /** How many requests of the client have had no reply. */
  unanswered(): number;
  /** How far the time by which raw values expire may be from true time. */
  clockErrorMs(): number;
}

export interface RawValue {
  /** Undefined for none. */
  readonly text: string | undefined;
  /** 0 for never. */
  readonly ttlMs: number;
  /** When it was written. */
  readonly span: Pick<Span, "startMs" | "endMs">;
}

const NONE: RawValue = { text: undefined, ttlMs: 0, span: { startMs: 0, endMs: 0 } };
/** Stores count whole seconds. */
const PRECISION_MS = 1100;

export class RawKeys {
  readonly host: RawHost;
  /** The list is in ascending order. */
  readonly all: readonly string[];
  readonly #prefix: string;
  /** By column family and key, the last acknowledged write. */
  readonly #values = new Map<string, RawValue>();
  /** Likewise, the calls that have failed since then, and may still take effect. */
  readonly #late = new Map<string, RawValue[]>();

  constructor(host: RawHost, prefix: string) {
    [this.host, this.#prefix] = [host, prefix];
    this.all = (host.ownFamily === undefined ? KEYS : EXTREME_KEYS).map((key) => this.own(key));
  }

  /** Moves a generated key or bound to these keys. */
  own<T extends string | undefined>(key: T): T {
    if (key === LONGEST_KEY) return key.padEnd(MAX_RAW_KEY_BYTES, "\xff") as T;
    return key?.replace(ROOT, this.#prefix) as T;
  }

  /** No earlier attempt, of this call or of another, may take effect from now on. */
  acknowledged(family: string, key: string, value: RawValue): void {
    this.#late.delete(family + key);
    this.#values.set(family + key, value);
  }

  mayArrive(family: string, key: string, value: RawValue): void {
    const late = { ...value, span: { startMs: value.span.startMs, endMs: Infinity } };
    this.#late.set(family + key, [...(this.#late.get(family + key) ?? []), late]);
  }

  /** What a read during `span` may find. */
  possible(family: string, key: string, span: RawValue["span"]): RawValue[] {
    const values = [
      this.#values.get(family + key) ?? NONE,
      ...(this.#late.get(family + key) ?? []),
    ];
    return values.flatMap((value) => {
      const [least, most] = this.leftMs(value, span);
      return value.ttlMs === 0
        ? value
        : [...(most > 0 ? [value] : []), ...(least > 0 ? [] : [NONE])];
    });
  }

  /** How long a value with a TTL has left during `span`. */
  leftMs({ ttlMs, span: written }: RawValue, span: RawValue["span"]): [number, number] {
    const errorMs = PRECISION_MS + 2 * this.host.clockErrorMs();
    return [
      written.startMs + ttlMs - span.endMs - errorMs,
      written.endMs + ttlMs - span.startMs + errorMs,
    ];
  }
}
