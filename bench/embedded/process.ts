/** `process.js ENGINE DIRECTORY` opens a shared database, and answers each order with a rate. */
import { ENGINES, entryOf, THIS_CHECKOUT } from "./engines.ts";
import { keyOf, rate, WORKLOADS } from "./workloads.ts";

export interface Order {
  readonly workload: string;
  readonly rows: number;
  readonly callers: number;
  readonly ms: number;
}

const [name, directory = ""] = process.argv.slice(2);
process.on("disconnect", () => process.exit());
const open = await ENGINES[name as keyof typeof ENGINES](entryOf(THIS_CHECKOUT));
const engine = await open(directory, true);
process.on("message", ({ workload, rows, callers, ms }: Order) => {
  const key = (): string => keyOf(Math.floor(Math.random() * rows));
  void rate(() => WORKLOADS[workload]!(engine, key), callers, ms).then((one) => process.send!(one));
});
process.send!(0);
