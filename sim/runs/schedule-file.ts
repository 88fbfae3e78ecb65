/**
 * Reads schedule files. They are text (`schedule-text/`), or one msgpack value if a release up to
 * 0.7.0 wrote them. A replay goes by the names of decisions, so a file outlives its release.
 */
import { Decoder, Encoder } from "@msgpack/msgpack";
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
import { type FaultEvent, eventFields } from "../faults/fault-event.ts";
import { drawnNames, type Schedule, type ScheduleFile } from "../base/decisions/schedule.ts";
import { BASE_LEVEL, LATEST_LEVEL } from "../../engine/base/features.ts";
import { type LineNumbers, readScheduleText } from "./schedule-text/read.ts";
import { FIELD_KINDS, isChoice } from "./schedule-text/values.ts";

export const SCHEDULE_VERSION = 1;
/** The level of release 0.4.0. */
const LAST_PINNED_LEVEL = 4;

export type { ScheduleFile };

export type DecodedSchedule =
  /** `leftOut` counts the fault events of kinds that this version does not know. */
  | {
      readonly ok: true;
      readonly file: ScheduleFile;
      readonly leftOut: number;
      /** An earlier release saved it with a search strategy, which is dropped. */
      readonly hadStrategy: boolean;
      /** A binary file has no lines. */
      readonly lines?: LineNumbers;
    }
  | { readonly ok: false; readonly reason: string; readonly line?: number };

/** The binary format takes any plain data, so a round trip validates a schedule given in code. */
export const encodeSchedule = (file: ScheduleFile): Uint8Array =>
  new Encoder({ ignoreUndefined: true }).encode({
    type: "rutile schedule",
    version: SCHEDULE_VERSION,
    featureLevel: LATEST_LEVEL,
    ...file,
  });

export function decodeSchedule(bytes: Uint8Array): DecodedSchedule {
  // The first byte of a small msgpack map cannot start a text.
  if ((bytes[0] ?? 0) >> 4 === 0x8) return decodeBinary(bytes);
  const read = readScheduleText(bytes, FIELDS);
  return read.ok ? { ...read, leftOut: 0, hadStrategy: false } : read;
}

function decodeBinary(bytes: Uint8Array): DecodedSchedule {
  let value: unknown;
  try {
    value = new Decoder().decode(bytes);
  } catch {
    return { ok: false, reason: "not a schedule file" };
  }
  if (!isRecord(value) || value["type"] !== "rutile schedule") {
    return { ok: false, reason: "not a schedule file" };
  }
  const { version } = value;
  if (version !== SCHEDULE_VERSION) {
    const reason = `a schedule of version ${String(version)}, not ${SCHEDULE_VERSION}`;
    return { ok: false, reason };
  }
  const problem = problemOf(value);
  if (problem !== undefined) return { ok: false, reason: problem };
  const saved = value as unknown as ScheduleFile;
  const { scenario, seed, check, text, failedUs } = saved;
  const { strategy, ...schedule } = saved.schedule as Schedule & { readonly strategy?: unknown };
  const faultEvents = schedule.strikes.flatMap((planned) => {
    const faultEvent = knownFaultEvent({ ...planned.strike });
    return faultEvent === undefined ? [] : [{ ...planned, strike: faultEvent }];
  });
  const isOlder = Number(value["featureLevel"] ?? BASE_LEVEL) <= LAST_PINNED_LEVEL;
  const file = {
    scenario,
    seed,
    check,
    text,
    ...(isCount(failedUs) && { failedUs: Number(failedUs) }),
    schedule: { ...(isOlder ? withCurrentSettings(schedule) : schedule), strikes: faultEvents },
  };
  const leftOut = schedule.strikes.length - faultEvents.length;
  return { ok: true, file, leftOut, hadStrategy: strategy !== undefined };
}

/**
 * Releases up to 0.4.0 pinned a schedule to their feature level, and named production's timers
 * instead of the short ones.
 */
function withCurrentSettings(schedule: Schedule): Schedule {
  const { featureLevel: _, ...settings } = schedule.settings ?? {};
  const isDrawn = drawnNames(schedule.drawn).has("knob/productionTimers");
  return { ...schedule, settings: isDrawn ? settings : { productionTimers: false, ...settings } };
}

const areChoices: Check = (value) => isRecord(value) && Object.values(value).every(isChoice);
/** A network profile is not validated further. */
const areSettings: Check = (value) =>
  isRecord(value) && Object.values(value).every((one) => isChoice(one) || isRecord(one));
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

function problemOf(value: Readonly<Record<string, unknown>>): string | undefined {
  const field = ["scenario", "seed", "check", "text"].find((name) => !isText(value[name]));
  if (field !== undefined) return `field ${field} is not a string`;
  const { schedule } = value;
  if (!isRecord(schedule)) return "field schedule is missing";
  return FIELDS.find(([name, check]) => !check(schedule[name]))?.[2];
}

/** Undefined for an unknown or malformed event. Missing flags are false. */
function knownFaultEvent(faultEvent: Readonly<Record<string, unknown>>): FaultEvent | undefined {
  const known = eventFields(String(faultEvent["type"]));
  if (known === undefined) return undefined;
  const fields = Object.entries(known);
  const whole: Record<string, unknown> = {};
  for (const [field, kind] of fields) if (kind === "flag") whole[field] = false;
  Object.assign(whole, faultEvent);
  const isValid = fields.every(([field, kind]) => FIELD_KINDS[kind][0](whole[field]));
  return isValid ? (whole as unknown as FaultEvent) : undefined;
}
