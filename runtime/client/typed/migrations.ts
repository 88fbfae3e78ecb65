/** The version that a subspace declares, and its functions that convert older values. */
import { nearestName } from "../../../engine/base/spelling.ts";
import { isAbsent, isObject, misuse } from "../../../engine/client/arguments.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { entriesWithoutGetters, isPlain, tagOf } from "./fields.ts";
import { isSchema } from "./schema.ts";
import type { SubspaceOptions } from "./subspace-types.ts";
import { MAX_VERSION } from "./version-header.ts";

export interface Migrations {
  readonly version: number;
  /** By the version of their result. Undefined if the subspace has no field `migrations`. */
  readonly steps: ReadonlyMap<number, (old: unknown) => unknown> | undefined;
}

const FIELDS = ["key", "value", "output", "version", "migrations"];
const PLACE =
  "declare migrations as subspace(prefix, { key, value, version: 1, migrations: { 1: (old) => ... } })";

/**
 * Whether the declaration is meant to convert values, even if it is invalid. Plain data, such as
 * the names of files, is an older program's own field.
 */
export function hasMigrations(options: SubspaceOptions): boolean {
  const given: unknown = options.migrations;
  const hasStep =
    isPlain(given) &&
    Object.entries(given).some(
      ([name, step]) => isNumber(name) && (isAbsent(step) || isSchema(step)),
    );
  return hasStep || holdsFunction(given, 2) || misplacedMigrations(options) !== undefined;
}

const hasNumericVersion = ({ version }: SubspaceOptions): boolean =>
  ["number", "bigint", "string"].includes(typeof version) && isNumber(String(version));

const partsOf = (value: object): readonly unknown[] =>
  value instanceof Map ? [...value.values()] : Object.values(value);

const holdsFunction = (value: unknown, depth: number): boolean =>
  typeof value === "function" ||
  (depth > 0 && isObject(value) && partsOf(value).some((part) => holdsFunction(part, depth - 1)));

/** The unknown field that holds what was meant for `migrations`. */
function misplacedMigrations(options: SubspaceOptions): string | undefined {
  const hasVersion = hasNumericVersion(options);
  return entriesWithoutGetters(options).find(([name, field]) => {
    if (FIELDS.includes(name)) return false;
    if (holdsMigrations(field)) return true;
    const isSimilar = /^migrat/i.test(name) || nearestName(name, FIELDS) === "migrations";
    if (isNumberedFunctions(field)) return hasVersion || isSimilar;
    const parts: readonly unknown[] = isSimilar && isObject(field) ? Object.values(field) : [field];
    const hasFunction = parts.some((part) => typeof part === "function");
    return hasVersion && hasFunction && (isSimilar || isNumber(name));
  })?.[0];
}

/** For an argument that is otherwise ignored. */
export function refuseMigrationsIn(name: string, argument: unknown): void {
  if (holdsMigrations(argument))
    throw new ClientError("misuse", `${name} cannot have \`migrations\`: ${PLACE}`);
}

const holdsMigrations = (value: unknown): boolean =>
  isPlain(value) && isNumberedFunctions(value["migrations"]);

const isNumberedFunctions = (value: unknown): boolean =>
  isPlain(value) &&
  Object.keys(value).some((name) => isNumber(name) && typeof value[name] === "function");

const isNumber = (name: string): boolean => /^\d+$/.test(name);

/** Throws if the declaration is invalid. Returns undefined if it has no version. */
export function migrationsOf(options: SubspaceOptions): Migrations | undefined {
  const { version, migrations } = options;
  if (isAbsent(version) && isAbsent(migrations) && !hasMigrations(options)) return undefined;
  const misplaced = misplacedMigrations(options);
  if (misplaced !== undefined)
    throw new ClientError("misuse", `unknown field ${JSON.stringify(misplaced)}: ${PLACE}`);
  if (typeof version !== "number" || !isVersion(version, MAX_VERSION))
    return misuse("version", `an integer from 1 to ${MAX_VERSION}`, version);
  const unknown = Object.keys(options).find((name) => !FIELDS.includes(name));
  if (unknown !== undefined)
    misuse("a field of a subspace with a version", `one of ${FIELDS.join(", ")}`, unknown);
  if (isAbsent(migrations)) return { version, steps: undefined };
  if (tagOf(migrations) !== "Object")
    misuse("migrations", "an object such as { 1: (old) => ... }", migrations);
  const steps = new Map<number, (old: unknown) => unknown>();
  for (const [name, step] of Object.entries(migrations!)) {
    if (!isVersion(Number(name), version))
      misuse("a key of migrations", `the version that it converts to, from 1 to ${version}`, name);
    if (typeof step !== "function") misuse(`migrations[${name}]`, "a function", step);
    steps.set(Number(name), step);
  }
  return { version, steps };
}

const isVersion = (value: number, max: number): boolean =>
  Number.isInteger(value) && value >= 1 && value <= max;

/** Converts a value of the version `from`, which is 0 if it was stored without one. */
export function migrate({ version, steps }: Migrations, from: number, stored: unknown): unknown {
  // A program for 0.9.0 may have a `version` of its own, and must still read its values.
  if (steps === undefined && from === 0) return stored;
  let value = stored;
  for (let next = from + 1; next <= version; next++) {
    const step = steps?.get(next);
    if (step !== undefined) value = runStep(`migrations[${next}]`, step, value);
    // Version 1 may be the shape that the values had before they got a version.
    else if (next > 1) throw new Error(`it has ${versionText(from)}: add migrations[${next}]`);
  }
  return value;
}

export function runStep(name: string, step: (old: unknown) => unknown, old: unknown): unknown {
  let value: unknown;
  try {
    value = step(old);
  } catch (error) {
    throw new Error(`${name} threw ${String(error)}`, { cause: error });
  }
  if (tagOf(value) === "Promise") {
    (value as Promise<unknown>).catch(() => undefined);
    throw new Error(`${name} must be synchronous`);
  }
  if (value === undefined && old !== undefined) throw new Error(`${name} must return the value`);
  return value;
}

export const versionText = (version: number): string =>
  version === 0 ? "no version" : `version ${version}`;
