/** `config`, the GC safe points and `reset-ts`. */
import { physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { isObject } from "../../../runtime/pd-api/input.ts";
import { print, table } from "../live/output.ts";
import { withSession } from "../live/session.ts";
import { change, notFound, type OperateFlags, read, report, segment, submit } from "./api.ts";
import { storePage } from "./stores.ts";

interface SafePoints {
  readonly gc_safe_point: number | string;
  readonly service_gc_safe_points: readonly { service_id: string; safe_point: number | string }[];
}

const flatten = (value: unknown, path: string): (readonly [string, unknown])[] =>
  isObject(value)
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
      ? read(session, "config")
      : storePage(session, store, "/config?internal=false"),
  );
  const settings = flatten(config, "").filter(
    ([key]) => name === undefined || `.${key}.`.includes(`.${name}.`),
  );
  if (settings.length === 0) notFound(`setting ${name}`);
  print(flags, { settings: Object.fromEntries(settings) }, () =>
    settings.map(([key, value]) => `${key} = ${JSON.stringify(value)}`),
  );
}

/** PD reads numbers, booleans and lists from text. */
export function setConfig(
  name: string,
  value: string,
  flags: OperateFlags & { readonly ttl?: number },
): Promise<void> {
  const { ttl } = flags;
  const result =
    ttl === 0
      ? `${name} has no temporary value`
      : `${name} = ${value}${ttl === undefined ? "" : ` for ${ttl} s`}`;
  return submit(flags, result, "POST", `config${ttl === undefined ? "" : `?ttlSecond=${ttl}`}`, {
    [name]: value,
  });
}

export async function listSafePoints(flags: OperateFlags): Promise<void> {
  const reply = await withSession(flags, (session) => read<SafePoints>(session, "gc/safepoint"));
  const services = reply.service_gc_safe_points.map((one) => ({
    id: one.service_id,
    timestamp: String(one.safe_point),
  }));
  const gcSafePoint = String(reply.gc_safe_point);
  print(flags, { gcSafePoint, services }, () =>
    table([{ id: "(collected)", timestamp: gcSafePoint }, ...services], {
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
