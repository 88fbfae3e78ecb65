/** One call with each kind of wrong or unusual context. */
import type { Context } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { labelled, type Step, type StoreStep, UNKNOWN_ID, type Written } from "../steps.ts";

const CONTEXTS: Readonly<Record<string, Written<Context>>> = {
  "an older epoch": { regionEpoch: { version: 0 } },
  "a newer epoch": { regionEpoch: { version: 99 } },
  "another conf_ver": { regionEpoch: { confVer: 99 } },
  "an unknown region": { regionId: UNKNOWN_ID },
  "another store": { peer: { storeId: UNKNOWN_ID } },
  "another peer": { peer: { id: UNKNOWN_ID } },
  "an old term": { term: 1 },
  "another cluster": { clusterId: 5 },
  "API version 2": { apiVersion: "V2" },
  "API version V1TTL": { apiVersion: "V1TTL" },
  replica_read: { replicaRead: true },
};

/** `call` gives a call to the region of `@m`, and for a write chooses the key by the label. */
export function withEachContext(call: (label: string) => StoreStep): Step[] {
  const variant = (label: string, context: Written<Context>, more?: object): Step => {
    const step = call(label);
    const request = { ...step.request, context };
    return labelled(`with ${label}`, {
      ...step,
      request,
      at: "@m",
      keepsRoute: true,
      ...more,
    } as Step);
  };
  return [
    // This call leaves the route up to date.
    { ...call("its route"), at: "@m" },
    ...Object.entries(CONTEXTS).map(([label, context]) => variant(label, context)),
    variant("no peer", {}, { without: "peer" }),
    variant("no epoch", {}, { without: "regionEpoch" }),
  ];
}
