/** What a server was at a moment, in fields for people: what is shown, and what is compared. */
import * as idMap from "../../../engine/base/id-map.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { type Clock, readClock, wallErrorUs } from "../../clock/clock.ts";
import { type DiskModel, HEALTHY_DISK } from "../../disk/model.ts";
import { rateText } from "../live/user-action.ts";
import { epochText, membersText, rangeText } from "../../base/trace/region-text.ts";
import type { Moment } from "../../runs/event-log.ts";

/** By name, in order. */
export type Fields = ReadonlyMap<string, string>;

export interface Look {
  /** Describes the process, its clocks and its disk. */
  readonly server: Fields;
  /** Describes its member of each Raft group, by the group's name: `region 2`. */
  readonly groups: ReadonlyMap<string, Fields>;
}

/** What a field says that has no value. */
export const NOTHING = "-";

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
