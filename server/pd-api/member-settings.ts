/** The settings that a member reads only at its start, under the keys of its file. */
import type { PdSettings } from "../config/pd.ts";
import { fieldValue, nested, type Setting } from "../config/setting.ts";
import { MEMBER_SETTINGS } from "../config/settings/member.ts";
import { formatAddress } from "../../runtime/network/address.ts";
import { duration } from "./format.ts";

export function memberSettings(settings: PdSettings): Readonly<Record<string, unknown>> {
  const computed = computedValues(settings);
  const values = Object.entries<Setting>(MEMBER_SETTINGS).map(([key, setting]) => {
    const value = computed[key] ?? fieldValue(settings, setting);
    return [key, setting.kind === "duration" ? duration(Number(value)) : value] as const;
  });
  return { ...nested(Object.fromEntries(values)), security: settings.tlsPaths };
}

/** The keys that a flag may override, or whose values the member holds in another form. */
function computedValues(settings: PdSettings): Readonly<Record<string, unknown>> {
  const { placement, tls } = settings;
  const urls = (addresses: PdSettings["clientListen"]): string =>
    addresses
      .map((one) => `${tls === undefined ? "http" : "https"}://${formatAddress(one)}`)
      .join();
  const founders = placement.joins === true ? [] : placement.members;
  return {
    name: settings.name,
    labels: Object.fromEntries(settings.labels.map(({ key, value }) => [key, value])),
    "data-dir": settings.dataDir,
    "client-urls": urls(settings.clientListen),
    "advertise-client-urls": settings.clientUrls.join(),
    "peer-urls": urls(settings.peerListen),
    "advertise-peer-urls": settings.peerUrls.join(),
    "initial-cluster": founders
      .flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`))
      .join(),
    join: settings.join.join(),
    "pd-server.reaches-stores": settings.reachesStores,
    "gc.enable": settings.collection !== undefined,
    "keyspace.pre-alloc": placement.keyspaces ?? [],
  };
}
