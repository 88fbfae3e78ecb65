/** Writes a schedule as text, with one decision in each line (docs/simulate/debugging.md). */
import { utf8Size, writeUtf8 } from "../../../engine/protocol/utf8.ts";
import { describeKind } from "../../base/decisions/explicit-schedule.ts";
import type {
  PlannedDelivery,
  PlannedFaultEvent,
  PlannedOperation,
  ScheduleFile,
} from "../../base/decisions/schedule.ts";
import { wordsOfSetting } from "../../base/decisions/words.ts";
import { displayName, operationName } from "../../base/labels.ts";
import { describeFault } from "../../faults/fault-event.ts";
import {
  formatInstant,
  formatPairs,
  formatTime,
  formatValue,
  HEADER,
  printable,
  TEXT_VERSION,
} from "./syntax.ts";

const TIME_WIDTH = 11;

/** Returns UTF-8. `title` becomes a comment below the first line. */
export function scheduleText(file: ScheduleFile, title?: string): Uint8Array {
  const {
    drawn,
    settings = {},
    strikes: _,
    operations: __,
    fates,
    safetyUs,
    ...options
  } = file.schedule;
  const lines = [
    `${HEADER} ${TEXT_VERSION}`,
    ...(title === undefined ? [] : [comment(title)]),
    `scenario ${formatValue(file.scenario)}`,
    `seed ${/^\d+$/.test(file.seed) ? file.seed : formatValue(file.seed)}`,
    ...formatPairs(options).map((pair) => `option ${pair}`),
    ...section("This failure was recorded.", failureLines(file)),
    ...section(
      "These settings differ from the simulator's defaults.",
      Object.entries(settings).map(([name, value]) =>
        explained(
          `set ${formatValue(name)}=${formatValue(value)}`,
          `${name}: ${value as string}`,
          wordsOfSetting(name, value),
        ),
      ),
    ),
    ...section(
      "The seed still decides these. Any other delay has its median length.",
      drawn.map((name) =>
        explained(
          `draw ${formatValue(name)}`,
          name,
          name === "*" ? "the whole run" : (describeKind(name) ?? name),
        ),
      ),
    ),
    ...section(
      "Times are virtual. The seed and an operation's number decide what its line leaves open.",
      timedLines(file),
    ),
    ...section("Messages are numbered by sender, receiver and type.", fates.map(deliveryLine)),
    ...section(
      "The faults and the workload end early, and the cluster must then recover.",
      safetyUs === undefined ? [] : [`faults-end ${formatTime(safetyUs)}`],
    ),
  ];
  const text = `${lines.join("\n")}\n`;
  const bytes = new Uint8Array(utf8Size(text));
  writeUtf8(text, bytes, 0);
  return bytes;
}

const comment = (text: string): string => `# ${printable(text)}`;

const section = (heading: string, lines: readonly string[]): readonly string[] =>
  lines.length === 0 ? [] : ["", comment(heading), ...lines];

/** Adds `description` as a comment, unless it only repeats `literal`. */
const explained = (line: string, literal: string, description: string): string =>
  description === literal ? line : `${line}  ${comment(description)}`;

function failureLines({ check, text, failedUs }: ScheduleFile): readonly string[] {
  return [
    ...(check === "" ? [] : [explained(`check ${formatValue(check)}`, check, displayName(check))]),
    ...(failedUs === undefined ? [] : [`failed-at ${formatTime(failedUs)}`]),
    ...(text === "" ? [] : text.split("\n").map((line) => `failure ${formatValue(line)}`)),
  ];
}

/**
 * Sorts by time, but keeps the order of the faults and of each client's operations, on which a run
 * depends.
 */
function timedLines({ schedule, scenario }: ScheduleFile): readonly string[] {
  const lines: (readonly [sortUs: number, text: string])[] = [];
  for (const fault of schedule.strikes)
    lines.push([Math.max(fault.atUs, lines.at(-1)?.[0] ?? 0), faultLines(fault)]);
  const lastOfClient = new Map<string, { readonly number: number; readonly sortUs: number }>();
  for (const operation of schedule.operations) {
    const { client, number, atUs } = operation;
    const last = lastOfClient.get(client) ?? { number: -1, sortUs: 0 };
    if (number <= last.number) {
      // A replay finds the client's earlier operation first.
      lines.push([atUs, comment(`Not replayed: ${operationLine(operation, scenario).trim()}`)]);
      continue;
    }
    const sortUs = Math.max(atUs, last.sortUs);
    lastOfClient.set(client, { number, sortUs });
    lines.push([sortUs, operationLine(operation, scenario)]);
  }
  return lines.sort(([a], [b]) => a - b).map(([, text]) => text);
}

const timed = (atUs: number, words: readonly string[]): string =>
  `${formatInstant(atUs).padStart(TIME_WIDTH)}  ${words.join(" ")}`;

function faultLines({ name, atUs, lastsUs, strike }: PlannedFaultEvent): string {
  const { type, ...fields } = strike;
  const words = [
    "fault",
    type,
    "for",
    formatTime(lastsUs),
    ...formatPairs(fields),
    "named",
    formatValue(name),
  ];
  return `${" ".repeat(TIME_WIDTH)}  ${comment(describeFault(strike, lastsUs))}\n${timed(atUs, words)}`;
}

function operationLine(operation: PlannedOperation, scenario: string): string {
  const { client, number, atUs, choices = {}, outcomes = [] } = operation;
  const words = [
    client === "fault" ? '"fault"' : formatValue(client),
    "operation",
    `${number}`,
    ...formatPairs(choices),
  ];
  if (outcomes.length > 0) words.push("->", ...outcomes.map(formatValue));
  const kind = String(choices["kind"] ?? "");
  return explained(timed(atUs, words), kind, operationName(kind, scenario));
}

function deliveryLine({ lane, number, held, delays }: PlannedDelivery): string {
  const fate = delays.length === 0 ? "lost" : `takes ${delays.map(formatTime).join(" ")}`;
  return `message ${formatValue(lane)} ${number} ${fate}${held ? " held" : ""}`;
}
