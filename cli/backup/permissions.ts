/**
 * Saves and restores users and roles. They open the target to other people, so a restore adds them
 * only on request. Whether a cluster enforces them is a setting of its nodes.
 */
import { isDeepStrictEqual } from "node:util";
import { BUILT_IN_ROLES } from "../../engine/access/policy.ts";
import { allows, BASE_LEVEL } from "../../engine/base/features.ts";
import type { PermissionsJson } from "../../engine/access/json.ts";
import type { ChangeJson } from "../../server/pd-api/permissions.ts";
import { CommandError, EXIT } from "../common/failure.ts";
import type { SavedPermissions } from "../../backup/node/cluster-file.ts";
import type { PdAccess } from "./pd-access.ts";
import { restoreItems } from "./placement.ts";
import { plural } from "../common/progress.ts";

const PATH = "v1/permissions";

export interface RestoredPermissions {
  /** How many of the backup's the target now has. */
  readonly users: number;
  readonly roles: number;
  /** A sentence for each part that it lacks. */
  readonly problems: readonly string[];
}

/** Undefined if the cluster has none, and no store enforces any. */
export async function readPermissions(pd: PdAccess): Promise<SavedPermissions | undefined> {
  const members = await pd.http<{ feature_level?: number }>("v1/members");
  if (!allows(members.feature_level ?? BASE_LEVEL, "permissions")) return undefined;
  const { users, roles, stores } = await pd.http<PermissionsJson>(PATH);
  const has = (wanted: string): boolean => stores.some(({ mode }) => mode === wanted);
  if (users.length + roles.length === 0 && !has("enforce")) return undefined;
  const byText = (a: object, b: object): number => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1);
  return {
    enforced: has("enforce") && !has("off") && !has("audit"),
    users,
    roles: roles.map(({ name, grants }) => ({ name, grants: grants.toSorted(byText) })),
  };
}

/** Empty if there are none. */
export const describePermissions = (users: number, roles: number): string =>
  users + roles === 0 ? "" : `${plural(users, "user")} and ${plural(roles, "role")}`;

/** Whether data that was protected by permissions would be open in the target. */
export const wouldBeOpen = async (
  pd: PdAccess,
  saved: SavedPermissions | undefined,
): Promise<boolean> => saved?.enforced === true && (await readPermissions(pd))?.enforced !== true;

export function skippedPermissions(
  saved: SavedPermissions | undefined,
  remedy: string,
): RestoredPermissions {
  const what = describePermissions(saved?.users.length ?? 0, saved?.roles.length ?? 0);
  return { users: 0, roles: 0, problems: what === "" ? [] : [`${what} (${remedy})`] };
}

export async function restorePermissions(
  pd: PdAccess,
  saved: SavedPermissions | undefined,
): Promise<RestoredPermissions> {
  if (saved === undefined) return { users: 0, roles: 0, problems: [] };
  const problems: string[] = [];
  const change = (body: ChangeJson): Promise<unknown> => pd.http(PATH, body);
  const roles = await restoreItems(saved.roles, problems, {
    name: ({ name }) => `role ${name}`,
    read: async () => (await readPermissions(pd))?.roles ?? [],
    async write({ name, grants }, present) {
      if (present === undefined) await change({ action: "add-role", name });
      const has = present?.grants ?? [];
      const missing = grants.filter((grant) => !has.some((one) => isDeepStrictEqual(one, grant)));
      // A role with other grants is the target's own. One with fewer is of an interrupted restore.
      if (has.length + missing.length > grants.length) return;
      for (const grant of missing) await change({ action: "grant", name, grant });
    },
  });
  const known = new Set([...BUILT_IN_ROLES, ...roles.map(({ name }) => name)]);
  const users = await restoreItems(saved.users, problems, {
    name: ({ name }) => `user ${name}`,
    read: async () => (await readPermissions(pd))?.users ?? [],
    async write(user, present) {
      const other = user.roles.find((role) => !known.has(role));
      if (other !== undefined) throw new CommandError(EXIT.refused, `it needs the role ${other}`);
      if (present === undefined) await change({ action: "add-user", ...user });
    },
  });
  return { users: users.length, roles: roles.length, problems };
}
