/** `ctl keyspace`: lists and creates keyspaces, and changes their state. */
import { isKeyspaceName, KEYSPACE_NAME_RULE } from "../../../engine/base/keyspace.ts";
import { GetAllStoresRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { pdRequest } from "../../common/pd-http.ts";
import { callPd } from "../../../client/core/pd/calls.ts";
import { usage } from "./input.ts";
import { print, table } from "./output.ts";
import { type Session, type SessionFlags, withSession } from "./session.ts";

interface KeyspaceJson {
  readonly id: number;
  readonly name: string;
  readonly state: string;
}

const PATH = "/pd/api/v2/keyspaces";

export const fetchKeyspaces = async ({ connection }: Session): Promise<readonly KeyspaceJson[]> =>
  (await pdRequest<{ keyspaces: readonly KeyspaceJson[] }>(connection, PATH)).keyspaces;

export async function listKeyspaces(flags: SessionFlags): Promise<void> {
  const keyspaces = (await withSession(flags, fetchKeyspaces)).toSorted((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  print(flags, { keyspaces }, () => tableOf(keyspaces));
}

export async function createKeyspace(
  name: string,
  flags: SessionFlags & { readonly id?: number },
): Promise<void> {
  checkName(name);
  const keyspace = await withSession(flags, async ({ connection, cluster, backoff }) => {
    const { stores } = await callPd(cluster, backoff(), "GetAllStores", (header) =>
      GetAllStoresRequest.make({ header, excludeTombstoneStores: true }),
    );
    if (!stores.some(({ apiVersion }) => apiVersion === 2))
      throw new CommandError(EXIT.refused, "keyspaces need stores with storage.api-version = 2");
    const { id } = flags;
    const path = id === undefined ? PATH : `${PATH}/id`;
    return pdRequest<KeyspaceJson>(connection, path, { method: "POST", body: { name, id } });
  });
  print(flags, keyspace, () => tableOf([keyspace]));
}

export async function setKeyspaceState(
  name: string,
  state: "enabled" | "disabled",
  flags: SessionFlags,
): Promise<void> {
  checkName(name);
  const request = { method: "PUT", body: { state } };
  const keyspace = await withSession(flags, ({ connection }) =>
    pdRequest<KeyspaceJson>(connection, `${PATH}/${name}/state`, request),
  );
  print(flags, keyspace, () => tableOf([keyspace]));
}

function checkName(name: string): void {
  if (!isKeyspaceName(name)) usage(`a keyspace name must be ${KEYSPACE_NAME_RULE}`);
}

const tableOf = (keyspaces: readonly KeyspaceJson[]): readonly string[] =>
  table(keyspaces, {
    NAME: ({ name }) => name,
    ID: ({ id }) => id,
    STATE: ({ state }) => state.toLowerCase(),
  });
