/** The steps of `features`, in groups. Each group has databases and a peer of its own. */
import { KEY_STEPS } from "./key-steps.ts";
import { START_STEPS } from "./start-steps.ts";
import { DATABASES, type Mode, type Steps } from "./step.ts";
import { TABLE_STEPS } from "./table-steps.ts";

export type Group = "table" | "keys" | "starts";

export const GROUPS: Readonly<Record<Group, Steps<never>>> = {
  table: TABLE_STEPS,
  keys: KEY_STEPS,
  starts: START_STEPS,
};

/** The wanted steps that a mode has in this group, and those that they need, in their order. */
export function planOf(group: Group, mode: Mode, wanted: readonly string[]): string[] {
  const steps = GROUPS[group];
  const names = Object.keys(steps).filter((name) =>
    (steps[name]!.modes ?? DATABASES).includes(mode),
  );
  const needed = new Set(names.filter((name) => wanted.includes(name)));
  // Every step on a table needs its rows.
  for (const name of needed) needed.add(steps[name]!.needs ?? (group === "table" ? "load" : name));
  return names.filter((name) => needed.has(name));
}
