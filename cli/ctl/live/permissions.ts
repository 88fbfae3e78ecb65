/** `ctl user`, `ctl role` and `ctl permissions`. A change returns when the stores have it. */
import { setTimeout as sleep } from "node:timers/promises";
import { hex } from "../../../engine/base/bytes.ts";
import { plural } from "../../../runtime/text.ts";
import type { GrantJson, PermissionsJson } from "../../../engine/access/json.ts";
import type { ChangeJson } from "../../../server/pd-api/permissions.ts";
import type { EncodingFlags } from "../../common/bytes.ts";
import { type Connection, type ConnectionFlags, connectionOf } from "../../common/connection.ts";
import { EXIT } from "../../common/failure.ts";
import { pdRequest, reachCluster } from "../../common/pd-http.ts";
import { formatKey, parseKey } from "../../common/keys.ts";
import { usage } from "./input.ts";
import { note, noteTuples, type OutputFlags, print, table } from "./output.ts";
import { keyFromHex } from "./paging.ts";

export interface PermissionFlags extends ConnectionFlags, OutputFlags, EncodingFlags {}

export interface GrantFlags extends PermissionFlags {
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly all?: true;
  readonly mode: GrantJson["mode"];
}

type Stores = PermissionsJson["stores"];

const PATH = "/pd/api/v1/permissions";
const LOOK_EVERY_MS = 200;

const read = async (flags: ConnectionFlags): Promise<PermissionsJson> =>
  pdRequest(await reachCluster(connectionOf(flags)), PATH);

export async function listUsers(flags: PermissionFlags): Promise<void> {
  const { users } = await read(flags);
  print(flags, { users }, () =>
    table(users, { USER: ({ name }) => name, ROLES: ({ roles }) => roles.join(", ") }),
  );
}

export async function listRoles(flags: PermissionFlags): Promise<void> {
  const { roles } = await read(flags);
  const rows = roles.flatMap(({ name, grants }) =>
    (grants.length === 0 ? [undefined] : grants).map((grant) => ({ name, grant })),
  );
  print(flags, { roles }, () =>
    table(rows, {
      ROLE: ({ name }) => name,
      ACCESS: ({ grant }) => grant?.access ?? "",
      MODE: ({ grant }) => grant?.mode ?? "",
      KEYSPACE: ({ grant }) => (grant === undefined ? "" : (grant.keyspace ?? "-")),
      PREFIX: ({ grant }) => formatKey(keyFromHex(grant?.prefix ?? ""), flags),
    }),
  );
  noteTuples(
    flags,
    rows.map(({ grant }) => keyFromHex(grant?.prefix ?? "")),
  );
}

export async function showPermissions(flags: PermissionFlags): Promise<void> {
  const { revision, stores } = await read(flags);
  print(flags, { revision, stores }, () =>
    table(stores, {
      STORE: ({ id }) => id,
      ADDRESS: ({ address }) => address,
      PERMISSIONS: ({ mode }) => mode,
      POLICY: (store) =>
        store.revision === undefined ? "" : store.revision === revision ? "current" : "old",
    }),
  );
}

export function grantOf(access: string, flags: GrantFlags): GrantJson {
  const { keyspace, prefix, all, mode } = flags;
  if (access !== "read" && access !== "write") usage(`the access is read or write, not ${access}`);
  if (prefix === "") usage("--prefix is empty");
  if (keyspace === undefined && prefix === undefined && all === undefined)
    usage("name the keys with --keyspace, --prefix or both, or pass --all");
  return { access, keyspace, mode, prefix: hex(parseKey(prefix, flags, "--prefix")) };
}

/** Ends with status 1 if a store with permissions may still use the earlier policy. */
export async function change(body: ChangeJson, flags: PermissionFlags): Promise<void> {
  const connection = await reachCluster(connectionOf(flags));
  const { revision } = await pdRequest<{ revision: number }>(connection, PATH, {
    method: "POST",
    body,
  });
  const stores = await awaitStores(connection, revision);
  const idsOf = (some: Stores): readonly number[] => some.map(({ id }) => id);
  const behind = idsOf(stores.filter((store) => isBehind(store, revision)));
  const open = idsOf(stores.filter(({ mode }) => mode === "off" || mode === "audit"));
  const count = stores.length - new Set([...behind, ...open]).size;
  print(flags, { revision, unconfirmed_stores: behind, stores_not_enforcing: open }, () => [
    `saved; in force on ${plural(count, "store")}`,
  ]);
  if (open.length > 0)
    note(
      flags,
      `permissions are not enforced on ${storesText(open)}: set security.permissions.mode = "enforce" there, and restart`,
    );
  if (behind.length === 0) return;
  note(
    flags,
    `the change is not confirmed on ${storesText(behind)} yet: rutile ctl health shows a store that is down or cut off, and rutile ctl permissions shows when it has the change`,
  );
  process.exitCode = EXIT.negative;
}

const storesText = (ids: readonly number[]): string =>
  `${ids.length === 1 ? "the store with id" : "the stores with ids"} ${ids.join(", ")}`;

const isBehind = ({ mode, revision = 0 }: Stores[number], wanted: number): boolean =>
  mode !== "off" && revision < wanted;

async function awaitStores(connection: Connection, revision: number): Promise<Stores> {
  const deadline = performance.now() + connection.timeoutMs;
  for (;;) {
    const { stores } = await pdRequest<PermissionsJson>(connection, PATH);
    if (!stores.some((store) => isBehind(store, revision))) return stores;
    if (performance.now() >= deadline) return stores;
    await sleep(LOOK_EVERY_MS);
  }
}
