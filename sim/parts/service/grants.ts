/** The engine's access policy beside a model, which compares single keys with prefixes. */
import { applyChange, EMPTY_POLICY } from "../../../engine/access/policy.ts";
import { type Rights, rightsOf } from "../../../engine/access/rights.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { AccessAction, type Grant, GrantMode } from "../../../engine/protocol/gen/accesspb.ts";
import { below, pick, type Random } from "../../base/random.ts";

const USERS = ["ann", "bob"];
/** An administrator by the node's configuration. */
const ROOT = "root";
/** The names, by the number of a caller. */
export const NAMES: readonly string[] = [...USERS, ROOT];
const ROLES = ["red", "blue"];
const PREFIXES = ["", "", "a", "ab", "a\xff", "b", "\xff"];

export interface Need {
  readonly right: "read" | "write" | "resolve" | "admin";
  readonly isRaw: boolean;
  /** The keys, from `keysOf`, on which the right is needed. If there are none, any key will do. */
  readonly keys: readonly Key[];
}

const spaceOf = (isRaw: boolean, id: number): string =>
  id === 0 ? "" : `${isRaw ? "r" : "x"}\0\0${String.fromCharCode(id)}`;

const [RAW_KEYS, TRANSACTIONAL_KEYS] = [true, false].map((isRaw) =>
  [0, 1, 2, 3]
    .flatMap((id) => [...new Set(PREFIXES), "ac", "c"].map((key) => Key(spaceOf(isRaw, id) + key)))
    .sort((a, b) => (a < b ? -1 : 1)),
);

/** Both ends of each grant are among these keys, so those within a range stand for all of it. */
export const keysOf = (isRaw: boolean): readonly Key[] => (isRaw ? RAW_KEYS : TRANSACTIONAL_KEYS)!;

export class Grants {
  /** False while the node cannot confirm its policy. */
  isCurrent = true;
  #policy = EMPTY_POLICY;
  readonly #users = new Map<string, Set<string>>();
  readonly #roles = new Map<string, Map<string, Grant>>();

  /** Gives one user all keys, and the other a keyspace. */
  grantMuch(): void {
    const all = { write: true, hasKeyspace: false, keyspaceId: 0, mode: 0, prefix: Key("") };
    for (const [i, role] of ROLES.entries()) {
      this.#apply("ADD_ROLE", role, role, all);
      this.#apply("GRANT", role, role, { ...all, hasKeyspace: i > 0, keyspaceId: i });
      this.#apply("ADD_USER", USERS[i]!, role, all);
      this.#apply("GRANT_ROLES", USERS[i]!, role, all);
    }
  }

  rightsOf(user: string): Rights {
    return rightsOf({ nodes: [], admins: [ROOT] }, this.isCurrent ? this.#policy : undefined, user);
  }

  allows(user: string, { right, isRaw, keys }: Need): boolean {
    const roles = this.isCurrent ? this.#users.get(user) : undefined;
    if (user === ROOT || roles?.has("admin") === true) return true;
    if (roles === undefined || right === "admin") return false;
    if (right === "resolve" && roles.has("gc")) return true;
    const prefixes = [...roles]
      .flatMap((role) => [...(this.#roles.get(role)?.values() ?? [])])
      .filter(({ mode }) => mode !== (isRaw ? GrantMode.TRANSACTIONAL : GrantMode.RAW))
      .filter(({ write }) => write || right !== "write")
      .map(({ keyspaceId, prefix }) => spaceOf(isRaw, keyspaceId) + prefix);
    return prefixes.length > 0 && keys.every((key) => prefixes.some((p) => key.startsWith(p)));
  }

  change(random: Random): string {
    const action = pick(random, [...Object.keys(AccessAction), ...FREQUENT]) as Action;
    const role = pick(random, action.endsWith("ROLES") ? [...ROLES, "admin", "gc"] : ROLES);
    const keyspaceId = below(random, 3);
    const [write, mode, prefix] = [below(random, 3) > 0, below(random, 3), pick(random, PREFIXES)];
    const drawn = { write, hasKeyspace: keyspaceId > 0, keyspaceId, mode, prefix: Key(prefix) };
    const held = action === "REVOKE" ? [...(this.#roles.get(role)?.values() ?? [])] : [];
    const grant = pick(random, [drawn, ...held]);
    const name = /USER|ROLES/.test(action) ? pick(random, USERS) : role;
    const outcome = this.#apply(action, name, role, grant);
    return `${action} ${name} ${role} ${JSON.stringify(grant)}: ${outcome}`;
  }

  #apply(action: Action, name: string, role: string, grant: Grant): string {
    const roles = /ADD_USER|ROLES/.test(action) ? [role] : [];
    const change = { action: AccessAction[action], name, roles, grant, wallMs: 0 };
    const policy = applyChange(this.#policy, change);
    if (typeof policy === "string") return policy;
    this.#policy = policy;
    const id = [grant.keyspaceId, grant.mode, grant.prefix].join();
    if (action === "ADD_USER") this.#users.set(name, new Set(roles));
    else if (action === "REMOVE_USER") this.#users.delete(name);
    else if (action === "GRANT_ROLES") this.#users.get(name)!.add(role);
    else if (action === "REVOKE_ROLES") this.#users.get(name)!.delete(role);
    else if (action === "GRANT") this.#roles.get(role)!.set(id, grant);
    else if (action === "REVOKE") this.#roles.get(role)!.delete(id);
    else this.#roles.set(role, new Map());
    if (action === "REMOVE_ROLE") for (const held of this.#users.values()) held.delete(role);
    return "done";
  }
}

type Action = keyof typeof AccessAction;

const FREQUENT = "ADD_USER ADD_ROLE GRANT_ROLES GRANT GRANT GRANT GRANT REVOKE".split(" ");
