/** The faults of one run, as the rest of `rutile chaos` sees them. */
import type { Key } from "../../engine/base/bytes.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Undecided } from "../cluster/locks.ts";
import type { Intercept } from "../relay/exchange.ts";
import { type Fault, MAX_FAULTS } from "./choices.ts";
import type { Coverage } from "./traffic/coverage.ts";
import type { Draw } from "./draws.ts";
import { type Acted, Injector } from "./injector.ts";
import type { Kind } from "./kinds.ts";
import { type KeyLine, shortened, withoutPrefixes } from "./prefixes.ts";
import { describeTarget, fateOf, keyText, namedKeys } from "./text.ts";
import type { Silence } from "./traffic/activity.ts";
import type { Transaction } from "./traffic/transactions.ts";

export type { Acted, Draw, Fault };

export interface InjectionOptions {
  /** Without it no fault acts. */
  readonly draw: Draw | undefined;
  /** The time that the program has, not counting faults. Infinite if the cluster only serves. */
  readonly timeoutMs: number;
  readonly onActed: ((acted: Acted) => void) | undefined;
}

/** What has happened in a run. */
export interface Injected {
  /** The first faults that have acted, as a schedule stores them. */
  readonly faults: readonly Fault[];
  readonly counts: ReadonlyMap<Kind, number>;
  /** The last faults that have acted. */
  readonly last: readonly Acted[];
  /** Lines about commits that have failed without a fault of their own. */
  readonly others: readonly string[];
  /** After a failure, lines about a cycle among the transactions. */
  readonly anomaly: readonly string[];
  /** After a failure, lines about the known defects whose cause a client has met. */
  readonly defects: readonly string[];
  readonly coverage: Coverage;
  /** The requests that could have no fault, because the timeout was too near. */
  readonly lateRequests: number;
  /** Whether a TiDB has used the cluster, even if the program has started it. */
  readonly hasTidb: boolean;
}

const SQL_REMEDY =
  "  To prevent this, read the rows that a decision depends on with SELECT … FOR UPDATE, or update a common row.";
const MAX_LISTED = 30;
const MAX_OTHERS = 5;
/** A program counts as hung only after so long without a fault. Locks live for up to 20 s. */
const CALM_MS = 30_000;

export class Injection {
  /** For the relays. It passes all calls on unchanged before `start` and after `heal`. */
  readonly intercept: Intercept;
  readonly #cluster: Cluster;
  readonly #options: InjectionOptions;
  readonly #injector: Injector;
  readonly #faults: Fault[] = [];
  readonly #last: Acted[] = [];
  readonly #counts = new Map<Kind, number>();
  #streamsAtStart = 0;
  #lateRequests = 0;

  constructor(cluster: Cluster, options: InjectionOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#injector = new Injector(cluster, (acted) => this.#record(acted));
    this.intercept = this.#injector.intercept;
  }

  /** The number of requests of the program that have reached a relay since `start`. */
  get requests(): number {
    const { calls, housekeeping } = this.#injector.traffic;
    // TiDB opens streams only for itself, as when it builds an index.
    return calls + (housekeeping.isSeen ? 0 : this.#streams - this.#streamsAtStart);
  }

  get silence(): Silence {
    return this.#injector.traffic.activity.silenceAt(this.#injector.time.elapsedMs);
  }

  /** The number of faults that have acted. */
  get acted(): number {
    return [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
  }

  /** Called just before the program starts. */
  start(): void {
    const { draw, timeoutMs } = this.#options;
    this.#streamsAtStart = this.#streams;
    const lastFaultMs = timeoutMs - this.#calmMs;
    this.#injector.start((place) => {
      if (place.ownMs < lastFaultMs) return draw?.(place);
      this.#lateRequests += 1;
      return undefined;
    });
  }

  /** Whether the program has used up its time. Faults and suspensions do not count. */
  isOverdue(): boolean {
    const { ownMs, quietMs } = this.#injector.time;
    return ownMs > this.#options.timeoutMs && quietMs > this.#calmMs;
  }

  /** Ends all faults: late writes arrive, and nodes run again. */
  heal(): Promise<void> {
    return this.#injector.heal();
  }

  /** The transactions whose outcome `result` tells. `resolveLocks` must first fill it in. */
  undecided(): readonly Undecided[] {
    return [...this.#unanswered(), ...this.#last.flatMap(({ txn }) => txn ?? [])];
  }

  result(hasFailed: boolean): Injected {
    const { tables, housekeeping } = this.#injector.traffic;
    const describe = (txn: Transaction): KeyLine => {
      const request = {
        kind: "commit",
        keys: [],
        tables: [],
        prefixBytes: txn.prefixBytes,
      } as const;
      const text = `  ${describeTarget({ txn, request, tables })}: ${fateOf(txn)}`;
      return { text, keys: namedKeys({ txn, request, tables }) };
    };
    return {
      faults: this.#faults,
      counts: this.#counts,
      last: this.#last,
      others: withoutPrefixes(this.#unanswered().map(describe)),
      anomaly: hasFailed ? this.#describeCycle() : [],
      defects: hasFailed ? this.#injector.traffic.defects.describe() : [],
      coverage: this.#injector.traffic.tallies.coverage,
      lateRequests: this.#lateRequests,
      hasTidb: housekeeping.isSeen,
    };
  }

  get #streams(): number {
    return this.#cluster.stores.reduce((sum, { relay }) => sum + (relay?.streams ?? 0), 0);
  }

  get #calmMs(): number {
    return Math.min(CALM_MS, this.#options.timeoutMs / 2);
  }

  #describeCycle(): readonly string[] {
    const keys: string[] = [];
    const { transactions, tables, housekeeping } = this.#injector.traffic;
    const spell = (key: Key): string => {
      const row = tables.rowOf(key);
      if (row === undefined) keys.push(keyText(key));
      return row ?? keys.at(-1)!;
    };
    const remedy = housekeeping.isSeen ? SQL_REMEDY : undefined;
    const [heading, ...lines] = transactions.explain(spell, remedy);
    const withKeys = (text: string): KeyLine => ({
      text,
      keys: keys.filter((key) => text.includes(key)),
    });
    return heading === undefined
      ? []
      : [shortened(heading), ...withoutPrefixes(lines.map(withKeys))];
  }

  #unanswered(): readonly Transaction[] {
    return this.#injector.traffic.transactions
      .unanswered()
      .filter((one) => one.hasFaultAtCommit !== true)
      .filter((one) => !this.#last.some(({ txn, commits }) => commits && txn === one))
      .slice(-MAX_OTHERS);
  }

  #record(acted: Acted): void {
    const { fault } = acted;
    if (this.#faults.length < MAX_FAULTS) this.#faults.push(fault);
    if (this.#last.push(acted) > MAX_LISTED) this.#last.shift();
    this.#counts.set(fault.kind, (this.#counts.get(fault.kind) ?? 0) + 1);
    this.#options.onActed?.(acted);
  }
}
