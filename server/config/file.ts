/**
 * Configuration files: TOML whose keys are listed with their kinds. Misspelt keys, wrong values and
 * unsupported features are refused together, each with its line. Other keys of TiKV and PD are
 * reported as having no effect.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { parse, TomlError } from "smol-toml";
import { nearestName } from "../../engine/base/spelling.ts";
import { isTable, READERS } from "./kinds.ts";
import type { Kind, Kinds } from "./kinds.ts";
import { NO_UPSTREAM } from "./upstream.ts";
import type { Upstream } from "./upstream.ts";
import { decodeText, encodingOf } from "../../runtime/text-file.ts";

/** The keys of a file with their kinds, as `"server.addr": "address"`. */
export type Schema = Readonly<Record<string, Kind>>;

/** What a file with this schema may set. */
export type Values<S extends Schema> = { readonly [K in keyof S]?: Kinds[S[K]] };

export type Loaded<S extends Schema> =
  | { readonly ok: true; readonly values: Values<S>; readonly ignored: readonly string[] }
  /** A line for each problem. `values` has the valid keys if the file is TOML. */
  | { readonly ok: false; readonly detail: string; readonly values?: Values<S> };

interface Reading {
  readonly schema: Schema;
  readonly upstream: Upstream;
  /** Every known key and table. */
  readonly names: ReadonlySet<string>;
  readonly values: Record<string, unknown>;
  readonly ignored: string[];
  readonly problems: (readonly [path: string, reason: string])[];
}

const MAX_PROBLEMS = 100;

export function loadFile<const S extends Schema>(
  file: string,
  schema: S,
  upstream: Upstream,
): Loaded<S> {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    return { ok: false, detail: `cannot read the configuration: ${(error as Error).message}` };
  }
  const text = decodeText(bytes);
  const loaded = parseConfig(text, file, schema, upstream);
  if (!loaded.ok || encodingOf(bytes) !== "utf-8" || isUtf8(bytes)) return loaded;
  // The decoder has replaced the invalid bytes. In comments and unused keys they do no harm.
  const lines = Object.entries(loaded.values)
    .filter(([, value]) => typeof value !== "bigint" && JSON.stringify(value).includes("\ufffd"))
    .map(([path]) => `${file}:${lineOf(text, path)}: ${path} is not UTF-8; save the file as UTF-8`);
  return lines.length === 0 ? loaded : { ok: false, detail: lines.join("\n") };
}

/** `file` is only for the messages. */
export function parseConfig<const S extends Schema>(
  text: string,
  file: string,
  schema: S,
  upstream: Upstream = NO_UPSTREAM,
): Loaded<S> {
  let table: Record<string, unknown>;
  try {
    table = parse(text, { integersAsBigInt: "asNeeded" });
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    const [reason] = error.message.replace(/^Invalid TOML document: /, "").split("\n");
    const hint = hintAt(text.split("\n")[error.line - 1] ?? "");
    return { ok: false, detail: `${file}:${error.line}: ${reason}${hint}` };
  }
  const keys = [...Object.keys(schema), ...upstream.keys, ...upstream.restricted.keys()];
  const names = new Set(
    keys.flatMap((key) =>
      key.split(".").map((_, i, segments) => segments.slice(0, i + 1).join(".")),
    ),
  );
  const reading: Reading = { schema, upstream, names, values: {}, ignored: [], problems: [] };
  for (const [key, value] of Object.entries(table)) readKey(reading, key, value);
  // Every value was read by the reader of its key's kind.
  const values = reading.values as Values<S>;
  if (reading.problems.length === 0) return { ok: true, values, ignored: reading.ignored };
  const lines = reading.problems.map(
    ([path, reason]) => `${file}:${lineOf(text, path)}: ${reason}`,
  );
  return { ok: false, detail: lines.join("\n"), values };
}

/** Text that is copied from a web page has spaces and quotes that only look like those of TOML. */
function hintAt(line: string): string {
  const syntax = line.replaceAll(/"(?:\\.|[^"\\])*"|'[^']*'|#.*/g, "");
  const found = /(?! )[\p{Z}\p{Cf}\p{Pi}\p{Pf}]/u.exec(syntax)?.[0];
  if (found === undefined) return "";
  const code = `U+${found.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}`;
  if (/\p{P}/u.test(found)) return `; replace the typographic quote (${code}) with "`;
  const name = found === "\u00a0" ? "no-break space" : "invisible character";
  return `; replace the ${name} (${code}) with a space`;
}

