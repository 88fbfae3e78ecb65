/** Reads a CSV file of orders, as a user's own loader would. */
import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { type Order, parseCsvLine, type Shape } from "./orders.ts";

export const BATCH_ROWS = 500;

export async function* batchesOfCsv(path: string, shape: Shape): AsyncGenerator<Order[]> {
  let batch: Order[] | undefined;
  for await (const line of createInterface({ input: createReadStream(path) })) {
    // The first line has the names of the columns.
    if (batch === undefined) batch = [];
    else if (batch.push(parseCsvLine(line, shape)) === BATCH_ROWS) yield batch.splice(0);
  }
  if (batch !== undefined && batch.length > 0) yield batch;
}
