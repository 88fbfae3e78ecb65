/** Holds the report of a generated plan against the model. */
import { setImmediate as drain } from "node:timers/promises";
import { runSeed } from "../../../../sim/run.ts";
import {
  type ClientFigures,
  lengthMs,
  type Stretch,
} from "../../../../sim/runs/deployment/downtime.ts";
import { loadDefinition } from "../deployments.ts";
import { definitionOf, type Plan } from "./generate.ts";
import { Model } from "./model.ts";

/** The manual's bound for a call of the client library during one fault. */
const FAILOVER_MS = 10_000;
/** A probe that is under way when a fault begins may still succeed, and the next follows it. */
const SLACK_MS = 50;
/** No plan changes anything after this many seconds. */
const HORIZON = 700;

export interface Judgement {
  readonly problems: readonly string[];
  /** Whether the model has found a time without a possible quorum. */
  readonly hasOutage: boolean;
}

export async function judgePlan(plan: Plan, seed: number): Promise<Judgement> {
  const scenario = await loadDefinition(definitionOf(plan));
  const { violation, downtime } = await runSeed(scenario, String(seed), drain);
  const models = plan.clientZones.map((zone) => new Model(plan, zone));
  const hasOutage = models.some((model) => stretchesOf((at) => !model.isPossible(at)).length > 0);
  const events = 2 * (plan.faults.length + plan.steps.length);
  // A quorum that is lost for good ends the run, and with it the measurement.
  const isLost = violation?.check === "lostQuorums";
  if (isLost && !models.some((model) => model.isCertain(HORIZON)))
    return { problems: [], hasOutage };
  if (violation !== undefined || downtime === undefined)
    return { problems: [`the run fails: ${violation?.text}`], hasOutage };
  const problems = models.flatMap((model, i) => problemsOf(model, downtime.clients[i]!, events));
  return { problems, hasOutage };
}

function problemsOf(
  model: Model,
  { zone, writesUnavailable, outages }: ClientFigures,
  events: number,
): string[] {
  const impossible = stretchesOf((second) => !model.isPossible(second));
  const uncertain = stretchesOf((second) => !model.isCertain(second));
  const reportedMs = lengthMs(writesUnavailable);
  const endOf = ({ fromMs, lastsMs }: Stretch): number => fromMs + lastsMs;
  const isCovered = (one: Stretch): boolean =>
    reportedMs >= one.lastsMs - SLACK_MS &&
    outages.commit.some(
      (outage) =>
        outage.fromMs <= one.fromMs + SLACK_MS &&
        (one.lastsMs === Infinity || endOf(outage) >= endOf(one)),
    );
  const totalMs = (some: readonly Stretch[]): number =>
    some.reduce((sum, one) => sum + one.lastsMs, 0);
  const mostMs = totalMs(uncertain) + events * FAILOVER_MS;
  const told = `zone ${zone} reports ${reportedMs} ms in ${JSON.stringify(outages.commit)}`;
  return [
    ...impossible
      .filter((one) => !isCovered(one))
      .map(({ fromMs, lastsMs }) => `${told}, but has no quorum for ${lastsMs} ms from ${fromMs}`),
    ...(Math.max(reportedMs, totalMs(outages.commit)) > mostMs
      ? [`${told}, over ${mostMs} ms`]
      : []),
  ];
}

/** The stretches in which `holds` is true. One that reaches the horizon has no end. */
function stretchesOf(holds: (second: number) => boolean): readonly Stretch[] {
  const stretches: Stretch[] = [];
  for (let from = 0, to = 0; from <= HORIZON; from = to + 1) {
    for (to = from; to <= HORIZON && holds(to);) to += 1;
    if (to > from)
      stretches.push({
        fromMs: from * 1000,
        lastsMs: to > HORIZON ? Infinity : (to - from) * 1000,
      });
  }
  return stretches;
}