function readKey(reading: Reading, path: string, value: unknown): void {
  const { schema, upstream, names, problems } = reading;
  if (problems.length === MAX_PROBLEMS) return;
  const kind = Object.hasOwn(schema, path) ? schema[path] : undefined;
  const restriction = upstream.restricted.get(path);
  if (kind !== undefined) {
    readValue(reading, path, kind, upstream.translate(path, value));
  } else if (restriction !== undefined) {
    const [accepted, cause] = restriction;
    if (accepted.some((one) => one === value || (isEmpty(one) && isEmpty(value)))) return;
    problems.push([path, `${path} is not supported with this value: ${cause}`]);
  } else if (!names.has(path)) {
    const hint = hintFor(path, schema, names);
    const shown = /^[\w.-]+$/.test(path) ? path : JSON.stringify(path);
    problems.push([path, `unknown configuration key ${shown}${hint}`]);
  } else if (isTable(value)) {
    for (const [key, inner] of Object.entries(value)) {
      const child = `${path}.${key}`;
      if (!names.has(child) && takesAnyKey(reading, path, key)) ignore(reading, child);
      else readKey(reading, child, inner);
    }
  } else if (upstream.keys.has(path)) ignore(reading, path);
  else problems.push([path, `${path} must be a table`]);
}

/**
 * A newer TiKV or PD adds keys. In a table of which Rutile uses nothing, an unknown key can have no
 * effect whatever it means, unless it is a line for the top of the file that was appended. Another
 * spelling of a known key is not new.
 */
function takesAnyKey({ schema, upstream, names }: Reading, table: string, key: string): boolean {
  if (upstream.keys.has(table)) return true;
  if (names.has(`${table}.${key.toLowerCase().replaceAll("_", "-")}`)) return false;
  const used = [...Object.keys(schema), ...upstream.restricted.keys()];
  return !used.includes(key) && !used.some((path) => path.startsWith(`${table}.`));
}

function ignore({ ignored, upstream }: Reading, path: string): void {
  const replacement = upstream.replacements?.get(path);
  ignored.push(replacement === undefined ? path : `${path} (${replacement})`);
}

function hintFor(path: string, schema: Reading["schema"], names: Reading["names"]): string {
  const nearest = nearestName(path, names);
  if (nearest !== undefined) return ` (did you mean ${nearest}?)`;
  // A line that is appended to a file belongs to its last table.
  const last = path.slice(path.lastIndexOf(".") + 1);
  return Object.hasOwn(schema, last)
    ? ` (move ${last} above the first [table])`
    : " (correct or remove it)";
}

const isEmpty = (value: unknown): boolean =>
  value === "" || ((Array.isArray(value) || isTable(value)) && Object.keys(value).length === 0);

function readValue(reading: Reading, path: string, kind: Kind, value: unknown): void {
  // TiKV and PD write "" and [] for "use the default".
  if (value === undefined || (kind === "texts" ? isEmpty(value) : value === "")) return;
  const read = READERS[kind](value);
  if (read.ok) reading.values[path] = read.value;
  else reading.problems.push([path, `${path} must be ${read.expected}`]);
}

/**
 * The line on which `path` is set, found by scanning table headers and keys; 1 if it is not found.
 */
function lineOf(text: string, path: string): number {
  let table = "";
  for (const [i, line] of text.split("\n").entries()) {
    const header = /^\s*\[+\s*([^\]]+?)\s*\]+/.exec(line);
    if (header !== null) table = (header[1] ?? "").replaceAll(/["'\s]/g, "");
    const key = /^\s*([A-Za-z0-9_."' -]+?)\s*=/.exec(line)?.[1]?.replaceAll(/["'\s]/g, "");
    const here = key === undefined ? table : table === "" ? key : `${table}.${key}`;
    if ((header !== null || key !== undefined) && here === path) return i + 1;
    // `[a.b]` where a is unknown, or an inline table.
    if (here.startsWith(`${path}.`) || (key !== undefined && path.startsWith(`${here}.`)))
      return i + 1;
  }
  return 1;
}
