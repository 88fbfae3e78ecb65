/** The settings that a member reads only at its start, under the keys of its file. */
import type { PdSettings } from "../config/pd.ts";
import { formatAddress } from "../network/address.ts";
import { duration } from "./format.ts";

export function memberSettings(settings: PdSettings): Readonly<Record<string, unknown>> {
  const { configuredCollection, placement, tls } = settings;
  const urls = (addresses: PdSettings["clientListen"]): string =>
    addresses
      .map((one) => `${tls === undefined ? "http" : "https"}://${formatAddress(one)}`)
      .join();
  const founders = placement.joins === true ? [] : placement.members;
  return {
    name: settings.name,
    "data-dir": settings.dataDir,
    "client-urls": urls(settings.clientListen),
    "advertise-client-urls": settings.clientUrls.join(),
    "peer-urls": urls(settings.peerListen),
    "advertise-peer-urls": settings.peerUrls.join(),
    "initial-cluster": founders
      .flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`))
      .join(),
    join: settings.join.join(),
    "max-feature-level": placement.maxLevel,
    gc: {
      enable: settings.collection !== undefined,
      "life-time": duration(configuredCollection.lifeTimeMs),
      "run-interval": duration(configuredCollection.intervalMs),
    },
    keyspace: { "pre-alloc": placement.keyspaces ?? [] },
    security: settings.tlsPaths,
  };
}
