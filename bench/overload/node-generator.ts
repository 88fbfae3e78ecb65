/** The load generator in Node.js. `protocol.ts` describes its input and output. */
import { randomInt } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "./clients.ts";
import { JOB_ROWS, keyOf, PREFIXES } from "./protocol.ts";
import type { Call, Load, Report, Run, Target } from "./protocol.ts";

const SCAN_ROWS = 200;
const SERVICE_KEYS = 10_000;
/** A generator that is behind its rate must still read replies. */
const MAX_STARTS_AT_ONCE = 500;

const target = JSON.parse(process.argv[2]!) as Target;
const client = await connect(target);
const jobPrefix = `${PREFIXES.jobs}${Date.now()}`;
let written = 0;

const newKeys = (length: number): readonly string[] =>
  Array.from({ length }, () => jobPrefix + keyOf(written++));

const LOADS: Readonly<Record<Load, (deadlineMs: number) => Promise<unknown>>> = {
  transfers(ms) {
    const from = randomInt(target.rows);
    const to = (from + randomInt(1, target.rows)) % target.rows;
    return client.update([keyOf(from), keyOf(to)], ms);
  },
  scans: (ms) => client.scan(randomInt(target.rows - SCAN_ROWS), SCAN_ROWS, ms),
  gets: (ms) => client.get(keyOf(randomInt(target.rows)), ms),
  writes: (ms) => client.write([keyOf(randomInt(target.rows))], ms),
  service(ms) {
    const key = `${PREFIXES.service}${randomInt(SERVICE_KEYS)}`;
    return randomInt(2) === 0 ? client.get(key, ms) : client.update([key], ms);
  },
  async scan(ms) {
    for (let left: number = JOB_ROWS.scan; left > 0; left -= target.rows)
      await client.scan(0, Math.min(left, target.rows), ms);
  },
  load: (ms) => client.write(newKeys(JOB_ROWS.load), ms),
  large: (ms) => client.write(newKeys(JOB_ROWS.large), ms),
};

async function generate({ load, deadlineMs, periods }: Run): Promise<Report> {
  const report = { calls: [] as Call[], lastError: "", cpuSeconds: [] as number[] };
  const originMs = performance.now();
  const nowMs = (): number => performance.now() - originMs;
  const call = async (): Promise<void> => {
    const startMs = nowMs();
    let outcome: Call["outcome"] = "ok";
    try {
      await LOADS[load](deadlineMs);
    } catch (error) {
      // Each build has its own class of errors.
      const { reason } = error as { readonly reason?: string };
      if (reason === undefined || reason === "misuse") throw error;
      outcome = reason === "undetermined" ? reason : "failed";
      report.lastError = String(error);
    }
    report.calls.push({ startMs, tookMs: nowMs() - startMs, outcome });
  };
  const running: Promise<void>[] = [];
  let fromMs = 0;
  for (const period of periods) {
    const untilMs = fromMs + 1000 * period.seconds;
    const before = process.cpuUsage();
    if ("callers" in period) {
      const caller = async (): Promise<void> => {
        while (nowMs() < untilMs) await call();
      };
      await Promise.all(Array.from({ length: period.callers }, caller));
    } else {
      for (let started = 0; nowMs() < untilMs; await sleep(2)) {
        const due = ((nowMs() - fromMs) * period.rate) / 1000;
        const last = Math.min(due, started + MAX_STARTS_AT_ONCE);
        for (; started < last; started++) running.push(call());
      }
    }
    const { user, system } = process.cpuUsage(before);
    report.cpuSeconds.push((user + system) / 1e6);
    fromMs = untilMs;
  }
  await Promise.all(running);
  return report;
}

for await (const line of createInterface(process.stdin))
  console.log(JSON.stringify(await generate(JSON.parse(line) as Run)));
client.close();
