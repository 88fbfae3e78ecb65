/**
 * An application of `features`. It runs the steps that its parent orders, and waits before and
 * after the measured part of each, while the parent reads the counters of all processes.
 */
import { once } from "node:events";
import { type Group, GROUPS } from "./groups.ts";
import { openKeys, openTable } from "./open.ts";
import { Orders } from "./orders.ts";
import type { Context, Inputs } from "./step.ts";
import type { Target } from "./target.ts";

export interface Setup extends Inputs {
  readonly group: Group;
  readonly target: Target;
  readonly directory: string;
}

export interface StepOrder {
  readonly step: string;
  readonly empty: Target | undefined;
}

/** The parent answers "begins" and "ended" with any message, and "ready" with an order. */
export type Report =
  | { readonly type: "begins" }
  | { readonly type: "ended"; readonly units: number; readonly ms: number; readonly cpuUs: number }
  | { readonly type: "ready"; readonly p99Ms: number | undefined };

async function report(message: Report): Promise<unknown> {
  process.send!(message);
  return (await once(process, "message"))[0];
}

const timed: Context["timed"] = async (work) => {
  await report({ type: "begins" });
  const [startMs, before] = [performance.now(), process.cpuUsage()];
  const units = await work();
  const [ms, { user, system }] = [performance.now() - startMs, process.cpuUsage(before)];
  await report({ type: "ended", units, ms, cpuUs: user + system });
};

process.on("disconnect", () => process.exit());
const setup = JSON.parse(process.argv[2]!) as Setup;
const { group, target, shape } = setup;
const orders = new Orders(setup.seed, shape, setup.rows);
const open = {
  table: () => openTable(target, shape),
  keys: () => openKeys(target),
  starts: () => Promise.resolve(target),
};
const db = (await open[group]()) as never;
for (let p99Ms: number | undefined; ;) {
  const { step, empty } = (await report({ type: "ready", p99Ms })) as StepOrder;
  p99Ms = undefined;
  const reportP99 = (ms: number): void => void (p99Ms = ms);
  await GROUPS[group][step]!.run(db, { ...setup, orders, empty, timed, reportP99 });
}
