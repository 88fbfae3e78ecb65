/** Checks `keyspace.pre-alloc`. */
import { DEFAULT_KEYSPACE } from "../../engine/base/keyspace.ts";
import { NO_SAFE_POINTS } from "../../engine/placement/safe-point.ts";
import { creationOf } from "../../engine/placement/calls/keyspace-admin.ts";
import { applyKeyspace, initialKeyspaces } from "../../engine/placement/keyspaces/keyspaces.ts";

/** Why a new cluster could not create these keyspaces. */
export function preAllocProblem(
  names: readonly string[] = [],
  setting: string = "keyspace.pre-alloc",
): string | undefined {
  let keyspaces = initialKeyspaces();
  for (const name of new Set(names)) {
    if (name === DEFAULT_KEYSPACE) continue;
    const next = applyKeyspace(keyspaces, NO_SAFE_POINTS, creationOf(name, 0));
    if (typeof next === "string") return `${setting} has ${JSON.stringify(name)}: ${next}`;
    keyspaces = next;
  }
  return undefined;
}
