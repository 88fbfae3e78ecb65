/** `stores` and `regions`, as the placement leader knows them. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { tableKeyText } from "../../../engine/base/table-key-text.ts";
import type {
  BorderKeyspace,
  PeerRow,
  RegionList,
  StoreRow,
} from "../../../engine/placement/admin/dashboard-types.ts";
import { EXIT } from "../../common/failure.ts";
import { pdRequest } from "../../common/pd-http.ts";
import { decodeBorder, namedBorder } from "../../../server/dashboard/text.ts";
import { sizeText } from "../../../runtime/text.ts";
import { formatKey } from "../../common/keys.ts";
import { readKey, usage } from "./input.ts";
import { note, print, table } from "./output.ts";
import { formatCursor, keyFromHex, notePage } from "./paging.ts";
import type { PageFlags } from "./paging.ts";
import { withSession } from "./session.ts";
import type { KeyFlags, Session, SessionFlags } from "./session.ts";

export interface RegionFlags extends KeyFlags, PageFlags {
  readonly id?: number;
  readonly store?: number;
  readonly unhealthy?: true;
}

const POLL_MS = 100;
const MAX_WAIT_MS = 8000;

export const fetchStores = ({ connection }: Session): Promise<readonly StoreRow[]> =>
  pdRequest(connection, "/dashboard/api/stores");

/**
 * A new leader of PD counts the leaders of a store only when that store's regions have reported.
 */
async function fetchCountedStores(session: Session): Promise<readonly StoreRow[]> {
  const untilMs = performance.now() + Math.min(session.connection.timeoutMs / 2, MAX_WAIT_MS);
  for (;;) {
    const rows = await fetchStores(session);
    const isAwaited = rows.some(({ leaders }) => leaders === null) && !rows.some(isSilent);
    if (!isAwaited || performance.now() > untilMs) return rows;
    await sleep(POLL_MS);
  }
}

const isSilent = ({ state, warnings }: StoreRow): boolean =>
  state === "Disconnected" || state === "Down" || warnings.includes("no heartbeat");

export async function stores(flags: SessionFlags): Promise<void> {
  const rows = await withSession(flags, fetchCountedStores);
  print(flags, { stores: rows }, () =>
    table(rows, {
      ID: ({ id }) => id,
      ADDRESS: ({ address }) => address,
      STATE: ({ state, warnings }) => [state, ...warnings].join(", "),
      HEARTBEAT: ({ heartbeatAgeMs: ms }) =>
        ms === undefined ? "-" : `${Math.round(ms / 1000)}s ago`,
      LEADERS: ({ leaders }) => leaders ?? "-",
      REPLICAS: ({ replicas }) => replicas,
      SIZE: ({ sizeBytes, unmeasured }) =>
        unmeasured > 0 && sizeBytes === 0
          ? "-"
          : `${unmeasured > 0 ? ">" : ""}${sizeText(sizeBytes)}`,
      FREE: (store) => (store.capacityBytes === 0 ? "-" : sizeText(store.availableBytes)),
      LABELS: ({ labels }) => labels.map(({ key, value }) => `${key}=${value}`).join(",") || "-",
      USED: ({ usedBytes = 0 }) => (usedBytes === 0 ? "-" : sizeText(usedBytes)),
    }),
  );
  if (rows.length === 0) note(flags, "no stores");
}

export async function regions(text: string | undefined, flags: RegionFlags): Promise<void> {
  const list = await fetchRegions(text, flags);
  // Without keyspaces, raw keys are compared with the borders as they are stored.
  const wantsRaw = flags.raw === true && flags.keyspace === undefined;
  const isRaw = wantsRaw || (text === undefined && list.borders === "raw");
  const border = (digits: string, keyspace?: BorderKeyspace): string => {
    const stored = keyFromHex(digits);
    return formatKey(isRaw && keyspace === undefined ? stored : decodeBorder(stored), flags);
  };
  const rows = list.regions.map((row) => ({
    ...row,
    start: border(row.start, row.startKeyspace),
    end: border(row.end, row.endKeyspace),
    startHex: row.start,
    endHex: row.end,
  }));
  const readable = (key: Key): string =>
    (flags.isEncodingNamed === true ? undefined : tableKeyText(key)) ?? formatKey(key, flags);
  const cell = (digits: string, keyspace: BorderKeyspace | undefined): string =>
    isRaw && keyspace === undefined
      ? border(digits)
      : namedBorder(keyFromHex(digits), keyspace, readable);
  const cursor =
    list.next === undefined ? null : formatCursor({ ts: 0n, key: keyFromHex(list.next) });
  print(flags, { regions: rows, cursor }, () =>
    table(rows, {
      ID: ({ id }) => id,
      START: (row) => cell(row.startHex, row.startKeyspace) || "(start)",
      END: (row) => cell(row.endHex, row.endKeyspace) || "(end)",
      LEADER: ({ peers }) => peers.find(({ role }) => role === "leader")?.store ?? "-",
      STORES: ({ peers }) => peers.map(peerText).join(","),
      SIZE: ({ sizeBytes }) => (sizeBytes === 0 ? "-" : sizeText(sizeBytes)),
      KEYS: ({ keys }) => keys,
      PROBLEMS: ({ problems }) => problems.join(",") || "-",
    }),
  );
  const isDecoded = (digits: string): boolean =>
    decodeBorder(keyFromHex(digits)) !== keyFromHex(digits);
  if (
    !isRaw &&
    text === undefined &&
    list.borders === "both" &&
    rows.some((row) => isDecoded(row.startHex) || isDecoded(row.endHex))
  )
    note(flags, "these are the borders for transactional keys: --raw shows those for raw keys");
  notePage(flags, "regions", rows.length, cursor);
  if (rows.length === 0 && (text ?? flags.id) !== undefined) process.exitCode = EXIT.negative;
}

function fetchRegions(text: string | undefined, flags: RegionFlags): Promise<RegionList> {
  const key = text === undefined ? undefined : keyFromBytes(readKey(text, flags));
  const { store, unhealthy, cursor, limit } = flags;
  if ([key, flags.id, store ?? unhealthy ?? cursor].filter((one) => one !== undefined).length > 1) {
    usage("a key or --id selects one region, and takes no other filter");
  }
  if (key === undefined && flags.keyspace !== undefined) usage("--keyspace needs a key");
  return withSession(flags, async ({ connection, cluster, backoff }) => {
    const id =
      key === undefined ? flags.id : (await cluster.locate(backoff(), key)).route.region.id;
    const start = cursor && Buffer.from(cursor.key, "latin1").toString("base64url");
    const query = Object.entries({ id, store, unhealthy, start, limit })
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `${name}=${value}`);
    return pdRequest(connection, `/dashboard/api/regions?${query.join("&")}`);
  });
}

const peerText = ({ store, role, state }: PeerRow): string =>
  `${store}${role === "learner" ? "(learner)" : ""}${state === "up" ? "" : `(${state})`}`;
