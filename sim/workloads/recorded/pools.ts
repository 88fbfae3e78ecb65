/** The contended keys of recorded transactions. A name is retired after some writes. */
import type { World } from "../../kernel/world.ts";
import type { Readers } from "../library.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { decide } from "../../base/decisions/choices.ts";
import { below, pick, type Random } from "../../base/random.ts";

const numbered = (prefix: string, number: number): string =>
  `${prefix}/${String(number).padStart(4, "0")}`;

/** Names of which a few are in use at a time, each for `limit` writes. */
export class Pool {
  readonly prefix: string;
  /** How many names it has made. */
  count = 0;
  readonly #limit: number;
  readonly #active: { readonly name: string; uses: number }[];

  constructor(prefix: string, size: number, limit: number) {
    this.prefix = prefix;
    this.#limit = limit;
    this.#active = Array.from({ length: size }, () => this.#next());
  }

  get names(): string[] {
    return this.#active.map(({ name }) => name);
  }

  /** One of the names in use, or another one that the schedule says. */
  draw(random: Random): string {
    const { name } = pick(random, this.#active);
    return decide(random, "key", name, (said) => said.startsWith(`${this.prefix}/`));
  }

  take(random: Random): string {
    const name = this.draw(random);
    this.use(name);
    return name;
  }

  /** Notes a write under a name, and returns the number of those before it. */
  use(name: string): number {
    const at = this.#active.findIndex((one) => one.name === name);
    const entry = this.#active[at];
    if (entry === undefined) return this.#limit;
    if (++entry.uses >= this.#limit) this.#active[at] = this.#next();
    return entry.uses - 1;
  }

  #next(): { readonly name: string; uses: number } {
    return { name: numbered(this.prefix, ++this.count), uses: 0 };
  }
}

export type Pools = Readonly<
  Record<
    | "lists"
    | "registers"
    | "inserts"
    | "sets"
    | "skews"
    | "lockingSkews"
    | "many"
    | "logs"
    | "twins"
    | "relapses"
    | "longTransactions",
    Pool
  >
>;

/** Each pool has `factor` times its usual size. */
export const poolsOf = (random: Random, factor: number, hasLogs: boolean): Pools => ({
  lists: new Pool("list", factor * pick(random, [2, 4, 8]), 32),
  registers: new Pool("register", factor * pick(random, [2, 4, 8]), 64),
  inserts: new Pool("unique", factor * 3, 40),
  sets: new Pool("set", factor, 40),
  skews: new Pool("skew", factor * 2, 30),
  lockingSkews: new Pool("locked", factor * 2, 30),
  many: new Pool("many", factor * 2, 10),
  logs: new Pool("log", hasLogs ? factor * 64 : 0, 32),
  twins: new Pool("common", factor * 4, 20),
  relapses: new Pool("again", factor * 4, 5),
  longTransactions: new Pool("watched", factor * 4, 20),
});

/** Where regions are to be split: before some key that is used, or will be. */
export function borderIn(
  { lists, registers, sets, skews, inserts, logs }: Pools,
  random: Random,
): Key {
  const pools = [lists, registers, sets, skews, inserts, ...(logs.count > 0 ? [logs, logs] : [])];
  const { prefix, count } = pick(random, pools);
  return numbered(prefix, 1 + below(random, count + 2)) as Key;
}

/** Mutable: what the clients of a run share. */
export interface SharedKeys extends Pools {
  readonly world: World;
  readonly readers: Readers;
  /** What pauses and the TTLs of locks are divided by. */
  readonly speedup: number;
  /** Issued timestamps, for reads of the past. */
  readonly instants: bigint[];
  /** Every key that anybody has tried to write. */
  readonly written: Set<string>;
  nextValue: number;
}
