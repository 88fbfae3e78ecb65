/**
 * Readers for the fields of a scenario definition. Each throws a TypeError that names the field.
 */
import { isRecord } from "../../base/plain-data.ts";
import type { Span } from "../../base/random.ts";
import { parseDurationMs } from "../../../engine/base/duration.ts";

export type Fields = Readonly<Record<string, unknown>>;

export function invalid(path: string, expected: string, value: unknown): never {
  if (value === undefined) throw new TypeError(`${path} is missing; it must be ${expected}`);
  throw new TypeError(`${path} must be ${expected}, not ${describe(value)}`);
}

function describe(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 80));
  if (typeof value === "function") return "a function";
  if (Array.isArray(value)) return `a list of ${value.length}`;
  return isRecord(value) ? "an object" : String(value);
}

/** With `known`, any other key is an error. The path of the top level is empty. */
export function readObject(path: string, value: unknown, known?: readonly string[]): Fields {
  if (!isRecord(value)) return invalid(path || "the scenario", "an object", value);
  if (known === undefined) return value;
  const unknown = Object.keys(value).find((key) => !known.includes(key));
  if (unknown === undefined) return value;
  const name = describe(path === "" ? unknown : `${path}.${unknown}`);
  throw new TypeError(`unknown field ${name}; the fields here are ${known.join(", ")}`);
}

export const readInteger = (path: string, value: unknown, min: number, max: number): number =>
  typeof value === "number" && Number.isInteger(value) && value >= min && value <= max
    ? value
    : invalid(path, `an integer from ${min} to ${max}`, value);

export const readString = (path: string, value: unknown): string =>
  typeof value === "string" ? value : invalid(path, "a string", value);

export const readChoice = <const T>(path: string, value: unknown, choices: readonly T[]): T =>
  choices.find((one) => one === value) ??
  invalid(path, `one of ${choices.map(describe).join(", ")}`, value);

export const readFunction = (path: string, value: unknown): ((context?: unknown) => unknown) =>
  typeof value === "function" ? (value as () => unknown) : invalid(path, "a function", value);

/** Returns millionths. */
export const readProbability = (path: string, value: unknown): number =>
  typeof value === "number" && value >= 0 && value <= 1
    ? Math.round(value * 1_000_000)
    : invalid(path, "a number from 0 to 1", value);

export const MAX_DURATION_MS = 86_400_000;

/** Returns whole milliseconds. A bare number is rejected because its unit would be a guess. */
export function readDuration(path: string, value: unknown, minMs = 1): number {
  const text = typeof value === "string" ? value.trim() : "";
  const lengthMs = parseDurationMs(text.replace(/^-/, ""));
  if (lengthMs === undefined)
    return invalid(path, 'a duration such as "500ms", "2s" or "1m"', value);
  const ms = Math.round(text.startsWith("-") ? -lengthMs : lengthMs);
  return ms >= minMs && ms <= MAX_DURATION_MS ? ms : invalid(path, `from ${minMs}ms to 24h`, value);
}

export function readRange(path: string, value: unknown, minMs = 1): Span {
  if (!Array.isArray(value)) {
    const ms = readDuration(path, value, minMs);
    return [ms, ms];
  }
  if (value.length !== 2) return invalid(path, 'a duration or a range such as ["1s", "5s"]', value);
  const low = readDuration(`${path}[0]`, value[0], minMs);
  return [low, readDuration(`${path}[1]`, value[1], low)];
}
