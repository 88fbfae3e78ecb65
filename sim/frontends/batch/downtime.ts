/** Reports the downtime of one run of a deployment. */
import { type Deployment, serversOf, TIME_BOUNDS } from "../../cluster/deployment.ts";
import {
  type Downtime,
  FIGURE_NAMES,
  latencyText,
  PHASES,
  type ClientFigures,
  CALL_KINDS,
  lengthText,
  periodText,
  type StepOutcome,
  timeText,
} from "../../runs/deployment/downtime.ts";
import { formatTable } from "./table.ts";

export const FIGURES: readonly (keyof typeof FIGURE_NAMES)[] = [...TIME_BOUNDS, "placementReduced"];
/** `--verbose` and `--json` list all lost quorums. */
const SHOWN_QUORUMS = 20;

/** One line for each zone, with its hosts and their servers. */
export function layoutText(deployment: Deployment): string {
  const zones = Map.groupBy(serversOf(deployment), ({ zone }) => zone);
  const lines = [...zones].map(([zone, servers]) => {
    const hosts = [...Map.groupBy(servers, ({ host }) => host)].map(([host, own]) => {
      const names = own.map(({ name, isSpare }) => (isSpare ? `later ${name}` : name));
      return `host ${host} (${names.join(", ")})`;
    });
    return `${zone === undefined ? "" : `zone ${zone}: `}${hosts.join(", ")}\n`;
  });
  return lines.join("");
}

export function downtimeText(downtime: Downtime | undefined, verbose: boolean): string {
  if (downtime === undefined) return "";
  const { lostQuorums, steps, clients, verdicts } = downtime;
  const figures = FIGURES.map((name) => {
    const period = downtime[name];
    return [FIGURE_NAMES[name], lengthText(period), period === undefined ? "" : periodText(period)];
  });
  const shown = verbose ? lostQuorums : lostQuorums.slice(0, SHOWN_QUORUMS);
  const quorums = shown.map((one) => ["lost quorum", lengthText(one), periodText(one)]);
  const hidden = lostQuorums.length - shown.length;
  if (lostQuorums.length === 0) quorums.push(["lost quorums", "none", ""]);
  if (hidden > 0) quorums.push(["lost quorums", `${hidden} more`, "--verbose shows them"]);
  const headings = ["downtime", "length", "when, and why"];
  const rows = steps.map((one) => [one.text, timeText(one.fromMs), outcomeText(one)]);
  return (
    `\n${formatTable(headings, [...figures, ...quorums])}` +
    (rows.length === 0 ? "" : `\n${formatTable(["step", "at", "outcome"], rows)}`) +
    `\n${clientsText(clients)}\nat the start, the cluster ${verdicts.start.text}\n` +
    (verdicts.end === undefined ? "" : `at the end, it ${verdicts.end.text}\n`)
  );
}

function clientsText(clients: readonly ClientFigures[]): string {
  const rows = clients.flatMap((one) =>
    CALL_KINDS.map((kind) => [
      one.zone === undefined ? "all" : `zone ${one.zone}`,
      kind,
      lengthText(kind === "read" ? one.readsUnavailable : one.writesUnavailable),
      ...PHASES.map((phase) => latencyText(one.medianMs[kind][phase])),
    ]),
  );
  return formatTable(["clients", "call", "unavailable", "median before", "during", "after"], rows);
}

export const outcomeText = ({ state, lastsMs, detail }: StepOutcome): string =>
  `${state}${lastsMs === undefined ? "" : ` after ${timeText(lastsMs)}`}${detail && `: ${detail}`}`;
