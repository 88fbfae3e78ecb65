/** `config`, the GC safe points and `reset-ts`. */
import { physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import {
  isSettingName,
  type Settings,
  SETTINGS,
  settingsProblem,
} from "../../../engine/placement/policy/settings.ts";
import { PD_SCHEMA } from "../../../server/config/pd.ts";
import { HttpError } from "../../../runtime/http/server.ts";
import { parseValue } from "../../../server/pd-api/config.ts";
import { isObject } from "../../../server/pd-api/input.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { print, table } from "../live/output.ts";
import { type Session, withSession } from "../live/session.ts";
import { change, notFound, type OperateFlags, read, report, segment, submit } from "./api.ts";
import { type Approval, approve, warnOfLabels } from "./redundancy.ts";
import { storePage } from "./stores.ts";
import { allStores, fetchRules, fetchSettings } from "./survey.ts";
import { demandConsent } from "../live/confirmation.ts";

interface SafePoints {
  readonly gc_safe_point: number | string;
  /** Present while locks below the GC safe point may be unresolved. */
  readonly checked_gc_safe_point?: number | string;
  readonly service_gc_safe_points: readonly { service_id: string; safe_point: number | string }[];
}

const flatten = (value: unknown, path: string): (readonly [string, unknown])[] =>
  isObject(value) && Object.keys(value).length > 0
    ? Object.entries(value).flatMap(([key, item]) =>
        flatten(item, path === "" ? key : `${path}.${key}`),
      )
    : [[path, value]];

/** `name` is a setting, with or without its section, or a section. */
export async function showConfig(
  name: string | undefined,
  flags: OperateFlags & { readonly store?: string },
): Promise<void> {
  const { store } = flags;
  const config = await withSession(flags, (session) =>
    store === undefined
      ? read(session, "config?member")
      : storePage(session, store, "/config?internal=false"),
  );
  const settings = flatten(config, "").filter(
    ([key]) => name === undefined || `.${key}.`.includes(`.${name}.`),
  );
  if (settings.length === 0 && store === undefined && Object.hasOwn(PD_SCHEMA, name ?? ""))
    throw new CommandError(
      EXIT.negative,
      `the placement leader does not report ${name}: see its configuration file`,
    );
  if (settings.length === 0) notFound(`setting ${name}`);
  print(flags, { settings: Object.fromEntries(settings) }, () =>
    settings.map(([key, value]) => `${key} = ${JSON.stringify(value)}`),
  );
}

/** PD reads numbers, booleans and lists from text. */
export async function setConfig(
  name: string,
  value: string,
  flags: OperateFlags & { readonly ttl?: number },
): Promise<void> {
  const { ttl } = flags;
  const result =
    ttl === 0
      ? `${name} has no temporary value`
      : `${name} = ${value}${ttl === undefined ? "" : ` for ${ttl} s`}`;
  const approval = await withSession(flags, async (session) => {
    const setting = name.replace(/^replication\./, "");
    const approved =
      ttl === undefined ? await checkReplication(session, setting, value, flags) : {};
    const query = ttl === undefined ? "" : `?ttlSecond=${ttl}`;
    await change(session, "POST", `config${query}`, { [name]: value });
    return approved;
  });
  report(flags, { isDone: true, text: result }, approval);
}

/** The replication settings are the rule `pd/default`. PD itself refuses a malformed value. */
async function checkReplication(
  session: Session,
  name: string,
  text: string,
  flags: OperateFlags,
): Promise<Approval> {
  if (!isSettingName(name) || SETTINGS[name].section !== "replication") return {};
  let changed: Partial<Settings>;
  try {
    changed = { [name]: parseValue(name, text) };
  } catch (error) {
    if (error instanceof HttpError) return {};
    throw error;
  }
  const [before, stores] = [await fetchSettings(session), await allStores(session)];
  if (settingsProblem(before, changed) !== undefined) return {};
  warnOfLabels(flags, changed["location-labels"] ?? [], stores);
  const after = { ...before, ...changed };
  if (after["enable-placement-rules"] && !before["enable-placement-rules"]) {
    const risk =
      "the stored rules may keep fewer replicas, and cannot be checked while they are off";
    if (!flags.yes && !flags.force) await demandConsent(`set ${name}`, risk);
    return {};
  }
  const rules = await fetchRules(session, after);
  return approve(session, flags, `set ${name}`, {
    type: "set_rules",
    rules,
    stores,
    isSetting: true,
  });
}

export async function listSafePoints(flags: OperateFlags): Promise<void> {
  const reply = await withSession(flags, (session) => read<SafePoints>(session, "gc/safepoint"));
  const services = reply.service_gc_safe_points.map((one) => ({
    id: one.service_id,
    timestamp: String(one.safe_point),
  }));
  const gcSafePoint = String(reply.gc_safe_point);
  const checkedSafePoint = String(reply.checked_gc_safe_point ?? gcSafePoint);
  const points = [{ id: "(collected)", timestamp: checkedSafePoint }];
  if (checkedSafePoint !== gcSafePoint) points.push({ id: "(requested)", timestamp: gcSafePoint });
  print(flags, { gcSafePoint, checkedSafePoint, services }, () =>
    table([...points, ...services], {
      ID: ({ id }) => id,
      TIMESTAMP: ({ timestamp }) => timestamp,
      TIME: ({ timestamp }) =>
        timestamp === "0" ? "-" : new Date(physicalOf(Timestamp(BigInt(timestamp)))).toISOString(),
    }),
  );
}

export const removeSafePoint = (id: string, flags: OperateFlags): Promise<void> =>
  submit(
    flags,
    `${id} no longer holds back garbage collection`,
    "DELETE",
    `gc/safepoint/${segment(id)}`,
  );

export async function resetTimestamp(
  timestamp: Timestamp,
  flags: OperateFlags & { readonly allowEarlyExpiry?: true },
): Promise<void> {
  const body = {
    tso: String(timestamp),
    "force-use-larger": true,
    "allow-early-expiry": flags.allowEarlyExpiry,
  };
  await withSession(flags, (session) => change(session, "POST", "admin/reset-ts", body));
  report(flags, { isDone: true, text: `timestamps are past ${timestamp}` });
}
