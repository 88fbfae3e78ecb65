/** The kinds of values that configuration files and flags have, and how their text is read. */
import { parseAddress } from "../../runtime/network/address.ts";
import type { Address } from "../../runtime/network/address.ts";
import { LEVELS } from "../../runtime/log.ts";
import type { Level, LogFormat, Redaction } from "../../runtime/log.ts";
import { parseDurationMs } from "../../engine/base/duration.ts";

/**
 * What each kind is once read. Sizes are bytes, durations milliseconds; only ratios have fractions.
 */
export interface Kinds {
  readonly text: string;
  readonly texts: readonly string[];
  readonly address: Address;
  readonly size: number;
  readonly duration: number;
  readonly count: number;
  readonly ratio: number;
  readonly format: LogFormat;
  readonly redaction: Redaction;
  readonly flag: boolean;
  readonly level: Level;
  /** The action for an invalid request. */
  readonly action: "error" | "panic" | "log";
  readonly labels: readonly Label[];
}

export interface Label {
  readonly key: string;
  readonly value: string;
}

export type Kind = keyof Kinds;

/** A value, or a phrase that says what was expected, as in "must be ...". */
export type Read<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly expected: string };

const good = <T>(value: T): Read<T> => ({ ok: true, value });
const bad = (expected: string): Read<never> => ({ ok: false, expected });

/** Powers of 1024, whether written as `K`, `KB` or `KiB`. */
const SIZE_PREFIXES = ["", "K", "M", "G", "T", "P"];

const LEVEL_ALIASES: ReadonlyMap<string, Level> = new Map([
  ["trace", "debug"],
  ["warning", "warn"],
  ["critical", "error"],
  ["fatal", "error"],
]);

export function levelOf(value: unknown): Level | undefined {
  const name = typeof value === "string" ? value.toLowerCase() : "";
  return LEVELS.find((known) => known === name) ?? LEVEL_ALIASES.get(name);
}

/** Reads a value of a configuration file or of a flag (which is always text). */
export const READERS: { readonly [K in Kind]: (value: unknown) => Read<Kinds[K]> } = {
  text: (value) => (typeof value === "string" ? good(value) : bad("a string")),
  texts: (value) => {
    const list = typeof value === "string" ? value.split(",") : value;
    const isTexts = Array.isArray(list) && list.every((item) => typeof item === "string");
    if (!isTexts) return bad("a list of strings");
    return good((list as readonly string[]).map((item) => item.trim()));
  },
  address: (value) => {
    const address = typeof value === "string" ? parseAddress(value.trim()) : undefined;
    return address === undefined ? bad('an address as "host:port"') : good(address);
  },
  size(value) {
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return good(value);
    const text = typeof value === "string" ? value.trim().toUpperCase() : "";
    const match = /^(\d*\.?\d+(?:E[+-]?\d\d?)?)\s*(?:([KMGTP])(?:I?B)?|B)?$/.exec(text);
    if (match === null) return bad('a size such as "8MiB"');
    return good(Math.floor(Number(match[1]) * 1024 ** SIZE_PREFIXES.indexOf(match[2] ?? "")));
  },
  duration(value) {
    if (value === 0 || value === "0") return good(0);
    const total = typeof value === "string" ? parseDurationMs(value) : undefined;
    if (total === undefined) return bad('a duration such as "500ms" or "1m30s"');
    // 0 turns many things off, so a short duration must not round to it.
    return good(total === 0 ? 0 : Math.max(1, Math.round(total)));
  },
  ratio: (value) =>
    typeof value === "number" && Number.isFinite(value) && value >= 0
      ? good(value)
      : bad("a number that is not negative, such as 0.8"),
  format: (value) => {
    if (value === "text" || value === "console") return good("text");
    return value === "json" ? good(value) : bad('"text" or "json"');
  },
  redaction(value) {
    const name = typeof value === "string" ? value.toLowerCase() : value;
    if (name === true || name === "on") return good("on");
    if (name === false || name === "off") return good("off");
    return name === "digest" || name === "marker"
      ? good(name)
      : bad('true, false, "digest" or "marker"');
  },
  count(value) {
    const number = typeof value === "string" && /^\d+$/.test(value) ? Number(value) : value;
    return typeof number === "number" && Number.isSafeInteger(number) && number >= 0
      ? good(number)
      : bad("a whole number");
  },
  flag: (value) => (typeof value === "boolean" ? good(value) : bad("true or false")),
  level: (value) => {
    const level = levelOf(value);
    return level === undefined ? bad(`one of ${LEVELS.join(", ")}`) : good(level);
  },
  action: (value) =>
    value === "error" || value === "panic" || value === "log"
      ? good(value)
      : bad('"error", "panic" or "log"'),
  labels: (value) => readLabels(value),
};

/** A table of strings, or the text `zone=a,host=b`. */
function readLabels(value: unknown): Read<readonly Label[]> {
  const expected = 'labels such as "zone=a,host=b"';
  if (typeof value === "string") {
    const labels: Label[] = [];
    for (const term of value.split(",").filter((text) => text.trim() !== "")) {
      const match = /^([^=]+)=(.*)$/.exec(term);
      if (match === null) return bad(expected);
      labels.push({ key: match[1]?.trim() ?? "", value: match[2]?.trim() ?? "" });
    }
    return good(labels);
  }
  if (!isTable(value)) return bad(`${expected}, or a table such as { zone = "a" }`);
  const entries = Object.entries(value);
  if (!entries.every(([, text]) => typeof text === "string")) return bad(expected);
  return good(entries.map(([key, text]) => ({ key, value: String(text) })));
}

export const isTable = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Date);
