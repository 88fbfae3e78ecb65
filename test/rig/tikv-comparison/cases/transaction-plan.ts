/** The transactions of one generated case, and what their clients know. */
import type { Mutation } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { JsonObject, Step, Written } from "../steps.ts";
import type { Dice } from "./dice.ts";
import { LONG_TTL_MS } from "./requests.ts";

/** Requests, each of which may depend on the earlier replies. */
export type Steps = Generator<Step, void, JsonObject>;

export const KEYS: readonly string[] = ["@a", "@b", "@c"];

export interface Transaction {
  readonly start: string;
  /** The first one is the primary. */
  readonly keys: readonly string[];
  readonly kind: "optimistic" | "pessimistic" | "pipelined";
  readonly protocol: "two phases" | "asynchronous" | "one phase";
  readonly assertionLevel: "Fast" | "Strict" | undefined;
  /** The key on which it takes a shared lock. */
  readonly sharedKey: string | undefined;
  readonly mutations: Map<string, Written<Mutation>>;
  /** The for-update timestamp of each pessimistic lock that it holds. */
  readonly locked: Map<string, string>;
  readonly prewritten: Set<string>;
  ttlMs: number;
  generation: number;
  forUpdate?: string;
  /** Set at the first prewrite: what each one checks at a key. */
  actions?: ReadonlyMap<string, string>;
  /** False once a store has fallen back to two phases. */
  isAsync?: boolean;
  commitTs?: string;
  /** Its client has given up. */
  isAborted?: boolean;
  /** Another client has rolled back its primary. */
  isRolledBack?: boolean;
}

export class Plan {
  readonly dice: Dice;
  readonly transactions: Transaction[] = [];
  /** A wild case also sends what no client should. */
  readonly isWild: boolean;
  /** A calculated commit needs timestamps from the oracle. Past ones let locks expire. */
  readonly calculatesCommits: boolean;
  readonly pastTimestamps: number;
  readonly sharesLocks: boolean;
  #ticks = 0;
  #values = 0;

  constructor(dice: Dice, isWild: boolean) {
    this.dice = dice;
    this.isWild = isWild;
    this.calculatesCommits = dice.chance(0.4);
    this.pastTimestamps = this.calculatesCommits ? 3 : 200;
    this.sharesLocks = !isWild && !this.calculatesCommits && dice.chance(0.25);
  }

  tick(): string {
    return `t${this.#ticks++}`;
  }

  tickOfOracle(): string {
    this.#ticks = Math.max(this.#ticks, this.pastTimestamps);
    return this.tick();
  }

  get latest(): string {
    return `t${this.#ticks - 1}`;
  }

  anyTimestamp(): string {
    return `t${this.dice.between(0, this.#ticks - 1)}`;
  }

  /** Whether the next request breaks the protocol. */
  slips(): boolean {
    return this.isWild && this.dice.chance(0.3);
  }

  begin(): void {
    const { dice } = this;
    const keys = dice.shuffled(dice.some(KEYS));
    const kinds = [
      "optimistic",
      "optimistic",
      "pessimistic",
      "pessimistic",
      "pessimistic",
    ] as const;
    const kind = dice.pick<Transaction["kind"]>([
      ...kinds,
      this.sharesLocks ? "pessimistic" : "pipelined",
    ]);
    const protocol =
      this.calculatesCommits && kind !== "pipelined"
        ? dice.pick(["two phases", "asynchronous", "asynchronous", "one phase"])
        : "two phases";
    // Rutile resolves an expired asynchronous commit by itself, at no certain time.
    const mayExpire = this.#ticks < this.pastTimestamps && protocol === "two phases";
    const isSharing = this.sharesLocks && kind === "pessimistic" && keys.length > 1;
    const transaction: Transaction = {
      start: this.tick(),
      keys,
      kind,
      protocol,
      assertionLevel: dice.maybe(0.5, dice.pick(["Fast", "Strict"])),
      sharedKey: isSharing ? dice.maybe(0.7, keys.at(-1)) : undefined,
      mutations: new Map(),
      locked: new Map(),
      prewritten: new Set(),
      ttlMs: mayExpire ? dice.pick([0, 3000, 20_000, LONG_TTL_MS]) : LONG_TTL_MS,
      generation: 0,
    };
    for (const key of keys) this.drawMutation(transaction, key);
    this.transactions.push(transaction);
  }

  drawMutation(txn: Transaction, key: string): void {
    const { dice } = this;
    const mayCheck = key !== txn.keys[0] && txn.kind !== "pessimistic" && !txn.prewritten.has(key);
    const rare = [txn.kind === "pipelined" ? "Del" : "Lock", mayCheck ? "CheckNotExists" : "Put"];
    const op =
      key === txn.sharedKey
        ? "SharedLock"
        : dice.pick(["Put", "Put", "Put", "Del", "Insert", ...rare]);
    // A value of more than 255 bytes is stored apart from its lock.
    const value = `v${this.#values++}${dice.chance(0.3) ? "…300" : ""}`;
    const asserts = txn.assertionLevel !== undefined && op !== "SharedLock";
    txn.mutations.set(key, {
      op,
      key,
      value: op === "Put" || op === "Insert" ? value : undefined,
      assertion: asserts ? dice.maybe(0.4, dice.pick(["Exist", "NotExist"])) : undefined,
    });
  }
}

/** The keys that a prewrite locks. */
export const keysToCommit = (txn: Transaction): string[] =>
  txn.keys.filter((key) => txn.mutations.get(key)!.op !== "CheckNotExists");
