/** What a name may do, from the node's configuration and the access policy. */
import { EMPTY_KEY, type Key, prefixEnd } from "../base/bytes.ts";
import { type KeyMode, keyspaceRange } from "../base/keyspace.ts";
import { intersecting, unionOf } from "../base/range-set.ts";
import type { KeyRange } from "../base/range.ts";
import { type AccessPolicy, type Grant, GrantMode } from "../protocol/gen/accesspb.ts";
import { ADMIN_ROLE, GC_ROLE } from "./policy.ts";

/** Common names that need no policy, so that a cluster can start and be recovered without one. */
export interface ConfiguredNames {
  readonly nodes: readonly string[];
  readonly admins: readonly string[];
}

export type Access = "read" | "write";

/** Ascending and disjoint. The keys that may be written may also be read. */
type Ranges = Readonly<Record<Access, readonly KeyRange[]>>;

export interface Rights extends Readonly<Record<KeyMode, Ranges>> {
  readonly name: string;
  /** `unknown`: the policy has no such user. `undecided`: this node has no current policy. */
  readonly kind: "node" | "admin" | "user" | "unknown" | "undecided";
  readonly hasGcRole: boolean;
  /** The keyspaces of its transactional grants. Undefined stands for a grant without a keyspace. */
  readonly keyspaces: ReadonlySet<number | undefined>;
  /** True if the user has grants, and each of them is in a keyspace. */
  readonly needsKeyspace: boolean;
}

export function rightsOf(
  { nodes, admins }: ConfiguredNames,
  policy: AccessPolicy | undefined,
  name: string,
): Rights {
  if (nodes.includes(name)) return rightsFrom(name, "node");
  if (admins.includes(name)) return rightsFrom(name, "admin");
  if (policy === undefined) return rightsFrom(name, "undecided");
  const roles = policy.users.find((user) => user.name === name)?.roles;
  if (roles === undefined) return rightsFrom(name, "unknown");
  if (roles.includes(ADMIN_ROLE)) return rightsFrom(name, "admin");
  const grants = policy.roles.flatMap((role) => (roles.includes(role.name) ? role.grants : []));
  return rightsFrom(name, "user", grants, roles.includes(GC_ROLE));
}

/**
 * The name whose rights count for a call. `forwarded` lists those who passed it on before `peer`,
 * the client first. Only a node is believed about its predecessor.
 */
export function callerOf(
  { nodes }: ConfiguredNames,
  peer: string,
  forwarded: readonly string[],
): string {
  let caller = peer;
  for (let i = forwarded.length - 1; i >= 0 && nodes.includes(caller); i--) caller = forwarded[i]!;
  return caller;
}

/** Whether one range of `set` holds all of `range`. Of an empty range, it must hold both bounds. */
export function covers(set: readonly KeyRange[], { start, end }: KeyRange): boolean {
  const isInverted = end !== EMPTY_KEY && end < start;
  const [low, high] = isInverted ? [end, start] : [start, end];
  const [found] = intersecting(set, { start: low, end: `${low}\0` as Key });
  if (found === undefined) return low === high && low !== EMPTY_KEY && endsAt(set, low);
  return found.end === EMPTY_KEY || (high !== EMPTY_KEY && high <= found.end);
}

const endsAt = (set: readonly KeyRange[], key: Key): boolean => set.some(({ end }) => end === key);

/** Whether `after` may lack something that `before` has. Open streams end then. */
export function hasShrunk(before: Rights, after: Rights): boolean {
  if (after.kind === "node" || after.kind === "admin") return false;
  if (before.kind !== after.kind || (before.hasGcRole && !after.hasGcRole)) return true;
  return (["raw", "transactional"] as const).some((mode) =>
    (["read", "write"] as const).some((access) =>
      before[mode][access].some((range) => !covers(after[mode][access], range)),
    ),
  );
}

function rightsFrom(
  name: string,
  kind: Rights["kind"],
  grants: readonly Grant[] = [],
  hasGcRole = false,
): Rights {
  const raw = grants.filter(({ mode }) => mode !== GrantMode.TRANSACTIONAL);
  const transactional = grants.filter(({ mode }) => mode !== GrantMode.RAW);
  return {
    name,
    kind,
    hasGcRole,
    needsKeyspace: grants.length > 0 && grants.every(({ hasKeyspace }) => hasKeyspace),
    keyspaces: new Set(
      transactional.map((grant) => (grant.hasKeyspace ? grant.keyspaceId : undefined)),
    ),
    raw: rangesOf("raw", raw),
    transactional: rangesOf("transactional", transactional),
  };
}

function rangesOf(mode: KeyMode, grants: readonly Grant[]): Ranges {
  const union = (some: readonly Grant[]): readonly KeyRange[] =>
    unionOf(some.map((grant) => rangeOf(mode, grant)));
  return { read: union(grants), write: union(grants.filter(({ write }) => write)) };
}

function rangeOf(mode: KeyMode, { hasKeyspace, keyspaceId, prefix }: Grant): KeyRange {
  if (!hasKeyspace) return { start: prefix, end: prefixEnd(prefix) };
  const keyspace = keyspaceRange(mode, keyspaceId);
  const end = prefixEnd(prefix);
  return {
    start: (keyspace.start + prefix) as Key,
    end: end === EMPTY_KEY ? keyspace.end : ((keyspace.start + end) as Key),
  };
}
