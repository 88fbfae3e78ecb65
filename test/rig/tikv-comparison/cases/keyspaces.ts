/**
 * Fixed requests to a cluster of API version 2: its keyspaces, and keys that cross their bounds.
 */
import { type Case, fixedCase, labelled, type Setting, type Step, store } from "../steps.ts";
import { pd } from "./pd-calls.ts";
import { http } from "./pd-http.ts";
import { prewrite, written } from "./requests.ts";

const part = "keyspaces";
const ROUTES = "/pd/api/v2/keyspaces";

/** Both lie in the keyspace `DEFAULT`, whose id is 0 in each system. */
export const TRANSACTIONAL_KEYS: Pick<Setting, "keyHead" | "apiVersion"> = {
  keyHead: "x\0\0\0",
  apiVersion: "V2",
};
export const RAW_KEYS: Pick<Setting, "keyHead" | "apiVersion"> = {
  keyHead: "r\0\0\0",
  apiVersion: "V2",
};

export const keyspaceEdges = (): Case[] => [
  fixedCase(part, transactionalKeys(), TRANSACTIONAL_KEYS),
  fixedCase(part, rawKeys(), RAW_KEYS),
  fixedCase(part, keysOfTidb(), { keyHead: "t" }),
  fixedCase(part, management()),
];

const transactionalKeys = (): Step[] => [
  ...written("@a", 0),
  labelled(
    "of API version 1",
    store("KvGet", { key: "@a", version: "t2", context: { apiVersion: "V1" } }),
  ),
  labelled(
    "of API version V1TTL",
    store("KvGet", { key: "@a", version: "t2", context: { apiVersion: "V1TTL" } }),
  ),
  labelled("of a transactional key", store("RawGet", { key: "@a" })),
  labelled("of a transactional key", store("RawPut", { key: "@a", value: "v" })),
  labelled("without an end", store("KvScan", { startKey: "@", limit: 1, version: "t2" })),
  labelled(
    "to the keyspace's end",
    store("KvScan", { startKey: "@", endKey: "x\0\0\x01", limit: 1, version: "t2" }),
  ),
  labelled(
    "across keyspaces",
    store("KvScan", { startKey: "@", endKey: "x\0\0\x02", limit: 1, version: "t2" }),
  ),
  labelled("without a keyspace", store("KvGet", { key: "e", version: "t2" }, { at: "e" })),
  labelled("without a keyspace", prewrite("e", "t2", {}, { at: "e" })),
  labelled("without bounds", store("KvScanLock", { maxVersion: "t2" })),
];

const rawKeys = (): Step[] => [
  store("RawPut", { key: "@a", value: "v" }),
  labelled("of API version 1", store("RawGet", { key: "@a", context: { apiVersion: "V1" } })),
  labelled("of a raw key", store("KvGet", { key: "@a", version: "t0" })),
  labelled("of a raw key", prewrite("@a", "t0")),
  labelled("in the column family default", store("RawGet", { key: "@a", cf: "default" })),
  labelled("in the column family write", store("RawGet", { key: "@a", cf: "write" })),
  labelled("without an end", store("RawScan", { startKey: "@", limit: 1 })),
  labelled(
    "to the keyspace's end",
    store("RawScan", { startKey: "@", endKey: "r\0\0\x01", limit: 1 }),
  ),
  labelled("across keyspaces", store("RawScan", { startKey: "@", endKey: "r\0\0\x02", limit: 1 })),
  labelled("without a keyspace", store("RawGet", { key: "e" }, { at: "e" })),
  store("RawDelete", { key: "@a" }),
  labelled("of a deleted key", store("RawGetKeyTTL", { key: "@a" })),
];

const keysOfTidb = (): Step[] => [
  ...written("@a", 0),
  labelled("of TiDB's key", store("KvGet", { key: "@a", version: "t2" })),
  labelled(
    "of TiDB's key with API version 2",
    store("KvGet", { key: "@a", version: "t2", context: { apiVersion: "V2" } }),
  ),
  labelled("of TiDB's key", store("RawGet", { key: "@a" })),
];

function management(): Step[] {
  const state = (name: string, next: string): Step =>
    http(`PUT ${ROUTES}/${name}/state`, { state: next });
  return [
    pd("LoadKeyspace", "DEFAULT", { name: "DEFAULT" }),
    pd("LoadKeyspace", "of no keyspace", { name: "none" }),
    pd("UpdateKeyspaceState", "of DEFAULT", {
      keyspace: { case: "id", value: 0 },
      state: "DISABLED",
    }),
    pd("UpdateKeyspaceState", "of no keyspace", {
      keyspace: { case: "id", value: 77 },
      state: "DISABLED",
    }),
    http(`POST ${ROUTES}`, { name: "shop", config: { owner: "web" } }),
    { ...http(`POST ${ROUTES}`, { name: "shop" }), label: "again" },
    http(`POST ${ROUTES}`, { name: "bad name" }),
    pd("LoadKeyspace", "shop", { name: "shop" }),
    pd("GetAllKeyspaces"),
    pd("GetAllKeyspaces", "with a limit", { limit: 1 }),
    ...["", "?limit=1", "/shop", "/none", "/id/0", "/id/77"].map((path) =>
      http(`GET ${ROUTES}${path}`),
    ),
    http(`PATCH ${ROUTES}/shop/config`, { config: { owner: null, a: "b" } }),
    state("shop", "archived"),
    state("shop", "disabled"),
    pd("LoadKeyspace", "shop, disabled", { name: "shop" }),
    { ...state("shop", "archived"), label: "of a disabled keyspace" },
    state("shop", "enabled"),
    state("shop", "none"),
    state("DEFAULT", "disabled"),
    { ...http(`POST ${ROUTES}`, { name: "n".repeat(21) }), label: "with 21 letters" },
  ];
}
