/** The access policy that the placement driver replicates, and its changes. */
import {
  AccessAction,
  type AccessChange,
  AccessPolicy,
  type Grant,
  type Role,
  type User,
} from "../protocol/gen/accesspb.ts";

export const EMPTY_POLICY: AccessPolicy = { revision: 0, users: [], roles: [] };

/** May do everything but act as a node. */
export const ADMIN_ROLE = "admin";
/** May move all safe points, and resolve all locks. */
export const GC_ROLE = "gc";
export const BUILT_IN_ROLES: readonly string[] = [ADMIN_ROLE, GC_ROLE];

export const MAX_POLICY_BYTES: number = 1 << 20;
const MAX_PREFIX_BYTES = 1024;
/** X.509 limits a common name to 64 characters. */
const NAME = /^(?! )[^\p{C}]{1,64}(?<! )$/u;
export const NAME_RULE = "1 to 64 printable characters, without a space at either end";

export const isName = (name: string): boolean => NAME.test(name);

/**
 * The changed policy, or why the change is refused. A revision is at least the time of its change,
 * so a placement driver that was restored from an older copy does not use one for two policies.
 */
export function applyChange(policy: AccessPolicy, change: AccessChange): AccessPolicy | string {
  if (![change.name, ...change.roles].every(isName)) return `a name must have ${NAME_RULE}`;
  const next = changed(policy, change);
  if (typeof next === "string") return next;
  const result = { ...next, revision: Math.max(policy.revision + 1, change.wallMs) };
  const bytes = AccessPolicy.encode(result).length;
  return bytes > MAX_POLICY_BYTES && bytes > AccessPolicy.encode(policy).length
    ? `users and roles would exceed ${MAX_POLICY_BYTES} bytes`
    : result;
}

function changed(policy: AccessPolicy, change: AccessChange): AccessPolicy | string {
  const { action, name } = change;
  switch (action) {
    case AccessAction.ADD_USER:
    case AccessAction.REMOVE_USER:
    case AccessAction.GRANT_ROLES:
    case AccessAction.REVOKE_ROLES: {
      const user = changedUser(policy, change);
      return typeof user === "string"
        ? user
        : { ...policy, users: replaced(policy.users, name, user) };
    }
    case AccessAction.ADD_ROLE:
    case AccessAction.REMOVE_ROLE:
    case AccessAction.GRANT:
    case AccessAction.REVOKE: {
      const role = changedRole(policy, change);
      if (typeof role === "string") return role;
      const users =
        role === undefined ? policy.users.map((user) => without(user, [name])) : policy.users;
      return { ...policy, users, roles: replaced(policy.roles, name, role) };
    }
    default:
      return `action ${action} is unknown`;
  }
}

/** Undefined if it is removed. */
function changedUser(
  policy: AccessPolicy,
  { action, name, roles }: AccessChange,
): User | string | undefined {
  const user = policy.users.find((one) => one.name === name);
  const known = new Set([...BUILT_IN_ROLES, ...policy.roles.map((role) => role.name)]);
  const unknown = roles.find((role) => !known.has(role));
  if (unknown !== undefined) return `role "${unknown}" does not exist`;
  if (action === AccessAction.ADD_USER)
    return user === undefined ? { name, roles: [...new Set(roles)] } : `user "${name}" exists`;
  if (user === undefined) return `user "${name}" does not exist`;
  if (action === AccessAction.REMOVE_USER) return undefined;
  if (action === AccessAction.GRANT_ROLES)
    return { name, roles: [...new Set([...user.roles, ...roles])] };
  const lacking = roles.find((role) => !user.roles.includes(role));
  return lacking === undefined ? without(user, roles) : `user "${name}" has no role "${lacking}"`;
}

/** Undefined if it is removed. A grant replaces one on the same keys. */
function changedRole(
  policy: AccessPolicy,
  { action, name, grant }: AccessChange,
): Role | string | undefined {
  if (BUILT_IN_ROLES.includes(name)) return `role "${name}" is built in, and cannot be changed`;
  const role = policy.roles.find((one) => one.name === name);
  if (action === AccessAction.ADD_ROLE)
    return role === undefined ? { name, grants: [] } : `role "${name}" exists`;
  if (role === undefined) return `role "${name}" does not exist`;
  if (action === AccessAction.REMOVE_ROLE) return undefined;
  if (grant === undefined) return "the grant is missing";
  if (grant.prefix.length > MAX_PREFIX_BYTES)
    return `a prefix has at most ${MAX_PREFIX_BYTES} bytes`;
  const others = role.grants.filter((other) => !hasSameKeys(other, grant));
  if (action === AccessAction.GRANT) return { name, grants: [...others, grant] };
  return others.length < role.grants.length
    ? { name, grants: others }
    : `role "${name}" has no grant with exactly this keyspace, prefix and mode`;
}

const hasSameKeys = (a: Grant, b: Grant): boolean =>
  a.hasKeyspace === b.hasKeyspace &&
  a.keyspaceId === b.keyspaceId &&
  a.mode === b.mode &&
  a.prefix === b.prefix;

const without = ({ name, roles }: User, removed: readonly string[]): User => ({
  name,
  roles: roles.filter((role) => !removed.includes(role)),
});

/** The result is sorted by name. */
const replaced = <T extends User | Role>(
  items: readonly T[],
  name: string,
  item: T | undefined,
): readonly T[] => [
  ...items.filter((other) => other.name < name),
  ...(item === undefined ? [] : [item]),
  ...items.filter((other) => other.name > name),
];
