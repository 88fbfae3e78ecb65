/**
 * Runs a user's program in `rutile/sim` of a build, with default options and V8's default flags.
 * Arguments: root, program, seeds.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type {
  SimulatedProcess,
  Simulation,
  SimulationOptions,
} from "../../simhost/simulation/index.ts";

export interface ProgramTotals {
  readonly seeds: number;
  /** The CPU time after the import. */
  readonly cpuSeconds: number;
  readonly events: number;
  readonly virtualSeconds: number;
  readonly failed: readonly string[];
}

export type ProgramName = "service" | "idle hour";

const ORDERS = 12;
const HOUR_MS = 3_600_000;

const textOf = (value: Uint8Array | undefined): string => new TextDecoder().decode(value);

/** Repeats `act` until it succeeds. */
async function insist({ sleep }: SimulatedProcess, act: () => Promise<unknown>): Promise<void> {
  while (
    await act().then(
      () => false,
      () => true,
    )
  )
    await sleep(100);
}

async function placeOrders(process: SimulatedProcess): Promise<void> {
  for (let i = 0; i < ORDERS; i++) {
    await insist(process, () =>
      process.txn.transaction(async (t) => {
        if ((await t.get(`order/${i}`)) !== undefined) return;
        await t.put("stock", String(Number(textOf(await t.get("stock"))) - 1));
        await t.put(`order/${i}`, "placed");
        await t.put(`job/${i}`, `order/${i}`);
      }),
    );
    await process.sleep(process.below(200));
  }
}

async function shipOrders(process: SimulatedProcess): Promise<never> {
  for (;;) {
    await insist(process, () =>
      process.txn.transaction(async (t) => {
        for await (const { key, value } of t.scan({ prefix: "job/", limit: 4 })) {
          await t.delete(key);
          await t.put(value, "shipped");
        }
      }),
    );
    await process.sleep(200);
  }
}

/** A customer orders, a worker ships, and the first process watches until all is shipped. */
async function service(simulation: Simulation): Promise<void> {
  const { process, txn } = simulation;
  void process(placeOrders, { restart: true });
  void process(shipOrders, { restart: true });
  const shipped = new Set<string>();
  await insist(simulation, async () => {
    for await (const { changes } of txn.watch({ prefix: "order/", snapshot: true })) {
      for (const { key, value } of changes)
        if (textOf(value) === "shipped") shipped.add(textOf(key));
      if (shipped.size === ORDERS) return;
    }
  });
  await simulation.heal();
  const left = textOf(await txn.get("stock"));
  if (left !== "0") throw new Error(`${left} items are left`);
}

/** A session outlives half of an hour without requests, and expires in the other half. */
async function idleHour(simulation: Simulation): Promise<void> {
  const { txn, sleep } = simulation;
  await insist(simulation, () => txn.put("session", "Ada", { expireInMs: 0.75 * HOUR_MS }));
  for (const expected of ["Ada", ""]) {
    await sleep(HOUR_MS / 2);
    let found = "";
    await insist(simulation, async () => (found = textOf(await txn.get("session"))));
    if (found !== expected) throw new Error(`the session is "${found}", not "${expected}"`);
  }
}

const PROGRAMS: Record<
  ProgramName,
  [(simulation: Simulation) => Promise<void>, SimulationOptions]
> = {
  service: [service, { setup: ({ txn }) => txn.put("stock", String(ORDERS)) }],
  "idle hour": [idleHour, { limitMs: 2 * HOUR_MS }],
};

const [root = "", name, count] = process.argv.slice(2);
const { simulate } = (await import(
  pathToFileURL(join(root, "dist/simhost/simulation/index.js")).href
)) as typeof import("../../simhost/simulation/index.ts");
const [body, options] = PROGRAMS[name as ProgramName];
const sums = { seeds: Number(count), events: 0, virtualSeconds: 0 };
const failed: string[] = [];
const begun = process.cpuUsage();
for (let seed = 1; seed <= sums.seeds; seed++) {
  try {
    const { events, virtualMs } = await simulate(body, { ...options, seed });
    sums.events += events;
    sums.virtualSeconds += virtualMs / 1000;
  } catch (error) {
    failed.push(`seed ${seed}: ${String(error).split("\n")[0]}`);
  }
}
const { user, system } = process.cpuUsage(begun);
const totals: ProgramTotals = { ...sums, cpuSeconds: (user + system) / 1e6, failed };
process.send?.(totals);
