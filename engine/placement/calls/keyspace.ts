/** The unary calls of the `Keyspace` service. */
import type {
  GetAllKeyspacesRequest,
  LoadKeyspaceByIDRequest,
  UpdateKeyspaceStateRequest,
} from "../../protocol/gen/keyspacepb.ts";
import { ErrorType } from "../../protocol/gen/pdpb.ts";
import { header, propose, reply, secondsOf } from "../answer.ts";
import type { Answer, CallContext } from "../answer.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { Outcome } from "../catalog/command.ts";
import { creationOf, keyspaceProblem } from "./keyspace-admin.ts";
import { keyspaceById, keyspaceByName, listKeyspaces } from "../keyspaces/keyspaces.ts";

type Method = "LoadKeyspace" | "LoadKeyspaceByID" | "UpdateKeyspaceState";

export function loadKeyspace(context: CallContext, name: string): Answer {
  const { catalog, config } = context;
  const keyspace = keyspaceByName(catalog.keyspaces, name)?.meta;
  if (keyspace !== undefined) return reply("LoadKeyspace", { header: header(catalog), keyspace });
  if (config.keyspaces?.includes(name) !== true)
    return notFound(catalog, "LoadKeyspace", JSON.stringify(name));
  // Clients retry on this error.
  const cause = keyspaceProblem(catalog, creationOf(name, 0)) ?? "it is being created";
  return failed(
    catalog,
    "LoadKeyspace",
    ErrorType.NOT_BOOTSTRAPPED,
    `keyspace ${name} is not allocated yet: ${cause}`,
  );
}

export function loadKeyspaceById(
  catalog: Catalog,
  request: LoadKeyspaceByIDRequest,
  method: Method = "LoadKeyspaceByID",
): Answer {
  const id = idOf(request);
  const keyspace = keyspaceById(catalog.keyspaces, id)?.meta;
  if (keyspace === undefined) return notFound(catalog, method, id ?? "by identity");
  return reply(method, { header: header(catalog), keyspace });
}

export function getAllKeyspaces(catalog: Catalog, request: GetAllKeyspacesRequest): Answer {
  const { startKeyspace: start, limit } = request;
  const first = start?.case === "startId" ? start.value : 0;
  const listed = listKeyspaces(catalog.keyspaces, first, limit === 0 ? undefined : limit);
  return reply("GetAllKeyspaces", {
    header: header(catalog),
    keyspaces: listed.map(({ meta }) => meta),
  });
}

export function updateKeyspaceState(
  context: CallContext,
  request: UpdateKeyspaceStateRequest,
): Answer {
  const { catalog, now } = context;
  const id = keyspaceById(catalog.keyspaces, idOf(request))?.id;
  if (id === undefined)
    return notFound(catalog, "UpdateKeyspaceState", idOf(request) ?? "by identity");
  const command = { type: "set_state", id, state: request.state, now: secondsOf(now) } as const;
  const problem = keyspaceProblem(catalog, command);
  if (problem === undefined) return propose({ type: "keyspace", command });
  return failed(catalog, "UpdateKeyspaceState", ErrorType.UNKNOWN, problem);
}

export const stateUpdated = (
  catalog: Catalog,
  request: UpdateKeyspaceStateRequest,
  outcome: Outcome,
): Answer =>
  outcome.type === "refused"
    ? failed(catalog, "UpdateKeyspaceState", ErrorType.UNKNOWN, outcome.message)
    : loadKeyspaceById(catalog, request, "UpdateKeyspaceState");

const idOf = ({ keyspace }: LoadKeyspaceByIDRequest): number | undefined =>
  keyspace?.case === "id" ? keyspace.value : undefined;

const notFound = (catalog: Catalog, method: Method, what: string | number): Answer =>
  failed(catalog, method, ErrorType.ENTRY_NOT_FOUND, `keyspace ${what} does not exist`);

const failed = (catalog: Catalog, method: Method, type: ErrorType, message: string): Answer =>
  reply(method, { header: { ...header(catalog), error: { type, message } }, keyspace: undefined });
