/** Keyspaces and their safe points, relative to `/pd/api/v2`. */
import { MAX_KEYSPACE_ID } from "../../engine/base/keyspace.ts";
import { safePointsOf, scopeOf } from "../../engine/placement/catalog/keyspace-gc.ts";
import {
  idOfName,
  keyspaceById,
  keyspaceByName,
  listKeyspaces,
  MAX_KEYSPACES,
  PRECONDITION_FAILED,
} from "../../engine/placement/keyspaces/keyspaces.ts";
import type {
  ConfigEntries,
  Keyspace,
  KeyspaceCommand,
} from "../../engine/placement/keyspaces/keyspaces.ts";
import { KeyspaceState, KeyspaceStateName } from "../../engine/protocol/gen/keyspacepb.ts";
import { HttpError, json, type Page } from "../../runtime/http/server.ts";
import { type ApiContext, outcomePage, type Resource } from "./context.ts";
import { bodyOf, object, oneOf, record, string, unsigned } from "./input.ts";

const BODY = "the request body";
const STATES = ["ENABLED", "DISABLED", "ARCHIVED", "TOMBSTONE"] as const;

export function keyspaceRoutes(api: ApiContext): Resource {
  return {
    "GET /keyspaces": (_, query) => listPage(api, query),
    "GET /keyspaces/*": (name) => json(keyspaceJson(named(api, name))),
    "GET /keyspaces/id/*": (id) =>
      json(keyspaceJson(numbered(api, unsigned(id, "the keyspace id")))),
    "POST /keyspaces": (_, __, request) => {
      const { name, config } = record(bodyOf(request), BODY, ["name", "config"]);
      return create(api, idOfName(string(name, "name")), name, config);
    },
    "POST /keyspaces/id": (_, __, request) => {
      const { id, name, config } = record(bodyOf(request), BODY, ["id", "name", "config"]);
      return create(api, unsigned(id, "id"), name, config);
    },
    "PATCH /keyspaces/*/config": (name, _, request) => {
      const { config, preconditions } = record(bodyOf(request), BODY, ["config", "preconditions"]);
      return change(api, {
        type: "edit_config",
        id: named(api, name).id,
        config: entriesOf(config, "config"),
        expected: entriesOf(preconditions, "preconditions"),
      });
    },
    "PUT /keyspaces/*/state": (name, _, request) => {
      const given = string(record(bodyOf(request), BODY, ["state"]).state, "state");
      const state = KeyspaceState[oneOf(given.toUpperCase(), "state", STATES)];
      return change(api, { type: "set_state", id: named(api, name).id, state, now: nowSeconds() });
    },
    "GET /gc/safepoint/*": (text) => {
      const { catalog } = api.driver.state;
      const id = unsigned(text, "the keyspace id");
      const scope = id > MAX_KEYSPACE_ID ? undefined : scopeOf(catalog, numbered(api, id).id);
      return json({ keyspace_id: id, safe_point: safePointsOf(catalog, scope).gc });
    },
  };
}

function listPage({ driver }: ApiContext, query: URLSearchParams): Page {
  const parameter = (name: string): number =>
    (query.get(name) ?? "") === "" ? 0 : unsigned(query.get(name), name);
  const limit = parameter("limit") || MAX_KEYSPACES;
  const found = listKeyspaces(driver.state.catalog.keyspaces, parameter("page_token"), limit + 1);
  return json({
    keyspaces: found.slice(0, limit).map(keyspaceJson),
    next_page_token: `${found[limit]?.id ?? ""}`,
  });
}

const create = (api: ApiContext, id: number, name: unknown, config: unknown): Promise<Page> =>
  change(api, {
    type: "create",
    id,
    name: string(name, "name"),
    config: entriesOf(config, "config"),
    now: nowSeconds(),
  });

async function change(api: ApiContext, command: KeyspaceCommand): Promise<Page> {
  const problem = await api.order({ type: "keyspace", command });
  if (problem === undefined) return json(keyspaceJson(numbered(api, command.id)));
  return problem.startsWith(PRECONDITION_FAILED) ? json(problem, 409) : outcomePage(problem, "");
}

const entriesOf = (given: unknown, name: string): ConfigEntries =>
  Object.entries(object(given ?? {}, name)).map(([key, value]) => [
    key,
    value === null ? undefined : string(value, `${name}.${key}`),
  ]);

const named = ({ driver }: ApiContext, name: string): Keyspace =>
  keyspaceByName(driver.state.catalog.keyspaces, name) ?? missing(name);

const numbered = ({ driver }: ApiContext, id: number): Keyspace =>
  keyspaceById(driver.state.catalog.keyspaces, id) ?? missing(id);

function missing(keyspace: string | number): never {
  throw new HttpError(404, `keyspace does not exist: ${keyspace}`);
}

const nowSeconds = (): number => Math.floor(Date.now() / 1000);

const keyspaceJson = ({ id, meta }: Keyspace): object => ({
  id,
  name: meta.name,
  state: KeyspaceStateName(meta.state),
  created_at: meta.createdAt,
  state_changed_at: meta.stateChangedAt,
  config: Object.fromEntries(meta.config),
});
