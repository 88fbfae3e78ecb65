/** What the parts of a run share: random streams, counts, pacing and reading snapshots. */
import { setTimeout as sleep } from "node:timers/promises";
import seedrandom from "seedrandom";
import type { TxnClient } from "../../../client/index.ts";
import { type Draw, textOf } from "../../rig/cluster/partitions/workload.ts";
import { type Content, digestOf } from "./checks.ts";
import { PATIENT } from "./cluster.ts";

export class Recorder {
  readonly #seed: string;
  readonly #counts = new Map<string, number>();

  constructor(seed: string) {
    this.#seed = seed;
  }

  stream(name: string): Draw {
    const random = seedrandom(`${this.#seed}/${name}`);
    return (bound) => Math.floor(random() * bound);
  }

  count(what: string, amount: number = 1): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + amount);
  }

  note(text: string): void {
    console.log(`# ${new Date().toISOString().slice(11, 19)} ${text}`);
  }

  summary(): string[] {
    return [...this.#counts]
      .sort(([a], [b]) => a.localeCompare(b))
      .map(([what, amount]) => `${String(Math.round(amount)).padStart(9)} ${what}`);
  }
}

/** Ends early on the signal. */
export const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);

export async function contentAt(
  client: TxnClient,
  prefix: string,
  timestamp?: bigint,
): Promise<Content> {
  const content = new Map<string, string>();
  const snapshot = await client.snapshot(timestamp ?? (await client.timestamp(PATIENT)));
  for await (const { key, value } of snapshot.scan({ prefix, ...PATIENT })) {
    content.set(textOf(key), digestOf(value));
  }
  return content;
}
