/** Handles the keys of TiKV's and PD's files that Rutile does not implement. */
import { machineBytes } from "../../runtime/memory.ts";
import { PD_KEYS } from "./pd-keys.ts";
import { RETIRED_TIKV_KEYS, TIKV_KEYS } from "./tikv-keys.ts";

/** Table names to key names, both separated by white space. A key's value is not checked. */
export type KeyNames = Readonly<Record<string, string>>;

/** Ignoring another value than the accepted ones would change the meaning of the file. */
type Restriction = readonly [accepted: readonly unknown[], cause: string];

export interface Upstream {
  /** Accepted without effect, unless the schema or `restricted` has them. */
  readonly keys: ReadonlySet<string>;
  /** Applies only to keys that the schema lacks. */
  readonly restricted: ReadonlyMap<string, Restriction>;
  /** What to use instead of some of `keys`. */
  readonly replacements?: ReadonlyMap<string, string>;
  /** Translates the special values of an implemented key; undefined selects the default. */
  readonly translate: (key: string, value: unknown) => unknown;
}

const words = (text: string): readonly string[] => text.trim().split(/\s+/);

const pathsOf = (names: KeyNames): ReadonlySet<string> =>
  new Set(
    Object.entries(names).flatMap(([tables, keys]) =>
      words(tables).flatMap((table) =>
        words(keys).map((key) => (table === "" ? key : `${table}.${key}`)),
      ),
    ),
  );

export const NO_UPSTREAM: Upstream = {
  keys: new Set(),
  restricted: new Map(),
  translate: (_, value) => value,
};

export const TIKV_UPSTREAM: Upstream = {
  keys: new Set([...pathsOf(TIKV_KEYS), ...pathsOf(RETIRED_TIKV_KEYS)]),
  restricted: new Map<string, Restriction>([
    ["dfs", [[{}], "data is stored on the local disk only"]],
  ]),
  translate(key, value) {
    // TiKV also accepts a plain number of milliseconds for these two settings.
    if (typeof value === "number" && /^pessimistic-txn\.(wait-for|wake-up)-/.test(key))
      return `${value}ms`;
    // TiKV turns its status server off. The nearest to that is any free loopback port.
    if (key === "server.status-addr" && value === "") return "127.0.0.1:0";
    if (key !== "memory-usage-limit" && key !== "storage.block-cache.capacity") return value;
    const text = typeof value === "string" || typeof value === "number" ? String(value) : "";
    if (key === "memory-usage-limit" && /^0\s*([KMGTP]i?)?B?$/i.test(text)) return undefined;
    const percent = Number(/^(\d+(?:\.\d+)?)\s*%$/.exec(text)?.[1]);
    return percent <= 100 ? Math.floor((machineBytes() * percent) / 100) : value;
  },
};

export const PD_UPSTREAM: Upstream = {
  ...NO_UPSTREAM,
  keys: pathsOf(PD_KEYS),
  replacements: new Map([
    ["label-property.reject-leader", "use a placement rule with the role follower instead"],
  ]),
  restricted: new Map<string, Restriction>([
    ["force-new-cluster", [[false], "a member cannot drop the others without a quorum"]],
    ["initial-cluster-state", [["new", ""], "initial-cluster only creates a new cluster"]],
    ["replication-mode.replication-mode", [["majority", ""], "writes always commit on a majority"]],
  ]),
};
