/** A server's look as tables, a row for each of its groups, and what differs, by group. */
import { formatTable } from "../batch/table.ts";
import { type Fields, type Look, NOTHING } from "./look.ts";

/** What a region is, in a table of its own: these are longer than numbers. */
const DESCRIBING = ["epoch", "members", "range"];

/** A continued line begins with this. */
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
export const clipped = (line: string, columns: number): string =>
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
