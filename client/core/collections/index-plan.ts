/** Decides what a migration does with one index, and says what that means for running releases. */
import { unreachable } from "../../../engine/base/assert.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import type { IndexPlan, MigrateOptions } from "./migration-types.ts";
import { CHANGED, mismatchOf, type StoredIndex } from "./stored-index.ts";

/** The plan of one index, with its sentences. */
export interface Decision extends IndexPlan {
  readonly note?: string;
  readonly refused?: string;
  readonly obstacle?: string;
}

export interface Subject {
  readonly layout: Layout;
  readonly name: string;
  readonly stored: StoredIndex | undefined;
  /** Whether a migration changes the entries. */
  readonly isChanged: boolean;
  /** Whether the function gives other entries than the stored ones, without a migration. */
  readonly differs: boolean;
}

export function decide(subject: Subject, options: MigrateOptions): Decision {
  const { layout, name, stored, isChanged } = subject;
  const state = stateOf(subject);
  const index = `index ${name} of ${layout.title}`;
  const plan = (action: IndexPlan["action"]): IndexPlan => ({ name, state, action });
  const waits = layout.indexes.get(name)?.isStaged === true && options.staged !== true;
  const note = `The ${index} is staged, so only the option \`staged\` builds it.`;
  const unreadable = `A running release that reads the ${index} will fail.`;
  switch (state) {
    case "ready":
      return plan("none");
    case "marked":
    case "duplicates":
      return plan("repair");
    case "changed":
      if (options.oldStopped === true)
        return {
          ...plan("repair"),
          refused: `A running release with another function for the ${index} will fail when it writes a record.`,
        };
      return {
        ...plan("none"),
        obstacle: `The ${index} has other entries than its function gives, because that has changed or a write has bypassed the collection. Stop all processes with another function, and pass the option \`oldStopped\` to repair it. To keep them running, give the changed index a new name.`,
      };
    case "outdated":
      if (!isChanged) return plan("repair");
      return {
        ...plan("rebuild"),
        note: outageOf(layout.indexes.get(name)!),
        refused: `${beforeVersion(layout)} will fail when it writes a record or reads the index ${name}, because a migration changes its entries.`,
      };
    case "missing":
    case "building":
    case "dropping":
      if (!layout.indexes.has(name)) {
        const left = `The dropped ${index} still has entries, which the option \`drop\` deletes.`;
        return options.drop === true ? plan("drop") : { ...plan("none"), note: left };
      }
      if (waits) return { ...plan("none"), note };
      return {
        ...plan("build"),
        refused: `A running release that does not declare the ${index} will fail when it writes a record.`,
      };
    case "undeclared":
      if (options.drop === true) return { ...plan("drop"), refused: unreadable };
      return {
        ...plan("none"),
        obstacle: `The stored ${index} is not declared, so the new release could not write records: declare it, or remove it with the option \`drop\`.`,
      };
    case "different":
      if (layout.version < stored!.minVersion)
        return {
          ...plan("none"),
          obstacle: `The ${index} was built for version ${stored!.minVersion}, but version ${layout.version} is declared: use the latest declaration.`,
        };
      if (options.drop !== true)
        return {
          ...plan("none"),
          obstacle: `The stored ${index} has another key or uniqueness than the declared one: give that a new name, or replace the stored one with the option \`drop\`.`,
        };
      if (waits) return { ...plan("drop"), note, refused: unreadable };
      return {
        ...plan("rebuild"),
        refused: `A running release with the previous ${index}, or without it, will fail when it writes a record.`,
      };
    default:
      return unreachable(state);
  }
}

const STAYS_MARKED: Partial<Record<IndexPlan["state"], string>> = {
  building: "its build has not ended",
  changed: "its function may have changed",
};

export const beforeVersion = ({ title, version }: Layout): string =>
  `A running release that declares ${title} with a version below ${version}`;

const outageOf = ({ title, isUnique, isStaged }: IndexLayout): string =>
  `Until it is rebuilt, the ${title} refuses reads${isUnique && !isStaged ? ", and all puts and inserts" : ""}.`;

export function decideRepair(subject: Subject): Decision {
  const { layout, name, stored } = subject;
  const state = stateOf(subject);
  if (state === "marked") return { name, state, action: "repair" };
  if (stored?.spoiled === undefined || stored.state === "dropping")
    return { name, state, action: "none" };
  const why = STAYS_MARKED[state] ?? "it is not declared as it is stored";
  const note = `The index ${name} of ${layout.title} stays marked, because ${why}.`;
  return { name, state, action: "none", note };
}

function stateOf({ layout, name, stored, differs }: Subject): IndexPlan["state"] {
  if (stored === undefined) return layout.indexes.has(name) ? "missing" : "dropping";
  if (!layout.indexes.has(name)) return "undeclared";
  if (stored.state === "dropping") return "dropping";
  if (mismatchOf(layout, stored) !== undefined) return "different";
  if (stored.state === "building") return "building";
  if (differs || stored.spoiled?.[CHANGED] !== undefined) return "changed";
  if (stored.spoiled !== undefined) return "marked";
  if (stored.hasDuplicates === true) return "duplicates";
  return stored.version < layout.version ? "outdated" : "ready";
}
