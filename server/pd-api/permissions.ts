/** Users and roles, and the policy that each store has. Not in PD. */
import type { GrantJson, PermissionsJson } from "../../engine/access/json.ts";
import { hex, EMPTY_KEY } from "../../engine/base/bytes.ts";
import * as idMap from "../../engine/base/id-map.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { isApiV2 } from "../../engine/placement/catalog/stores.ts";
import { keyspaceById, keyspaceByName } from "../../engine/placement/keyspaces/keyspaces.ts";
import {
  AccessAction,
  AccessChange,
  type Grant,
  GrantMode,
} from "../../engine/protocol/gen/accesspb.ts";
import { StoreState } from "../../engine/protocol/gen/metapb.ts";
import { json } from "../../runtime/http/server.ts";
import { type ApiContext, leaderContext, outcomePage, type Resource } from "./context.ts";
import { badRequest, bodyOf, hexKey, list, oneOf, record, string } from "./input.ts";

const ACTIONS: Readonly<Record<ChangeJson["action"], AccessAction>> = {
  "add-user": AccessAction.ADD_USER,
  "remove-user": AccessAction.REMOVE_USER,
  "grant-roles": AccessAction.GRANT_ROLES,
  "revoke-roles": AccessAction.REVOKE_ROLES,
  "add-role": AccessAction.ADD_ROLE,
  "remove-role": AccessAction.REMOVE_ROLE,
  grant: AccessAction.GRANT,
  revoke: AccessAction.REVOKE,
};
const MODES: Readonly<Record<GrantJson["mode"], GrantMode>> = {
  both: GrantMode.BOTH,
  raw: GrantMode.RAW,
  transactional: GrantMode.TRANSACTIONAL,
};

export interface ChangeJson {
  readonly action:
    `${"add" | "remove"}-${"user" | "role"}` | `${"grant" | "revoke"}${"" | "-roles"}`;
  readonly name: string;
  readonly roles?: readonly string[];
  readonly grant?: GrantJson;
}

/** A store that sends heartbeats for this long after its last poll has permissions off. */
const POLL_WITHIN_MS = 5000;
const SILENT_MS = 20_000;

const namesOf = <T extends object>(table: T): (keyof T & string)[] =>
  Object.keys(table) as (keyof T & string)[];

export function permissionRoutes(api: ApiContext): Resource {
  return {
    "GET /permissions": () => json(permissionsJson(leaderContext(api))),
    "POST /permissions": async (_, __, request) => {
      const change = changeOf(api.driver.state.catalog, bodyOf(request));
      const problem = await api.order({ type: "access", change });
      if (problem !== undefined) return outcomePage(problem, "");
      return json({ revision: api.driver.state.catalog.access.revision });
    },
  };
}

function changeOf(catalog: Catalog, body: unknown): AccessChange {
  const fields = record(body, "the request body", ["action", "name", "roles", "grant"]);
  const action = oneOf(fields.action, "action", namesOf(ACTIONS));
  return AccessChange.make({
    action: ACTIONS[action],
    name: string(fields.name, "name"),
    roles: list(fields.roles ?? [], "roles", string),
    grant: action === "grant" || action === "revoke" ? grantOf(catalog, fields.grant) : undefined,
  });
}

function grantOf(catalog: Catalog, given: unknown): Grant {
  const fields = record(given, "grant", ["access", "keyspace", "mode", "prefix"]);
  const name = fields.keyspace === undefined ? undefined : string(fields.keyspace, "keyspace");
  if (name !== undefined && !isApiV2(catalog.stores))
    badRequest("a grant on a keyspace needs stores with storage.api-version = 2");
  const keyspace =
    name === undefined
      ? undefined
      : (keyspaceByName(catalog.keyspaces, name) ?? badRequest(`keyspace does not exist: ${name}`));
  return {
    write: oneOf(fields.access, "access", ["read", "write"]) === "write",
    hasKeyspace: keyspace !== undefined,
    keyspaceId: keyspace?.id ?? 0,
    mode: MODES[oneOf(fields.mode ?? "both", "mode", namesOf(MODES))],
    prefix: fields.prefix === undefined ? EMPTY_KEY : hexKey(fields.prefix, "prefix"),
  };
}

function permissionsJson({ catalog, leadership, now }: CallContext): PermissionsJson {
  const { revision, users, roles } = catalog.access;
  const grantJson = ({ write, hasKeyspace, keyspaceId, mode, prefix }: Grant): GrantJson => ({
    access: write ? "write" : "read",
    keyspace: hasKeyspace
      ? (keyspaceById(catalog.keyspaces, keyspaceId)?.meta.name ?? `#${keyspaceId}`)
      : undefined,
    mode: namesOf(MODES).find((name) => MODES[name] === mode) ?? "both",
    prefix: hex(prefix),
  });
  const stores = catalog.stores.filter(({ state }) => state !== StoreState.Tombstone);
  return {
    revision,
    users,
    roles: roles.map(({ name, grants }) => ({ name, grants: grants.map(grantJson) })),
    stores: stores.map(({ id, address }) => {
      const poll = idMap.get(leadership.accessPolls, id);
      const heardMs = idMap.get(leadership.lastContact, id)?.atMs ?? -Infinity;
      if (poll !== undefined && heardMs - poll.atMs < POLL_WITHIN_MS)
        return { id, address, mode: poll.enforces ? "enforce" : "audit", revision: poll.revision };
      return { id, address, mode: now.monotonicMs - heardMs < SILENT_MS ? "off" : "unknown" };
    }),
  };
}
