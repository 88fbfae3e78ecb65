/** Checks a schedule's settings together with the values that its scenario gives to the others. */
import type { ScheduleFile } from "../../base/decisions/schedule.ts";
import { build, DEFAULT_OPTIONS } from "../../build.ts";
import { SETTINGS } from "../../kernel/knobs.ts";
import type { Scenario } from "../../runs/scenario.ts";
import { exceededRange } from "../../runs/supported-options.ts";
import type { LineNumbers } from "../../runs/schedule-text/read.ts";

type Finding = readonly [line: number | undefined, text: string];

/** Why no server would start with these settings, if so. */
export function conflictIn(
  { seed, schedule }: ScheduleFile,
  lines: LineNumbers,
  scenario: Scenario,
): Finding | undefined {
  const line = lines.get("set electionMs") ?? lines.get("set heartbeatMs");
  if (line === undefined) return undefined;
  const { world } = build(scenario, seed, () => Promise.resolve(), {
    ...DEFAULT_OPTIONS,
    schedule,
  });
  const { electionMs, heartbeatMs } = world.knobs;
  const problem = `electionMs (${electionMs}) must be at least twice`;
  if (world.servers.length > 0 && electionMs < 2 * heartbeatMs)
    return [line, `${problem} heartbeatMs (${heartbeatMs}); change one of them`];
  const ofPd = world.members[0]?.config.raft.heartbeatMs ?? 0;
  if (electionMs >= 2 * ofPd) return undefined;
  return [line, `${problem} PD's heartbeatMs (${ofPd}); raise it, or set productionTimers=false`];
}

/** The values that no seed draws. The checkers' time limits are not made for them. */
export function untestedSettings(
  { schedule }: ScheduleFile,
  lines: LineNumbers,
  scenario: Scenario,
): readonly Finding[] {
  const { settings = {} } = schedule;
  const findings: Finding[] = [];
  const note = (name: string, range: string): void => {
    const text = `${name} is outside the tested range of ${range}, so this failure may not be a bug`;
    findings.push([lines.get(`set ${name}`) ?? lines.get("scenario"), text]);
  };
  for (const [name, [usual, extremes]] of Object.entries(SETTINGS)) {
    const value = settings[name];
    if (typeof value !== "number") continue;
    const tested = [usual, ...extremes].map(Number);
    const [least, greatest] = [Math.min(...tested), Math.max(...tested)];
    if (value < least || value > greatest) note(name, `${least} to ${greatest}`);
  }
  const range = exceededRange(scenario, Number(settings["stores"] ?? scenario.cluster.stores[0]));
  if (range !== undefined) note("stores", range);
  return findings;
}
