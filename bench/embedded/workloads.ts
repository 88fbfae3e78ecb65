/** The rows and operations of `bench embedded`. */
import { randomBytes } from "node:crypto";
import type { Engine } from "./engines.ts";

const VALUE_BYTES = 100;

export const keyOf = (row: number): string => `row/${String(row).padStart(10, "0")}`;
const values = randomBytes(1 << 20);
export const value = (): Uint8Array => {
  const at = Math.floor(Math.random() * (values.length - VALUE_BYTES));
  return values.subarray(at, at + VALUE_BYTES);
};

type Workload = (engine: Engine, key: () => string) => Promise<unknown>;

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  get: (engine, key) => engine.get(key()),
  scan: (engine, key) => engine.scan(key(), 100),
  put: (engine, key) => engine.put([key()], value()),
  transfer: (engine, key) => engine.swap(key(), key()),
};

export async function rate(
  once: () => Promise<unknown>,
  callers: number,
  ms: number,
): Promise<number> {
  const begun = performance.now();
  let done = 0;
  const caller = async (): Promise<void> => {
    for (; performance.now() - begun < ms; done++) await once();
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return (1000 * done) / (performance.now() - begun);
}
