/** A server's state at a moment: as fields, as tables, and as differences between two moments. */
import * as idMap from "../../../engine/base/id-map.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { type Clock, readClock, wallErrorUs } from "../../clock/clock.ts";
import { type DiskModel, HEALTHY_DISK } from "../../disk/model.ts";
import { rateText } from "../live/user-action.ts";
import { epochText, membersText, rangeText } from "../../base/trace/region-text.ts";
import type { Moment } from "../../runs/event-log.ts";
import { formatTable } from "../batch/table.ts";

/** By name, in order. */
export type Fields = ReadonlyMap<string, string>;

export interface Look {
  /** Of the process, its clocks and its disk. */
  readonly server: Fields;
  /** Of its member of each Raft group, by the group's name: `region 2`. */
  readonly groups: ReadonlyMap<string, Fields>;
}

/** What a field says that has no value. */
const NOTHING = "-";

/** The server as it was from `moment` on, at a virtual time. */
export function lookAt(moment: Moment, timeUs: number): Look {
  const { status, state, clock, disk } = moment;
  const nowMs = monotonicAt(moment, timeUs);
  const server = new Map([
    ["status", status],
    ["wall clock", wallText(clock, clockTime(clock, timeUs))],
    ["clock rate", rateText(clock.driftMillionths)],
    ["disk", diskText(disk)],
  ]);
  const groups = new Map<string, Fields>();
  if (state === undefined) return { server, groups };
  if (!("replicas" in state)) {
    groups.set("members", new Map(raftFields(state.raft, nowMs)));
    return { server, groups };
  }
  for (const { region, raft, applied } of idMap.values(state.replicas.byId)) {
    const fields = new Map([
      ["done", String(applied)],
      ...raftFields(raft, nowMs),
      ["epoch", epochText(region)],
      ["members", membersText(region)],
      ["range", rangeText(region)],
    ]);
    groups.set(`region ${region.id}`, fields);
  }
  return { server, groups };
}

/** A clock that was changed between two events was so later than the first of them. */
const clockTime = ({ sinceUs }: Clock, timeUs: number): number => Math.max(sinceUs, timeUs);

/** What the monotonic clock shows, by which leases and timers of a server go. */
export const monotonicAt = ({ clock }: Moment, timeUs: number): number =>
  readClock(clock, clockTime(clock, timeUs)).monotonicMs;

/** As `0.03s ahead`: natural drift does not show in differences. */
function wallText(clock: Clock, timeUs: number): string {
  const errorUs = wallErrorUs(clock, timeUs);
  const stands = clock.frozenWallUs === undefined ? "" : ", frozen";
  const error = `${(Math.abs(errorUs) / 1_000_000).toFixed(2)}s`;
  return `${error} ${errorUs < 0 ? "behind" : "ahead"}${stands}`;
}

/** What is not as in a healthy disk, in the words of the model: `slowdown 100`. */
function diskText(disk: DiskModel): string {
  const healthy = new Map<string, unknown>(Object.entries(HEALTHY_DISK));
  const wrong = Object.entries(disk).filter(([name, value]) => healthy.get(name) !== value);
  return wrong.map(([name, value]) => `${name} ${value}`).join(", ") || "healthy";
}

function raftFields(raft: RaftState, nowMs: number): (readonly [string, string])[] {
  const { role, term, vote, leader, commit, applied, durable } = raft;
  const lease = leaseValid(raft, nowMs) ? "held" : NOTHING;
  const fields = { role, lease, term, vote, leader, commit, applied, durable };
  return Object.entries(fields).map(([name, value]) => [name, String(value)]);
}

/** What a region is, in a table of its own: these are longer than numbers. */
const DESCRIBING = ["epoch", "members", "range"];

/** Before what goes on in the next line. */
const INDENT = "    ";

/** The server's own fields, and under them the groups as rows, cut at `columns`. */
export function tableOf({ server, groups }: Look, columns: number): string {
  const known = [...new Set([...groups.values()].flatMap((group) => [...group.keys()]))];
  const table = (fields: readonly string[]): string => {
    if (fields.length === 0) return "";
    const rows = [...groups].map(([name, group]) => [
      name,
      ...fields.map((field) => group.get(field) ?? NOTHING),
    ]);
    return formatTable(["", ...fields], rows);
  };
  const describing = known.filter((field) => DESCRIBING.includes(field));
  const others = known.filter((field) => !DESCRIBING.includes(field));
  const own = [...server].map(([name, value]) => `${name.padEnd(10)}  ${value}\n`).join("");
  return linesText(`${own}${table(others)}${table(describing)}`.trimEnd().split("\n"), columns);
}

/** What differs in a server: each of its groups that does, by name. */
export function differences(name: string, before: Look, after: Look): readonly Difference[] {
  const own = { of: name, fields: changedFields(before.server, after.server) };
  const gone = [...before.groups.keys()]
    .filter((group) => !after.groups.has(group))
    .map((group) => ({ of: `${name} ${group}`, fields: ["gone"] }));
  const others = [...after.groups].map(([group, fields]) => ({
    of: `${name} ${group}`,
    fields: changedFields(before.groups.get(group), fields),
  }));
  return [own, ...gone, ...others].filter(({ fields }) => fields.length > 0);
}

/** `term 1 → 2`, and `new` before all fields where there was none. */
function changedFields(before: Fields | undefined, after: Fields): readonly string[] {
  if (before === undefined)
    return ["new", ...[...after].map(([field, value]) => `${field} ${value}`)];
  return [...after]
    .filter(([field, value]) => before.get(field) !== value)
    .map(([field, value]) => `${field} ${before.get(field) ?? NOTHING} → ${value}`);
}

export interface Difference {
  /** The server and its group. */
  readonly of: string;
  /** `term 1 → 2` */
  readonly fields: readonly string[];
}

/** Lines of at most `columns` characters; a field is cut only where it is longer than a line. */
export function differenceLines(
  { of, fields }: Difference,
  columns: number = Infinity,
): readonly string[] {
  const lines: string[] = [];
  let line = `${of}:`;
  fields.forEach((field, i) => {
    const text = ` ${field}${i < fields.length - 1 ? "," : ""}`;
    if (i > 0 && line.length + text.length > columns) {
      lines.push(line);
      line = INDENT;
    }
    line += line === INDENT ? text.slice(1) : text;
  });
  return [...lines, line].map((one) => clipped(one, columns));
}

/** The beginning of what is longer than a line. */
const clipped = (line: string, columns: number): string =>
  line.length <= columns ? line : `${line.slice(0, columns - 1)}…`;

export const linesText = (lines: readonly string[], columns: number = Infinity): string =>
  lines.map((line) => `${clipped(line, columns)}\n`).join("");

/** Lines of a list that may be long. */
const MOST_LINES = 40;

/** The first lines of a list, and how many more there are. */
export function listText(lines: readonly string[], columns: number): string {
  const more = lines.length - MOST_LINES;
  return linesText(
    [...lines.slice(0, MOST_LINES), ...(more > 0 ? [`… ${more} more`] : [])],
    columns,
  );
}
