/** Other content for some fields of an input, to see which fields of the result depend on them. */
import { isObject } from "../../../../engine/client/arguments.ts";
import { childrenOf, copyOf, fieldAt, isSame, type Path, tagOf, withFields } from "../fields.ts";
import { resultOf, type StandardSchema } from "../schema.ts";

const VARIANTS = 5;
/** Each costs a validation. */
const MAX_MEMBERS = 32;
/** Of the issues of nested unions. */
const MAX_DEPTH = 12;

/** The schema may reject any of them. */
export function* variantsOf(
  schema: StandardSchema,
  input: unknown,
  paths: readonly Path[],
): Generator {
  const changed = (change: (field: unknown) => unknown): unknown =>
    withFields(
      input,
      paths.map((path) => [path, change(fieldAt(input, path))]),
    );
  const tried = [input];
  for (let n = 0; n < VARIANTS; n++) {
    const other = changed((field) => variantOf(field, n));
    if (tried.some((one) => isSame(one, other))) continue;
    tried.push(other);
    yield other;
  }
  const type = typeof fieldAt(input, paths[0]!);
  if (type !== "string" && type !== "number") return;
  const invalid = changed(() => (type === "string" ? "?" : -0.5));
  const members = [...new Set(membersIn(issuesOf(schema, invalid), 0))];
  for (const member of members.filter((one) => typeof one === type).slice(0, MAX_MEMBERS)) {
    const other = changed(() => member);
    if (!isSame(other, input)) yield other;
  }
}

function variantOf(value: unknown, n: number): unknown {
  if (typeof value === "boolean") return !value;
  if (typeof value === "number") return [value + 1, 0, value * 100, value - 1, 1e12][n];
  if (typeof value === "bigint") return [value + 1n, 0n, value * 100n, value - 1n, 10n ** 12n][n];
  if (typeof value === "string") {
    const first = value.replace(/^.?/s, otherCharacter);
    const all = value.replaceAll(/\w/g, otherCharacter);
    return [first, `${value}a`, "", all, value.replaceAll(/\w\b/g, otherCharacter)][n];
  }
  if (tagOf(value) === "Date") return new Date(variantOf(Number(value), n) as number);
  if (Array.isArray(value) && n === 2) return [];
  return withFields(
    value,
    childrenOf(value).map(([name, child]) => [[name], variantOf(child, n)]),
  );
}

function otherCharacter(character: string): string {
  const pair = /\d/.test(character) ? "12" : /[A-Z]/.test(character) ? "AB" : "ab";
  return pair.charAt(pair.startsWith(character) ? 1 : 0);
}

function issuesOf(schema: StandardSchema, value: unknown): unknown {
  try {
    return resultOf(schema, copyOf(value)).issues;
  } catch {
    // A transform has thrown, so no enumeration has rejected the value.
    return undefined;
  }
}

/** A Standard Schema does not list the members of an enumeration, but its issues name them. */
function membersIn(issues: unknown, depth: number): readonly unknown[] {
  if (depth > MAX_DEPTH) return [];
  if (Array.isArray(issues)) return Array.from(issues).flatMap((one) => membersIn(one, depth + 1));
  if (!isObject(issues)) return [];
  const { message, expected, values, errors, issues: inner } = issues as Record<string, unknown>;
  if (Array.isArray(values)) return values as unknown[];
  const named = `${String(expected)} ${String(message)}`.matchAll(/(["'])(.*?)\1|-?\d+/g);
  return [
    ...Array.from(named, (match) => match[2] ?? Number(match[0])),
    ...membersIn(errors ?? inner, depth + 1),
  ];
}
