/** The totals, stores, balance, regions and operators of an overview. */
import type {
  Listing,
  OperatorRow,
  Overview,
  PeerRow,
  RegionProblem,
  StoreRow,
} from "../../engine/placement/admin/dashboard-types.ts";
import { element } from "../picture/element.ts";
import { age, byteRate, bytes, count, partialBytes, rate } from "./format.ts";
import { badge, bar, box, empty, keyRange, soft, table } from "./widgets.ts";
import type { Content, SectionContent, Tone } from "./widgets.ts";

const STORE_TONES: Readonly<Record<StoreRow["state"], Tone>> = {
  Up: "good",
  Disconnected: "warn",
  Down: "bad",
  Offline: "plain",
  Tombstone: "plain",
};

const PROBLEMS: Readonly<Record<RegionProblem, readonly [Tone, string]>> = {
  "no-quorum": ["bad", "no quorum"],
  "no-leader": ["bad", "no known leader"],
  "down-peer": ["warn", "replica down"],
  "miss-peer": ["warn", "too few replicas"],
  "pending-peer": ["plain", "replica lagging"],
  "offline-peer": ["plain", "store being removed"],
  "extra-peer": ["plain", "extra replica"],
};

const cutNote = (list: Listing<unknown>, which: string): Content[] =>
  list.rows.length < list.count
    ? [soft(`showing the ${which} ${list.rows.length} of ${count(list.count)}`)]
    : [];

export function totals({ stores, regions, traffic, ...overview }: Overview): HTMLElement[] {
  const tile = (name: string, value: string, detail: string): HTMLElement =>
    box("tile", soft(name), element("strong", {}, value), soft(detail));
  return [
    tile("Stores up", count(stores.up), `of ${count(stores.count)}`),
    tile("Regions", count(regions.count), `${count(overview.unhealthyRegions.count)} in trouble`),
    tile("Data", partialBytes(regions.sizeBytes, regions.unmeasured, regions.count), "estimated"),
    tile("Reads", rate(traffic.reads), byteRate(traffic.readBytes)),
    tile("Writes", rate(traffic.writes), byteRate(traffic.writeBytes)),
    tile("Operators", count(overview.operators.count), "running"),
  ];
}

export function storesSection({ stores }: Overview): SectionContent {
  if (stores.count === 0) {
    return { note: [], body: empty("No store has joined. Start one with rutile tikv-server.") };
  }
  const body = table(stores.rows, {
    Store: ({ id }) => String(id),
    State: (store) =>
      box("badges", stateBadge(store), ...store.warnings.map((w) => badge("warn", w))),
    Address: ({ address }) => element("code", {}, address),
    Labels: ({ labels }) =>
      labels.length === 0
        ? soft("none")
        : box("badges", ...labels.map(({ key, value }) => badge("plain", `${key}=${value}`))),
    Heartbeat: ({ heartbeatAgeMs: ms }) => (ms === undefined ? soft("none yet") : `${age(ms)} ago`),
    Wait: waiting,
    Disk: disk,
  });
  return { note: cutNote(stores, "first"), body };
}

/** A new placement leader takes a store for `Up` before it has heard from it. */
const stateBadge = ({ state, heartbeatAgeMs }: StoreRow): HTMLElement =>
  state === "Up" && heartbeatAgeMs === undefined
    ? badge("warn", "Unknown")
    : badge(STORE_TONES[state], state);

function waiting({ waitMs, refusedPerSecond = 0 }: StoreRow): Content {
  if (waitMs === undefined) return soft("unknown");
  const refused = refusedPerSecond > 0 ? [badge("warn", `refuses ${rate(refusedPerSecond)}`)] : [];
  return box("badges", `${count(waitMs)} ms`, ...refused);
}

