/** Rows of 1 KB, and the gets and updates of a light load on them. Every read is checked. */
import { randomBytes, randomInt } from "node:crypto";
import type { TxnClient } from "../../client/index.ts";
import type { Operations } from "../usual/open-loop.ts";

export const ROWS_PER_MIB = 1024;
const VALUE_BYTES = 1000;
const LOADERS = 8;

export const keyOf = (row: number): string => `k${String(row).padStart(10, "0")}`;

/** Writes rows that do not compress, in key order, and returns the operations on them. */
export async function load(
  client: TxnClient,
  rows: number,
  batchRows: number,
): Promise<Operations> {
  const bytes = randomBytes(1 << 24);
  const valueOf = (row: number): Buffer =>
    bytes.subarray((row * VALUE_BYTES) % (bytes.length - VALUE_BYTES)).subarray(0, VALUE_BYTES);
  const check = (row: number, found: Uint8Array | undefined): void => {
    if (found === undefined || !valueOf(row).equals(found)) throw new Error(`row ${row} is wrong`);
  };
  let next = 0;
  const loader = async (): Promise<void> => {
    while (next < rows) {
      const batch = Array.from({ length: batchRows }, (_, i) => next + i);
      next += batchRows;
      await client.transaction(
        (t) => Promise.all(batch.map((row) => t.put(keyOf(row), valueOf(row)))),
        { timeoutMs: 120_000 },
      );
    }
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  return {
    async get() {
      const row = randomInt(rows);
      check(row, await client.get(keyOf(row)));
    },
    update() {
      const row = randomInt(rows);
      return client.transaction(async (t) => {
        check(row, await t.get(keyOf(row)));
        await t.put(keyOf(row), valueOf(row));
      });
    },
  };
}
