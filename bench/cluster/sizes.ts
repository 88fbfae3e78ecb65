/** How much there is, and what a store may keep of it in memory. */
import { KEY_BYTES } from "./loadgen.ts";
import type { KeySpace } from "./loadgen.ts";

const MIB = 1024 * 1024;
const KEYS = 100_000;
const VALUE_BYTES = 128;
/** How often the budget of a store goes into what spills over it, and the values of that. */
const SPILL = 8;
const SPILL_VALUE_BYTES = 512;

/** What was said of `--keys`, `--value`, `--memory` (in MiB) and `--spill` (in MiB). */
export interface SizeFlags {
  readonly keys?: number;
  readonly value?: number;
  readonly memory?: number;
  /** Says how many keys there are and what the budget is. */
  readonly spill?: number;
}

export interface Sizes {
  readonly space: KeySpace;
  /** The memory limit of each Rutile store, in MiB. If it is undefined, the default applies. */
  readonly memory: number | undefined;
}

export function sizesOf({ keys = KEYS, value, memory, spill }: SizeFlags): Sizes {
  if (spill === undefined) return { space: { keys, valueBytes: value ?? VALUE_BYTES }, memory };
  const valueBytes = value ?? SPILL_VALUE_BYTES;
  const count = Math.ceil((SPILL * spill * MIB) / (KEY_BYTES + valueBytes));
  return { space: { keys: count, valueBytes }, memory: spill };
}

/** One line. */
export function describeSizes({ space: { keys, valueBytes }, memory }: Sizes): string {
  const bytes = keys * (KEY_BYTES + valueBytes);
  const data = `${keys} keys of ${KEY_BYTES} bytes, values of ${valueBytes}`;
  const all = `${data}: ${Math.round(bytes / MIB)} MiB`;
  if (memory === undefined) return `${all}; stores without a budget`;
  const times = (bytes / MIB / memory).toFixed(1);
  return `${all}; stores with memory-usage-limit = "${memory}MB", ${times} times less`;
}