function disk({ capacityBytes: capacity, availableBytes: free, warnings }: StoreRow): Content {
  if (capacity === 0) return soft("unknown");
  const used = bar(1 - free / capacity, warnings.includes("low space") ? "warn" : "plain");
  return box("disk", used, `${bytes(free)} free of ${bytes(capacity)}`);
}

export function balanceSection({ stores: { rows } }: Overview): SectionContent {
  if (rows.length === 0) return { note: [], body: empty("No stores to compare.") };
  const up = rows.filter(({ state }) => state === "Up");
  const column = (
    field: "leaders" | "replicas" | "sizeBytes" | "reads" | "writes",
    format: (value: number, store: StoreRow) => string,
  ): ((store: StoreRow) => Content) => {
    const max = 1.1 * Math.max(1, ...rows.map((store) => store[field] ?? 0));
    const mean = up.reduce((sum, store) => sum + (store[field] ?? 0) / up.length, 0);
    return (store) => {
      const value = store[field];
      if (value === null) return soft("unknown");
      const tone = store.state === "Up" ? "plain" : STORE_TONES[store.state];
      const mark = mean > 0 ? mean / max : undefined;
      return box("measure", bar(value / max, tone, mark), format(value, store));
    };
  };
  return {
    note: [soft("the line marks the mean of the stores that are up")],
    body: table(rows, {
      Store: ({ id, state }) =>
        state === "Up" ? String(id) : badge(STORE_TONES[state], String(id)),
      Leaders: column("leaders", count),
      Replicas: column("replicas", count),
      Data: column("sizeBytes", (size, store) =>
        partialBytes(size, store.unmeasured, store.replicas),
      ),
      Reads: column("reads", rate),
      Writes: column("writes", rate),
    }),
  };
}

export function regionsSection({ regions, unhealthyRegions }: Overview): SectionContent {
  if (unhealthyRegions.count === 0) {
    const healthy = "Every region has a leader and all its replicas.";
    return { note: [], body: empty(regions.count === 0 ? "No regions yet." : healthy) };
  }
  const counts = Object.entries(PROBLEMS).flatMap(([problem, [tone, text]]) => {
    const affected = regions.problems[problem as RegionProblem];
    return affected === 0 ? [] : [badge(tone, `${text}: ${count(affected)}`)];
  });
  return {
    note: [...counts, ...cutNote(unhealthyRegions, "worst")],
    body: table(unhealthyRegions.rows, {
      Region: ({ id }) => String(id),
      Problem: ({ problems }) => box("badges", ...problems.map((one) => badge(...PROBLEMS[one]))),
      Keys: keyRange,
      Stores: ({ peers }) => box("badges", ...peers.map(peerBadge)),
    }),
  };
}

function peerBadge({ store, role, state }: PeerRow): HTMLElement {
  if (state !== "up") return badge(state === "down" ? "bad" : "warn", `store ${store}: ${state}`);
  return badge("plain", role === "follower" ? `store ${store}` : `store ${store}: ${role}`);
}

export function operatorsSection({ operators, finishedOperators }: Overview): SectionContent {
  const rows = [...operators.rows, ...finishedOperators];
  if (rows.length === 0) return { note: [], body: empty("No operator is running.") };
  const finished =
    finishedOperators.length === 0 ? "" : `, ${finishedOperators.length} last finished`;
  return {
    note: [soft(`${count(operators.count)} running${finished}`), ...cutNote(operators, "oldest")],
    body: table(rows, {
      Region: ({ region }) => String(region),
      Operator: ({ description, step }) => box("lines", description, soft(step)),
      Status: operatorBadge,
      Time: ({ status, ageMs }) => (status === "running" ? age(ageMs) : soft(`${age(ageMs)} ago`)),
    }),
  };
}

function operatorBadge({ status, stepsDone, stepCount }: OperatorRow): HTMLElement {
  if (status === "running") return badge("good", `step ${stepsDone + 1} of ${stepCount}`);
  return badge(status === "timeout" ? "warn" : "plain", status);
}
