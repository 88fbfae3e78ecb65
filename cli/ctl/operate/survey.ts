/** Reads stores, regions and placement rules from the placement leader, for the checks. */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { callPd } from "../../../client/core/pd/calls.ts";
import { rulesInForce } from "../../../engine/placement/admin/redundancy/rules.ts";
import type { KnownRegion } from "../../../engine/placement/admin/redundancy/types.ts";
import { SURVEY_PAGE_REGIONS } from "../../../engine/placement/calls/region.ts";
import {
  type Bundle,
  bundleEdits,
  defaultRules,
  editRules,
  type RuleSet,
} from "../../../engine/placement/policy/rules.ts";
import {
  DEFAULT_SETTINGS,
  isSettingName,
  type Settings,
} from "../../../engine/placement/policy/settings.ts";
import { type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import {
  GetAllStoresRequest,
  IsBootstrappedRequest,
  ScanRegionsRequest,
} from "../../../engine/protocol/gen/pdpb.ts";
import { parseValue } from "../../../server/pd-api/config.ts";
import type { Fields } from "../../../server/pd-api/input.ts";
import { parseBundle } from "../../../server/pd-api/rule-json.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import type { Session } from "../live/session.ts";
import { read } from "./api.ts";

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

/** Returns the regions in key order. */
export async function allRegions({ cluster, backoff }: Session): Promise<readonly KnownRegion[]> {
  const found: KnownRegion[] = [];
  let startKey = EMPTY_KEY;
  do {
    const request = { startKey, limit: SURVEY_PAGE_REGIONS };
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

/** PD prints booleans and lists as strings. */
export async function fetchSettings(session: Session): Promise<Settings> {
  const config = await read<Record<"schedule" | "replication" | "pd-server", Fields>>(
    session,
    "config",
  );
  const values = { ...config["pd-server"], ...config.schedule, ...config.replication };
  const known = Object.entries(values).flatMap(([name, value]) =>
    isSettingName(name) ? [[name, parseValue(name, value)]] : [],
  );
  return { ...DEFAULT_SETTINGS, ...(Object.fromEntries(known) as Partial<Settings>) };
}

/** The rules in force. Without placement rules, the replication settings are the only one. */
export async function fetchRules(session: Session, settings?: Settings): Promise<RuleSet> {
  const current = settings ?? (await fetchSettings(session));
  const isEnabled = current["enable-placement-rules"];
  const stored = isEnabled ? ruleSetOf(await fetchBundles(session)) : defaultRules();
  return accepted(rulesInForce(stored, current));
}

export function ruleSetOf(bundles: readonly Bundle[]): RuleSet {
  const edits = bundles.flatMap(bundleEdits);
  return accepted(editRules(defaultRules(), [{ type: "delete_all" }, ...edits]));
}

function accepted(rules: RuleSet | string): RuleSet {
  if (typeof rules === "string") throw new CommandError(EXIT.refused, rules);
  return rules;
}
