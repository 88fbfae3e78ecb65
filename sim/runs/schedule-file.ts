/**
 * Reads schedule files, whose syntax is in `schedule-text/`, and validates schedules that are given
 * in code. A replay goes by the names of decisions, so a file outlives its release.
 */
import {
  type Check,
  having,
  isCount,
  isFlag,
  isRecord,
  isText,
  listOf,
  optional,
} from "../base/plain-data.ts";
import type { Schedule, ScheduleFile } from "../base/decisions/schedule.ts";
import { type ReadText, readScheduleText } from "./schedule-text/read.ts";
import { isChoice } from "./schedule-text/values.ts";

export type { ScheduleFile };

/** A binary schedule is a MessagePack map, whose first entry is `type: "rutile schedule"`. */
const BINARY_START = /^.\xa4type\xafrutile schedule/s;
const BINARY =
  'this is a binary schedule of release 0.7.0 or earlier; replay it with release 0.13.0, whose "sim shrink" saves a failure as text';

export function decodeSchedule(bytes: Uint8Array): ReadText {
  if (BINARY_START.test(String.fromCharCode(...bytes.subarray(0, 32))))
    return { ok: false, reason: BINARY };
  return readScheduleText(bytes, FIELDS);
}

/** Names the first malformed field, if there is one. */
export function problemOfSchedule(schedule: unknown): string | undefined {
  if (!isRecord(schedule)) return "it is not an object";
  return FIELDS.find(([name, check]) => !check(schedule[name]))?.[2];
}

const areChoices: Check = (value) =>
  isRecord(value) && Object.values(value).every(optional(isChoice));
/** A network profile is not validated further. */
const areSettings: Check = (value) =>
  isRecord(value) && Object.values(value).every(optional((one) => isChoice(one) || isRecord(one)));
const isPlannedFault = having({ name: isText, atUs: isCount, lastsUs: isCount, strike: isRecord });
const isOperation = having({
  client: isText,
  number: isCount,
  atUs: isCount,
  choices: (value) => areChoices(value ?? {}),
  outcomes: (value) => listOf(isText)(value ?? []),
});
const isDelivery = having({ lane: isText, number: isCount, held: isFlag, delays: listOf(isCount) });

const FIELDS: readonly (readonly [field: keyof Schedule, check: Check, problem: string])[] = [
  ["drawn", listOf(isText), "field drawn is not a list of strings"],
  ["settings", optional(areSettings), "field settings is malformed"],
  ["strikes", listOf(isPlannedFault), "a fault event in field strikes is malformed"],
  ["operations", listOf(isOperation), "an entry of field operations is malformed"],
  ["fates", listOf(isDelivery), "a message delivery in field fates is malformed"],
  ["safetyUs", optional(isCount), "field safetyUs is not a non-negative integer"],
  ["byReference", optional((value) => value === true), "field byReference must be true or absent"],
];
