/** Reads stores, regions and placement rules from the placement leader, for the checks. */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { callPd } from "../../../engine/client/backup/pd-calls.ts";
import {
  type Bundle,
  bundleEdits,
  DEFAULT_RULE,
  defaultRules,
  editRules,
  type RuleSet,
} from "../../../engine/placement/policy/rules.ts";
import { type Region, type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import {
  GetAllStoresRequest,
  IsBootstrappedRequest,
  ScanRegionsRequest,
} from "../../../engine/protocol/gen/pdpb.ts";
import { parseBundle } from "../../../runtime/pd-api/rule-json.ts";
import { CommandError, EXIT } from "../../cli/failure.ts";
import type { Session } from "../live/session.ts";
import { read } from "./api.ts";

export interface KnownRegion {
  readonly region: Region;
  /** False until the region has reported to this placement leader. Its peers may be outdated. */
  readonly isReported: boolean;
}

const PAGE_REGIONS = 1024;

/** With tombstones. Empty until the first store has joined. */
export async function allStores({ cluster, backoff }: Session): Promise<readonly Store[]> {
  const { bootstrapped } = await callPd(cluster, backoff(), "IsBootstrapped", (header) =>
    IsBootstrappedRequest.make({ header }),
  );
  if (!bootstrapped) return [];
  const { stores } = await callPd(cluster, backoff(), "GetAllStores", (header) =>
    GetAllStoresRequest.make({ header }),
  );
  return stores;
}

export const isKept = ({ state }: Store): boolean => state === StoreState.Up;

/** In key order. */
export async function allRegions({ cluster, backoff }: Session): Promise<readonly KnownRegion[]> {
  const found: KnownRegion[] = [];
  let startKey = EMPTY_KEY;
  do {
    const request = { startKey, limit: PAGE_REGIONS };
    const { regionMetas, leaders } = await callPd(cluster, backoff(), "ScanRegions", (header) =>
      ScanRegionsRequest.make({ header, ...request }),
    );
    found.push(...regionMetas.map((region, i) => ({ region, isReported: leaders[i]!.id !== 0 })));
    startKey = regionMetas.at(-1)?.endKey ?? EMPTY_KEY;
  } while (startKey !== EMPTY_KEY);
  return found;
}

export const fetchBundles = async (session: Session): Promise<readonly Bundle[]> =>
  (await read<unknown[]>(session, "config/placement-rule")).map((one) => parseBundle(one, "group"));

/** The rules in force. Without placement rules, the replication settings are the only one. */
export async function fetchRules(session: Session): Promise<RuleSet> {
  const settings = await read<Readonly<Record<string, unknown>>>(session, "config/replicate");
  if (settings["enable-placement-rules"] === "true") return ruleSetOf(await fetchBundles(session));
  const rule = {
    ...DEFAULT_RULE,
    count: Number(settings["max-replicas"]),
    locationLabels: String(settings["location-labels"]).split(",").filter(Boolean),
    isolationLevel: String(settings["isolation-level"]),
  };
  return ruleSetOf([{ id: rule.group, index: 0, override: false, rules: [rule] }]);
}

export function ruleSetOf(bundles: readonly Bundle[]): RuleSet {
  const edits = bundles.flatMap(bundleEdits);
  const rules = editRules(defaultRules(), [{ type: "delete_all" }, ...edits]);
  if (typeof rules === "string") throw new CommandError(EXIT.refused, rules);
  return rules;
}
