/**
 * The file format of schedules: one msgpack value with the scenario, the seed and the violation.
 * Later versions replay it by the names of decisions, and omit those that no longer exist.
 */
import { Decoder, Encoder } from "@msgpack/msgpack";
import { type FaultEvent, eventFields } from "../faults/fault-event.ts";
import {
  drawnNames,
  type PlannedDelivery,
  type PlannedOperation,
  type PlannedFaultEvent,
  type Schedule,
} from "../base/decisions/schedule.ts";
import { BASE_LEVEL, LATEST_LEVEL } from "../../engine/base/features.ts";
import type { Choice } from "../base/random.ts";
import type { FieldKind } from "../faults/definition.ts";

export const SCHEDULE_VERSION = 1;
/** The level of release 0.4.0. */
const LAST_PINNED_LEVEL = 4;

export interface ScheduleFile {
  readonly scenario: string;
  readonly seed: string;
  /** The check that was violated, and how; empty where none was. */
  readonly check: string;
  readonly text: string;
  /** When it was violated. Only the kept schedules of planted bugs record it. */
  readonly failedUs?: number;
  readonly schedule: Schedule;
}

export type DecodedSchedule =
  /** `leftOut` counts the fault events of kinds that this version does not know. */
  | {
      readonly ok: true;
      readonly file: ScheduleFile;
      readonly leftOut: number;
      /** An earlier release saved it with a search strategy, which is dropped. */
      readonly hadStrategy: boolean;
    }
  | { readonly ok: false; readonly reason: string };

export const encodeSchedule = (file: ScheduleFile): Uint8Array =>
  new Encoder({ ignoreUndefined: true }).encode({
    type: "rutile schedule",
    version: SCHEDULE_VERSION,
    featureLevel: LATEST_LEVEL,
    ...file,
  });

export function decodeSchedule(bytes: Uint8Array): DecodedSchedule {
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
  const {
    scenario,
    seed,
    check,
    text,
    failedUs,
    schedule: saved,
  } = value as unknown as ScheduleFile;
  const { strategy, ...schedule } = saved as Schedule & { readonly strategy?: unknown };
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
    ...(isTime(failedUs) && { failedUs: Number(failedUs) }),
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

function problemOf(value: Readonly<Record<string, unknown>>): string | undefined {
  for (const field of ["scenario", "seed", "check", "text"]) {
    if (typeof value[field] !== "string") return `field ${field} is not a string`;
  }
  const { schedule } = value;
  if (!isRecord(schedule)) return "field schedule is missing";
  const {
    drawn,
    settings,
    strikes: faultEvents,
    operations,
    fates: deliveries,
    safetyUs,
    byReference,
  } = schedule;
  if (!isListOf(drawn, (name) => typeof name === "string"))
    return "field drawn is not a list of strings";
  if (settings !== undefined && !isRecordOf(settings, isSetting))
    return "field settings is malformed";
  if (!isListOf(faultEvents, isPlannedFaultEvent))
    return "a fault event in field strikes is malformed";
  if (!isListOf(operations, isOperation)) return "an entry of field operations is malformed";
  if (!isListOf(deliveries, isDelivery)) return "a message delivery in field fates is malformed";
  if (safetyUs !== undefined && !isTime(safetyUs))
    return "field safetyUs is not a non-negative integer";
  if (byReference !== undefined && byReference !== true)
    return "field byReference must be true or absent";
  return undefined;
}

const isPlannedFaultEvent = (value: unknown): value is PlannedFaultEvent =>
  isRecord(value) &&
  typeof value["name"] === "string" &&
  isTime(value["atUs"]) &&
  isTime(value["lastsUs"]) &&
  isRecord(value["strike"]);

/** Undefined for an unknown or malformed event. Missing flags are false. */
function knownFaultEvent(faultEvent: Readonly<Record<string, unknown>>): FaultEvent | undefined {
  const known = eventFields(String(faultEvent["type"]));
  if (known === undefined) return undefined;
  const fields = Object.entries(known);
  const unset = fields.filter(([, kind]) => kind === "flag").map(([field]) => [field, false]);
  const whole = {
    ...(Object.fromEntries(unset) as Readonly<Record<string, unknown>>),
    ...faultEvent,
  };
  return fields.every(([field, kind]) => isOfKind(whole[field], kind))
    ? (whole as unknown as FaultEvent)
    : undefined;
}

function isOfKind(value: unknown, kind: FieldKind): boolean {
  switch (kind) {
    case "text":
      return typeof value === "string";
    case "number":
      return typeof value === "number";
    case "flag":
      return typeof value === "boolean";
    case "list":
      return Array.isArray(value);
    default:
      return value !== undefined;
  }
}

const isOperation = (value: unknown): value is PlannedOperation =>
  isRecord(value) &&
  typeof value["client"] === "string" &&
  isTime(value["number"]) &&
  isTime(value["atUs"]) &&
  isRecordOf(value["choices"] ?? {}, isChoice) &&
  isListOf(value["outcomes"] ?? [], (one) => typeof one === "string");

const isChoice = (value: unknown): value is Choice =>
  ["string", "number", "boolean"].includes(typeof value);

/** A network profile is not validated further. */
const isSetting = (value: unknown): boolean => isChoice(value) || isRecord(value);

const isDelivery = (value: unknown): value is PlannedDelivery =>
  isRecord(value) &&
  typeof value["lane"] === "string" &&
  isTime(value["number"]) &&
  typeof value["held"] === "boolean" &&
  isListOf(value["delays"], isTime);

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const isRecordOf = (value: unknown, isOne: (one: unknown) => boolean): boolean =>
  isRecord(value) && Object.values(value).every(isOne);

const isListOf = (value: unknown, isOne: (one: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(isOne);

const isTime = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
