/** What a cluster has used: the stores' own counts by cause, and what only the simulator sees. */
import { CAUSES, MEASURES, sumOfIo } from "../../../engine/storage/io-counts.ts";
import type { Cause, IoCounts, Measure } from "../../../engine/storage/io-counts.ts";
import { causeOfJob } from "../../../engine/store/index.ts";
import {
  CALL_ENDED,
  PLACEMENT_STEPPED,
  SERVER_OPENED,
  STORE_STEPPED,
} from "../../kernel/events.ts";
import type { StoreTransition } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";

export type Item =
  | `${Cause}.${Measure | "jobs"}`
  | `client.${"requests" | "timestamps" | "pdCalls" | "slowestGetMs"}`
  /** `readWork` is in the units of `ReadBudget`. `entries` are those that leaders append. */
  | `store.${"ticks" | "readWork" | "entries" | "elections" | "splits"}`
  /** `hotTransfers` are the leaders that the hot scheduler has moved. */
  | `pd.${"writtenBytes" | "syncs" | "hotTransfers"}`
  /** The size of the files at the end of a phase. */
  | `space.${"tables" | "other"}`
  | "seconds";

/** The amounts are sums over all stores. An item that is absent is 0. */
export type Amounts = Partial<Record<Item, number>>;

export const itemsOf = (amounts: Amounts): readonly (readonly [Item, number])[] =>
  Object.entries(amounts) as [Item, number][];

export function sum(...all: readonly Amounts[]): Amounts {
  const total: Amounts = {};
  for (const [item, amount] of all.flatMap(itemsOf)) total[item] = (total[item] ?? 0) + amount;
  return total;
}

export const times = (factor: number, amounts: Amounts): Amounts =>
  Object.fromEntries(itemsOf(amounts).map(([item, amount]) => [item, factor * amount]));

export class Usage {
  readonly #world: World;
  readonly #seen: Amounts = {};
  /** This includes the counts of processes that have ended. */
  readonly #counts: IoCounts[] = [];
  readonly #regions = new Set<number>();

  constructor(world: World) {
    this.#world = world;
    on(world, SERVER_OPENED, (_, machine) => {
      if (machine.kind === "store") this.#counts.push(machine.meter!.counts);
    });
    on(world, STORE_STEPPED, (_, step) => this.#countStep(step));
    on(world, PLACEMENT_STEPPED, (_, { effects }) => {
      for (const effect of effects) {
        if (effect.type !== "log" || effect.message !== "operator finished") continue;
        if (effect.fields["operator"] === "transfer-hot-leader") this.add("pd.hotTransfers", 1);
      }
    });
    on(world, CALL_ENDED, (_, { from, to, request: { method } }) => {
      if (from < world.servers.length) return;
      if (to.kind === "placement")
        return this.add(method === "Tso" ? "client.timestamps" : "client.pdCalls", 1);
      this.add("client.requests", 1);
    });
  }

  get regions(): number {
    return this.#regions.size;
  }

  add(item: Item, amount: number): void {
    this.#seen[item] = (this.#seen[item] ?? 0) + amount;
  }

  io(): IoCounts {
    return sumOfIo(this.#counts);
  }

  /** Returns what was used since the start of the run. */
  total(): Amounts {
    const { timeUs, members } = this.#world;
    const { writtenBytes, syncs } = members[0]!.disk.served;
    const total: Amounts = { seconds: timeUs / 1e6 };
    const io = this.io();
    for (const cause of CAUSES)
      for (const measure of MEASURES) total[`${cause}.${measure}`] = io[cause][measure];
    return { ...total, ...this.#seen, "pd.writtenBytes": writtenBytes, "pd.syncs": syncs };
  }

  #countStep({ inputs, effects, readWork, changes }: StoreTransition): void {
    if (inputs.some(({ type }) => type === "tick")) this.add("store.ticks", 1);
    if (readWork > 0) this.add("store.readWork", readWork);
    for (const effect of effects)
      if (effect.type === "job") this.add(`${causeOfJob(effect.job)}.jobs`, 1);
    for (const [before, { raft, region }] of changes) {
      if (raft.role !== "leader") continue;
      if (before?.raft.role !== "leader") this.add("store.elections", 1);
      if (before !== undefined) this.add("store.entries", raft.log.last - before.raft.log.last);
      if (!this.#regions.has(region.id)) this.add("store.splits", 1);
      this.#regions.add(region.id);
    }
  }
}
