/** Runs the specification of the client library (`sim/specification/`) in real time. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Signal } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/index.ts";
import { pickWeighted, randomOf } from "../../../sim/base/random.ts";
import { ROOT, sample } from "../../../sim/specification/arguments.ts";
import { Caller, type Host, ignore, textOf } from "../../../sim/specification/caller.ts";
import { History, type Role, type Version } from "../../../sim/specification/history.ts";
import { judge } from "../../../sim/specification/judge.ts";
import { OPERATIONS } from "../../../sim/specification/operations.ts";
import { SEED } from "../runner/seed.ts";
import { Pauses } from "./pauses.ts";

export interface Outcome {
  readonly problems: readonly string[];
  readonly history: History;
  readonly versions: readonly Version[];
}

/** A busy machine may delay a server or a disk for so long. Pauses of this process are measured. */
const DELAY_MS = 5000;
const ROLES: readonly Role[] = ["calls", "calls", "calls", "calls", "watches", "own keys"];

/** The callers use `clients` in turn until `until` resolves. A watch supplies the versions. */
export async function runSpecification(
  clients: readonly TxnClient[],
  until: (history: History) => Promise<unknown>,
): Promise<Outcome> {
  const [client, history] = [clients[0]!, new History()];
  const problems: string[] = [];
  const nowMs = (): number => performance.timeOrigin + performance.now();
  const pauses = new Pauses(nowMs);
  const host: Host = {
    nowMs,
    sleep: (ms, signal) => rest(ms, signal),
    controller: () => new AbortController(),
    fail: (problem) => problems.push(problem),
    delayMs: (sinceMs) => DELAY_MS + pauses.since(sinceMs),
    boundMs: (sinceMs) => 10_000 + DELAY_MS + pauses.since(sinceMs),
    safePoint: () => 0n,
    isUndisturbed: false,
  };
  const from = await client.timestamp();
  const over = new AbortController();
  const callers = ROLES.map(async (role, i) => {
    const caller = new Caller(`client${i}`, clients[i % clients.length]!, host, history);
    const random = randomOf(`${SEED}/${i}`);
    while (!over.signal.aborted) {
      const step = sample(pickWeighted(random, OPERATIONS[role]).arbitrary, () => random.int32());
      await step(caller, undefined).catch(ignore);
      await sleep(role === "calls" ? 0 : 20);
    }
  });
  try {
    await until(history).finally(() => over.abort());
    await Promise.all(callers);
  } finally {
    pauses.stop();
  }
  // Reading resolves the locks of commits whose outcome is unknown.
  for await (const _ of client.scan({ prefix: ROOT, timeoutMs: 60_000 }));
  const to = await client.timestamp();
  const versions: Version[] = [];
  for await (const { commitTs, changes } of client.watch({ prefix: ROOT, from, progress: true })) {
    for (const { key, value, expiresAtMs = 0 } of changes)
      versions.push({ key: textOf(key), value: value && textOf(value), expiresAtMs, commitTs });
    if (commitTs >= to) break;
  }
  const problem = judge(history, versions, true);
  return { problems: problem === undefined ? problems : [...problems, problem], history, versions };
}

const rest = (ms: number, signal: Signal | undefined): Promise<void> =>
  sleep(ms, undefined, { signal: signal as AbortSignal | undefined }).catch(() => undefined);

/** Resolves when the history has grown by so many entries. */
export async function entries(history: History, count: number): Promise<void> {
  const goal = history.entries.length + count;
  while (history.entries.length < goal) await sleep(20);
}
