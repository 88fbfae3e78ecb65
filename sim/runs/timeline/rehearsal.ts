/** Gives the timeline of a deployment the places, the downtime and the clock of its report. */
import { deploymentOf, proberNames, serversOf, zoneOf } from "../../cluster/deployment.ts";
import type { World } from "../../kernel/world.ts";
import {
  CALL_KINDS,
  type Downtime,
  FIGURE_NAMES,
  latencyText,
  lengthText,
  measured,
  type Period,
  PHASES,
  type Stretch,
  timeText,
} from "../deployment/downtime.ts";
import type { Timeline, TimelineRehearsal, TimelineStretch } from "./timeline.ts";

/** Any other timeline stays as it is. */
export function asRehearsal(world: World, timeline: Timeline): Timeline {
  const [{ deployment }, { downtime }] = [deploymentOf(world), measured(world)];
  if (deployment === undefined) return timeline;
  const nodes = timeline.nodes.map((node) => ({
    ...node,
    zone: zoneOf(deployment, node.name),
    host: serversOf(deployment).find(({ name }) => name === node.name)?.host,
  }));
  if (downtime === undefined) return { ...timeline, nodes };
  const probers = proberNames(deployment).map((name) =>
    nodes.findIndex((one) => one.name === name),
  );
  return {
    ...shifted(timeline, world.trace.originUs),
    nodes,
    rehearsal: rehearsalOf(downtime, probers),
  };
}

function rehearsalOf(downtime: Downtime, probers: readonly number[]): TimelineRehearsal {
  const { clients, lostQuorums, skipped, verdicts } = downtime;
  const figure = (
    name: string,
    period: Period | undefined,
  ): TimelineRehearsal["figures"][number] => ({
    name,
    text: period === undefined ? "0s" : `${lengthText(period)}, from ${timeText(period.fromMs)}`,
    stretch: period && stretchOf(period),
  });
  const ofClients = clients.flatMap((one) => {
    const place = one.zone === undefined ? "" : ` in zone ${one.zone}`;
    return [
      figure(FIGURE_NAMES.writesUnavailable + place, one.writesUnavailable),
      figure(FIGURE_NAMES.readsUnavailable + place, one.readsUnavailable),
      ...CALL_KINDS.map((kind) => ({
        name: `a ${kind}${place}`,
        text: PHASES.flatMap((phase) => {
          const ms = one.medianMs[kind][phase];
          return ms === undefined ? [] : `${latencyText(ms)} ${phase}`;
        }).join(", "),
      })),
    ];
  });
  const outages = clients.flatMap((one, i) =>
    CALL_KINDS.flatMap((kind) =>
      one.outages[kind].map((outage) => {
        const calls = kind === "read" ? ("reads" as const) : ("writes" as const);
        const text = `${calls} unavailable ${timeText(outage.lastsMs)}`;
        return { ...stretchOf(outage), node: probers[i]!, calls, text };
      }),
    ),
  );
  return {
    figures: [
      ...ofClients,
      figure(FIGURE_NAMES.redundancyReduced, downtime.redundancyReduced),
      figure(FIGURE_NAMES.placementReduced, downtime.placementReduced),
      lostQuorums.length === 0
        ? { name: "lost quorums", text: "none" }
        : figure(`lost quorum 1 of ${lostQuorums.length}`, lostQuorums[0]),
    ],
    outages,
    skipped: skipped.map((one) => ({
      ...stretchOf(one),
      text: `${timeText(one.lastsMs)} skipped`,
    })),
    verdicts: Object.entries(verdicts).map(([when, { text }]) => `At the ${when}, it ${text}.`),
  };
}

const stretchOf = ({ fromMs, lastsMs }: Stretch): TimelineStretch => ({
  beginUs: Math.round(fromMs * 1000),
  endUs: Math.round((fromMs + lastsMs) * 1000),
});

/** Makes `originUs` the time 0. The states that the setup has left get negative times. */
function shifted(timeline: Timeline, originUs: number): Timeline {
  const { messages, calls, operations, statuses, states, clocks, violation, healedUs } = timeline;
  const since = (us: number): number => us - originUs;
  return {
    ...timeline,
    endUs: since(timeline.endUs),
    healedUs: healedUs === undefined ? undefined : since(healedUs),
    messages: { ...messages, sentUs: messages.sentUs.map(since) },
    calls: { ...calls, beginUs: calls.beginUs.map(since) },
    operations: { ...operations, beginUs: operations.beginUs.map(since) },
    statuses: { ...statuses, timeUs: statuses.timeUs.map(since) },
    states: { ...states, timeUs: states.timeUs.map(since) },
    clocks: { ...clocks, timeUs: clocks.timeUs.map(since) },
    faults: timeline.faults.map((one) => ({
      ...one,
      timeUs: since(one.timeUs),
      endUs: since(one.endUs),
    })),
    lines: timeline.lines
      .filter(({ timeUs }) => timeUs >= originUs)
      .map((line) => ({ ...line, timeUs: since(line.timeUs) })),
    violation: violation && {
      ...violation,
      timeUs: since(violation.timeUs),
      foundUs: since(violation.foundUs),
      operations: violation.operations.map((one) => ({
        ...one,
        beginUs: since(one.beginUs),
        endUs: since(one.endUs),
      })),
      cutUs: violation.cutUs.map((us) => Math.max(-1, since(us))),
    },
  };
}
