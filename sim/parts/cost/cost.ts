/** Runs the phases of the cost scenario, and compares what each has used with its budget. */
import { Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { allTables, LEVELS } from "../../../engine/storage/lsm/version.ts";
import type { TableMeta } from "../../../engine/storage/table/types.ts";
import { tableFile, tableNumber } from "../../../engine/storage/table/file.ts";
import { replicas } from "../../../engine/store/index.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { isOver, pollUntil } from "../../kernel/loop.ts";
import { startLater } from "../../kernel/machines/process.ts";
import { emit, type EventType, eventType } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import type { PartRun, Step } from "../part.ts";
import { budgetOf } from "./budgets.ts";
import { CostCluster } from "./cluster.ts";
import { type Context, COUNTS, type PhaseName, PHASES } from "./phases.ts";
import { DATA_PREFIX, keyOf, ROW_BYTES } from "./rows.ts";
import { SCALE } from "./scale.ts";
import { type Facts, REPLICAS } from "./unit-costs.ts";
import { type Amounts, itemsOf, sum, times } from "./usage.ts";

const CHECK = checkName("cost");
const POLL_US = 10_000;
/** A phase has this time for each gigabyte. The limit only ends work that would never end. */
const PHASE_WITHIN_US = 300e6;

export const PHASE_NAMES: readonly PhaseName[] = Object.keys(PHASES) as PhaseName[];

export const PHASE_ENDED: EventType<[name: PhaseName, facts: Facts]> = eventType();

/** Each step is one phase. The two tables together stand for `gigabytes`. */
export function costPart(world: World, gigabytes: number): PartRun {
  const dataBytes = (gigabytes * 1e9) / SCALE;
  const rows = COUNTS.batchRows * Math.ceil(dataBytes / 2 / ROW_BYTES / COUNTS.batchRows);
  const site = new CostCluster(world, dataBytes);
  const withinUs = gigabytes * PHASE_WITHIN_US;
  const done: PhaseName[] = [];
  let started: Promise<void> | undefined;
  return {
    steps: PHASE_NAMES.length,
    meanGapUs: 1,
    async step(random, number): Promise<Step> {
      const name = PHASE_NAMES[number]!;
      const { needs } = PHASES[name];
      await (started ??= complete(world, "the start", start(site), withinUs));
      if (needs !== undefined && !done.includes(needs)) return [name, `needs ${needs}`];
      const [before, tables] = [site.usage.total(), filesOf(world).tables];
      const waiting = waitingTables(world);
      await complete(world, name, run(name, { site, random, rows }), withinUs);
      const used = sum(site.usage.total(), times(-1, before), filesOf(world).space);
      done.push(name);
      const deferredBytes = waiting.reduce(
        (bytes, { disk, table }) =>
          disk.size(tableFile(table.number)) === undefined ? bytes + table.size : bytes,
        0,
      );
      const facts = { rows, done, regions: site.usage.regions, tables, deferredBytes, used };
      emit(world, PHASE_ENDED, name, facts);
      return [name, judge(world, name, used, budgetOf(name, facts))];
    },
  };
}

async function start(site: CostCluster): Promise<void> {
  const { world } = site;
  const stores = world.stores.slice(0, REPLICAS);
  for (const machine of [...world.members, ...stores]) startLater(world, machine, 0);
  await site.until(() => stores.every(({ state }) => state && replicas(state).length > 0));
  await site.settle();
  // The clients find PD's leader and the first store.
  await Promise.all([site.txn.get("absent"), site.raw.get("absent")]);
}

async function run(name: PhaseName, context: Context): Promise<void> {
  await PHASES[name].run(context);
  if (PHASES[name].isReadOnly !== true) await context.site.settle();
}

/** Runs the world until `work` has ended, and throws what it throws. */
async function complete(
  world: World,
  name: string,
  work: Promise<void>,
  withinUs: number,
): Promise<void> {
  let hasEnded = false;
  const end = (): void => void (hasEnded = true);
  work.then(end, end);
  world.needsDrain = true;
  await pollUntil(world, () => hasEnded, POLL_US, withinUs);
  if (hasEnded) await work;
  else if (!isOver(world))
    violated(world, CHECK, `${name}: the stores still work after ${withinUs / 1e6} s`, {
      nodes: [],
    });
}

/** The tables of the random load that have not reached the last level. */
function waitingTables({ stores }: World): readonly { disk: DiskReader; table: TableMeta }[] {
  const [first, end] = [keyOf("random", 0), `${DATA_PREFIX}s`].map((key) => encodeKey(Key(key)));
  return stores.flatMap(({ state, disk }) =>
    [...(state === undefined ? [] : allTables(state.storage.tree.version))]
      .filter(
        ({ level, table: { smallest } }) =>
          level < LEVELS - 1 && smallest >= first! && smallest < end!,
      )
      .map(({ table }) => ({ disk, table })),
  );
}

/** Counts the files of the stores that run. */
function filesOf({ stores }: World): { readonly tables: number; readonly space: Amounts } {
  const space = { "space.tables": 0, "space.other": 0 };
  let tables = 0;
  for (const { disk } of stores.filter(({ status }) => status === "up")) {
    for (const file of disk.list()) {
      const isTable = tableNumber(file) !== undefined;
      space[isTable ? "space.tables" : "space.other"] += disk.size(file)!;
      tables += Number(isTable);
    }
  }
  return { tables, space };
}

/** Returns the text for the log: each budget with its use, and then the other counts. */
function judge(world: World, name: PhaseName, used: Amounts, budget: Amounts): string {
  const limits = itemsOf(budget).map(([item, limit]) => [item, Math.ceil(limit)] as const);
  const describe = (some: typeof limits): string =>
    some.map(([item, limit]) => `${item} ${used[item] ?? 0} of ${limit}`).join(", ");
  const exceeded = limits.filter(([item, limit]) => (used[item] ?? 0) > limit);
  passed(world, CHECK, limits.length - exceeded.length);
  if (exceeded.length > 0)
    violated(world, CHECK, `${name} exceeds its budget: ${describe(exceeded)}`, { nodes: [] });
  const others = itemsOf(used)
    .filter(([item, amount]) => amount > 0 && !(item in budget))
    .map(([item, amount]) => `${item} ${Math.ceil(amount)}`);
  return `uses ${describe(limits)}; without a budget: ${others.join(", ")}`;
}
