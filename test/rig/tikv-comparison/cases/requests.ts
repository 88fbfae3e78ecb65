/** The requests that many fixed cases share. */
import {
  labelled,
  type Step,
  store,
  type StoreOptions,
  type StoreRequest,
  type StoreStep,
} from "../steps.ts";

/** No lock expires while a case runs. */
export const LONG_TTL_MS = 1e9;

export const prewrite = (
  key: string,
  startVersion: string,
  more: StoreRequest<"KvPrewrite"> = {},
  options?: StoreOptions,
): StoreStep =>
  store(
    "KvPrewrite",
    {
      mutations: [{ key, value: "v" }],
      primaryLock: key,
      startVersion,
      lockTtl: LONG_TTL_MS,
      ...more,
    },
    options,
  );

export const lock = (
  key: string,
  startVersion: string,
  more: StoreRequest<"KvPessimisticLock"> = {},
  options?: StoreOptions,
): StoreStep =>
  store(
    "KvPessimisticLock",
    {
      mutations: [{ op: "PessimisticLock", key }],
      primaryLock: key,
      startVersion,
      forUpdateTs: startVersion,
      lockTtl: LONG_TTL_MS,
      waitTimeout: -1,
      ...more,
    },
    options,
  );

export const commit = (
  key: string,
  startVersion: string,
  commitVersion: string,
  options?: StoreOptions,
): StoreStep => store("KvCommit", { keys: [key], startVersion, commitVersion }, options);

export const unlock = (key: string, startVersion: string): StoreStep =>
  store("KVPessimisticRollback", { keys: [key], startVersion, forUpdateTs: "max" });

/** A transaction that starts at the timestamp with this number, and commits at the next. */
export const written = (key: string, start: number, value: string = "v"): Step[] => [
  prewrite(key, `t${start}`, { mutations: [{ key, value }] }, { at: key }),
  commit(key, `t${start}`, `t${start + 1}`, { at: key }),
];

/** Gives the keys from `@m` to `@x` a region, and waits until the placement driver knows it. */
export const middleRegion = (isRawKv: boolean = false): Step[] => [
  labelled("at two keys", store("SplitRegion", { splitKeys: ["@m", "@x"], isRawKv })),
  { kind: "border", key: "@m" },
  { kind: "border", key: "@x" },
];
