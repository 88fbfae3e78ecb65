/** How long a scenario file runs: long enough for each of its faults and steps. */
import { serversOf, type Step, type Topology } from "../../cluster/deployment.ts";
import { type FaultRule, ruleText } from "../../faults/rules.ts";
import { outlasts, plannedEndMs } from "../../runs/scripted-faults.ts";
import { MAX_DURATION_MS } from "./fields.ts";

interface Plan extends Topology {
  readonly steps: readonly Step<unknown>[];
}

const USUAL_MS = 20_000;
/** A deployment runs this long after its last planned event, so that its effect is measured. */
const AFTERMATH_MS = 20_000;
/** A fault that lasts forever must outlast the run with its overtime. */
const MAX_DEFAULT_MS = MAX_DURATION_MS - 3_600_000;

/** The duration of a file that gives none. */
export function defaultDurationMs(rules: readonly FaultRule[], plan: Plan | undefined): number {
  const held = rules.filter(({ isHeld }) => isHeld);
  const endsMs = [...held.map(plannedEndMs), ...(plan?.steps.map((one) => endMs(one, plan)) ?? [])];
  const lastMs = Math.max(0, ...endsMs);
  if (lastMs > MAX_DEFAULT_MS)
    throw new TypeError('the faults and steps must end within 23h; a fault can last "forever"');
  if (plan !== undefined) return lastMs + AFTERMATH_MS;
  return held.some((rule) => outlasts(rule, USUAL_MS)) ? lastMs + 1000 : USUAL_MS;
}

/** Refuses a duration that would leave out a step, or all or part of a fault. */
export function checkDuration(
  name: string,
  durationMs: number,
  rules: readonly FaultRule[],
  steps: readonly Step<unknown>[],
): void {
  const refuse = (bound: string, ms: number, when: string): never => {
    const remedy = name === "duration" ? "; raise it, or leave it out" : "";
    throw new TypeError(`${name} must be ${bound} ${ms / 1000}s, when ${when}${remedy}`);
  };
  const step = steps.find(({ atMs }) => atMs >= durationMs);
  if (step !== undefined) refuse("over", step.atMs, `"${step.text}" begins`);
  const rule = rules.find((one) => outlasts(one, durationMs));
  if (rule === undefined) return;
  const [fault, lastMs] = [`${rule.field} (${ruleText(rule)})`, plannedEndMs(rule)];
  if (lastMs > rule.delay[1]) refuse("at least", lastMs, `${fault} may end`);
  refuse("over", lastMs, `${fault} may begin`);
}

/** When a step ends if nothing but its `for` takes time. */
function endMs(step: Step<unknown>, plan: Plan): number {
  if (step.type === "restart") return step.atMs + step.downMs;
  const hosts = new Set(serversOf(plan).map(({ host }) => host));
  return step.atMs + (step.type === "rolling-restart" ? hosts.size * step.downMs : 0);
}
