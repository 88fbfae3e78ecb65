/**
 * TiKV's clients under every kind of fault of `rutile chaos`. Raw and transactional keys do not
 * mix, so two clusters run side by side. Arguments select clients by part of their name.
 */
import { parseArgs } from "node:util";
import type { Acted } from "../../../../chaos/faults/injector.ts";
import { describeStart } from "../../../../chaos/report.ts";
import { FAULT_NAMES, KINDS } from "../../../../chaos/faults/kinds.ts";
import { findClients, type RealClient } from "../real-client.ts";
import { createTally } from "../tally.ts";
import { describeCall, type Verdict } from "./history.ts";
import { applies, Run } from "./run.ts";
import type { Trial } from "./trial.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    short: { type: "boolean", default: false },
    seed: { type: "string", default: process.env["FC_SEED"] ?? "1" },
    faults: { type: "string", default: "all" },
    verbose: { type: "boolean", default: false },
    only: { type: "string" },
  },
});
const named = values.faults.split(",").map((name) => FAULT_NAMES.get(name));
if (named.includes(undefined)) throw new Error(`--faults takes ${[...FAULT_NAMES.keys()].join()}`);
const kinds = KINDS.filter((kind) => named.flat().includes(kind));
const MAX_EXPLAINED = 3;
const LAST_CALLS = 12;

const tally = createTally();
const clients: RealClient[] = [];
const isWanted = (name: string): boolean =>
  positionals.length === 0 || positionals.some((part) => name.includes(part));
for (const found of await findClients(isWanted)) {
  if ("missing" in found) tally.skipped(found.name, found.missing);
  else clients.push(found.client);
}
const sorts = ["raw", "transactions"].filter((sort) => sort === (values.only ?? sort));
if (clients.length > 0) await Promise.all(sorts.map(test));
tally.end();

async function test(sort: string): Promise<void> {
  const isRaw = sort === "raw";
  const startMs = performance.now();
  const onActed = values.verbose
    ? (acted: Acted) => console.log(`# ${describeStart(acted)}`)
    : undefined;
  const run = new Run({ onActed, clients, isRaw, kinds, seed: values.seed, isShort: values.short });
  try {
    await run.inject();
    const verdicts = new Map<Trial, Verdict>();
    for (const trial of run.trials) verdicts.set(trial, await trial.judge());
    for (const client of clients) {
      const own = [...verdicts].filter(([{ program }]) => program.client === client);
      const modes = isRaw ? client.rawModes : client.commitModes;
      const applied = kinds.filter((kind) =>
        modes.some((mode) => applies(kind, client, mode, isRaw)),
      );
      for (const kind of [...applied, undefined]) {
        const title = `${client.name}, ${sort}: ${kind ?? "after all faults"}`;
        report(
          title,
          own.filter(([{ round }]) => round.kind === kind),
        );
      }
    }
    const calls = run.trials.flatMap(({ history }) => history.calls);
    const errors = calls.filter(({ outcome }) => outcome !== "ok").length;
    const faults = new Set(run.trials.flatMap(({ round }) => round.acted ?? [])).size;
    const seconds = Math.round((performance.now() - startMs) / 1000);
    console.log(
      `# ${sort}: ${faults} faults, ${calls.length} calls, ${errors} errors, ${seconds} s`,
    );
  } catch (error) {
    tally.failed(sort, error);
  } finally {
    await run.close();
  }
}

function report(title: string, trials: readonly (readonly [Trial, Verdict])[]): void {
  const failed = trials.filter(([, { problems }]) => problems.length > 0);
  const defects = new Set(trials.flatMap(([, verdict]) => [...verdict.defects]));
  const note = [...defects].map((defect) => ` (known defect: ${defect})`).join("");
  if (trials.length === 0) tally.failed(title, "no trial has run");
  else if (failed.length === 0) tally.passed(`${title}${note}`);
  else tally.failed(title, failed.slice(0, MAX_EXPLAINED).flatMap(explain).join("\n"));
}

function explain([{ history, round }, { problems }]: readonly [Trial, Verdict]): readonly string[] {
  const { acted } = round;
  const fault = acted ? `at ${acted.request}: ${acted.effect()}` : "no fault";
  const lines = [...new Set(problems), ...history.calls.slice(-LAST_CALLS).map(describeCall)];
  return [`${history.mode}, seed ${values.seed}, ${fault}`, ...lines.map((line) => `  ${line}`)];
}
