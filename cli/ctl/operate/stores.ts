/** The labels, weights, limits and status of stores. */
import { labelValue } from "../../../engine/placement/policy/rules.ts";
import type { Store } from "../../../engine/protocol/gen/metapb.ts";
import { pdRequest } from "../../common/pd-http.ts";
import { usage } from "../live/input.ts";
import { print, table } from "../live/output.ts";
import { type Session, withSession } from "../live/session.ts";
import { change, notFound, type OperateFlags, read, report, submit } from "./api.ts";
import { approve } from "./redundancy.ts";
import { findStore } from "./store-removal.ts";
import { allStores, fetchRules } from "./survey.ts";

type Limits = Readonly<Record<string, Readonly<Record<"add-peer" | "remove-peer", number>>>>;

/** `body` resolves to what it has done to the store. */
async function changeStore(
  name: string,
  flags: OperateFlags,
  body: (session: Session, store: Store, stores: readonly Store[]) => Promise<string>,
): Promise<void> {
  const text = await withSession(flags, async (session) => {
    const stores = await allStores(session);
    const store = findStore(stores, name);
    return `store ${store.id} ${await body(session, store, stores)}`;
  });
  report(flags, { isDone: true, text });
}

export function setLabels(
  name: string,
  pairs: readonly string[],
  flags: OperateFlags,
): Promise<void> {
  const given = pairs.map((pair) => {
    const [, key = "", value = ""] =
      /^([^=]+)=(.*)$/s.exec(pair) ?? usage(`a label is KEY=VALUE, not "${pair}"`);
    return { key, value };
  });
  return changeStore(name, flags, async (session, store, stores) => {
    const isGiven = (key: string): boolean =>
      given.some((one) => one.key.toLowerCase() === key.toLowerCase());
    for (const { key, value } of given)
      if (value === "" && labelValue(store.labels, key) === "") notFound(`label ${key}`);
    const labels = [
      ...store.labels.filter(({ key }) => !isGiven(key)),
      ...given.filter(({ value }) => value !== ""),
    ];
    await approve(session, flags, `change the labels of store ${store.id}`, {
      type: "set_rules",
      rules: await fetchRules(session),
      stores: stores.map((one) => (one === store ? { ...one, labels } : one)),
    });
    const body = Object.fromEntries(given.map(({ key, value }) => [key, value]));
    await change(session, "POST", `store/${store.id}/label`, body);
    return `has the labels ${labels.map(({ key, value }) => `${key}=${value}`).join(",") || "-"}`;
  });
}

export const setWeight = (
  name: string,
  leader: number,
  region: number,
  flags: OperateFlags,
): Promise<void> =>
  changeStore(name, flags, async (session, { id }) => {
    await change(session, "POST", `store/${id}/weight`, { leader, region });
    return `has leader weight ${leader} and region weight ${region}`;
  });

export async function storeLimit(
  name: string | undefined,
  rate: number | undefined,
  flags: OperateFlags & { readonly type?: string },
): Promise<void> {
  const [body, result] = [{ rate, type: flags.type }, `${flags.type ?? "the"} limit ${rate}`];
  const isAll = name === undefined || name === "all";
  if (rate !== undefined) {
    if (isAll) return submit(flags, `all stores have ${result}`, "POST", "stores/limit", body);
    return changeStore(name, flags, async (session, { id }) => {
      await change(session, "POST", `store/${id}/limit`, body);
      return `has ${result}`;
    });
  }
  const limits = await withSession(flags, async (session) => {
    const only = isAll ? undefined : findStore(await allStores(session), name).id;
    return Object.entries(await read<Limits>(session, "stores/limit"))
      .map(([id, one]) => ({
        store: Number(id),
        addPeer: one["add-peer"],
        removePeer: one["remove-peer"],
      }))
      .filter(({ store }) => store === (only ?? store));
  });
  return print(flags, { limits }, () =>
    table(limits, {
      STORE: ({ store }) => store,
      "ADD-PEER": ({ addPeer }) => addPeer,
      "REMOVE-PEER": ({ removePeer }) => removePeer,
    }),
  );
}

/** A page of the store's status port. */
export async function storePage(session: Session, name: string, path: string): Promise<object> {
  const { id, statusAddress } = findStore(await allStores(session), name);
  if (statusAddress === "") notFound(`the status address of store ${id}`);
  return pdRequest({ ...session.connection, endpoints: [statusAddress] }, path);
}

export async function storeStatus(name: string, flags: OperateFlags): Promise<void> {
  const status = await withSession(flags, (session) => storePage(session, name, "/status"));
  print(flags, status, () => JSON.stringify(status, undefined, 2).split("\n"));
}
