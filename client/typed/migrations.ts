/** The version that a subspace declares, and its functions that convert older values. */
import { isAbsent, misuse } from "../core/arguments.ts";
import { tagOf } from "./fields.ts";
import type { SubspaceOptions } from "./subspace-types.ts";
import { MAX_VERSION } from "./version-header.ts";

type Convert = (old: unknown) => unknown;

/** `name` is for errors. */
interface Step {
  readonly name: string;
  readonly convert: Convert;
}

export interface Migrations {
  readonly version: number;
  /** By the version of their result. Step 0 converts a stored input to a result. */
  readonly steps: ReadonlyMap<number, Step>;
}

/** Throws if the declaration is invalid. Returns undefined if it has no version. */
export function migrationsOf({ version, migrations }: SubspaceOptions): Migrations | undefined {
  if (isAbsent(version) && isAbsent(migrations)) return undefined;
  if (typeof version !== "number" || !isBetween(version, 1, MAX_VERSION))
    return misuse("version", `an integer from 1 to ${MAX_VERSION}, or left out`, version);
  if (tagOf(migrations ?? {}) !== "Object")
    misuse("migrations", "an object such as { 1: (old) => ... }", migrations);
  const steps = new Map<number, Step>();
  for (const [to, convert] of Object.entries(migrations ?? {})) {
    if (!isBetween(Number(to), 0, version))
      misuse("a key of migrations", `the version that it converts to, up to ${version}`, to);
    const name = `migrations[${to}]`;
    if (typeof convert !== "function") misuse(name, "a function", convert);
    steps.set(Number(to), { name, convert });
  }
  return { version, steps };
}

const isBetween = (value: number, min: number, max: number): boolean =>
  Number.isInteger(value) && value >= min && value <= max;

/** The steps for a value of the version `from`, which is 0 if it was stored without one. */
export function stepsFrom(
  { version, steps }: Migrations,
  from: number,
  mayBeInput: boolean,
): readonly Step[] {
  const needed: Step[] = [];
  for (let next = mayBeInput ? 0 : from + 1; next <= version; next++) {
    const step = steps.get(next);
    if (step !== undefined) needed.push(step);
    // Version 1 may be the shape that the values had before they got a version.
    else if (next > 1) throw new Error(`it has ${versionText(from)}: add migrations[${next}]`);
  }
  return needed;
}

export const migrate = (steps: readonly Step[], stored: unknown): unknown =>
  steps.reduce((value, { name, convert }) => runStep(name, convert, value), stored);

export function runStep(name: string, step: Convert, old: unknown): unknown {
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
