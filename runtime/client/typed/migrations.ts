/** The version that a subspace declares, and its functions that convert older values. */
import { isAbsent, misuse } from "../../../engine/client/arguments.ts";
import { tagOf } from "./fields.ts";
import type { SubspaceOptions } from "./subspace-types.ts";
import { MAX_VERSION } from "./version-header.ts";

export interface Migrations {
  readonly version: number;
  /** By the version of their result. Undefined if the subspace has no field `migrations`. */
  readonly steps: ReadonlyMap<number, (old: unknown) => unknown> | undefined;
}

const FIELDS = ["key", "value", "output", "version", "migrations"];

/** Throws if the declaration is invalid. Returns undefined if it has no version. */
export function migrationsOf(options: SubspaceOptions): Migrations | undefined {
  const { version, migrations } = options;
  if (isAbsent(version) && isAbsent(migrations)) return undefined;
  if (typeof version !== "number" || !isVersion(version, MAX_VERSION))
    return misuse("version", `an integer from 1 to ${MAX_VERSION}`, version);
  // A misspelled `migrations` would leave old values unconverted.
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

function runStep(name: string, step: (old: unknown) => unknown, old: unknown): unknown {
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
