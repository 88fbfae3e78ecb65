/** Names the calls that pass a relay, and tells the program's requests from their repeats. */
import { createHash } from "node:crypto";
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import * as requests from "../../../sim/frontends/proptest/calls/requests.ts";
import type { Exchange } from "../../relay/exchange.ts";
import { MAX_ENTRIES, remember } from "../../bounded.ts";
import type { Tables } from "../../tidb/tables.ts";
import { shapeOf } from "./sorts.ts";
import type { Transaction, Transactions } from "./transactions.ts";

/** A call that has reached a relay. */
export interface Target {
  readonly exchange: Exchange;
  readonly request: requests.Request;
  readonly txn: Transaction | undefined;
  readonly tables: Tables;
  /** Equal for a request and its repeats. */
  readonly identity: string;
  /** Whether a transaction commits by this request. */
  readonly commits: boolean;
  /** The keys of a prewrite on which its transaction has pessimistic locks. */
  readonly lockedKeys: readonly Key[];
}

/** How a schedule names a request. `Fault` explains the fields. */
export interface Position {
  readonly site: string;
  readonly number: number;
  readonly key: string;
  readonly keyNumber: number;
}

const MAX_KEY_BYTES = 100;
const { DO_PESSIMISTIC_CHECK } = rpc.PrewriteRequest_PessimisticAction;
/** A request at which no fault begins, but that a cut may fail, such as a heartbeat. */
const OTHER: requests.Request = { kind: "status check", keys: [], tables: [] };

/** Whether the success of this request changes what others read. */
export const isWrite = ({ request, commits }: Target): boolean =>
  commits || request.kind === "write";

/** Whether a result of the program depends on it. None depends on the commit of a secondary key. */
export const isAwaited = ({ request, commits }: Target): boolean =>
  request.kind !== "status check" && (request.kind !== "commit" || commits);

/** The keys by which a report names a request. A prewrite may have only keys that it has locked. */
export const shownKeys = ({
  request,
  lockedKeys = [],
}: Pick<Target, "request"> & Partial<Pick<Target, "lockedKeys">>): readonly Key[] =>
  request.keys.length > 0 ? request.keys : lockedKeys;

export const contextOf = ({ exchange }: Target): rpc.Context | undefined =>
  (exchange.call.request as { readonly context?: rpc.Context }).context;

export class Targets {
  readonly #transactions: Transactions;
  readonly #tables: Tables;
  /** The identities of the transactions' latest requests. */
  readonly #seen = new Map<string, true>();
  /** By site, the number of its requests. */
  readonly #numbers = new Map<string, number>();
  /** By site and key, the number of the requests that no fault has failed. */
  readonly #keyNumbers = new Map<string, number>();

  constructor(transactions: Transactions, tables: Tables) {
    this.#tables = tables;
    this.#transactions = transactions;
  }

  of(exchange: Exchange): Target {
    const { call } = exchange;
    const request = requests.requestOf(call) ?? OTHER;
    const txn = this.#transactions.of(call);
    const { kind, keys, checksum } = request;
    const text = `${call.method} ${txn?.startTs} ${checksum} ${keys.join()}`;
    const identity = text.length > 200 ? createHash("sha256").update(text).digest("base64") : text;
    const isPrimary = kind === "commit" && keys.some((key) => key === txn?.primary);
    const commits = txn?.commitsByPrewrite === true ? kind === "prewrite" : isPrimary;
    const [tables, lockedKeys] = [this.#tables, lockedKeysOf(call)];
    return { exchange, request, txn, tables, identity, commits, lockedKeys };
  }

  /** Counts a request of the program. Undefined for a repeat, or if nothing depends on it. */
  count(target: Target): Position | undefined {
    const { request, txn, identity } = target;
    if (!isAwaited(target) || this.#seen.has(identity)) return undefined;
    // The repeat of a raw request cannot be told from a new one.
    if (txn !== undefined) remember(this.#seen, identity, true);
    const keys = shownKeys(target).map((one) => one.slice(request.prefixBytes) as Key);
    const named = this.#siteOf(request, keys);
    const hasRoom = this.#numbers.has(named) || this.#numbers.size < MAX_ENTRIES;
    const site = hasRoom ? named : request.kind;
    const number = (this.#numbers.get(site) ?? 0) + 1;
    this.#numbers.set(site, number);
    const first = request.keys[0]?.slice(request.prefixBytes) ?? "";
    const key = (this.#tables.rowOf(keys[0] ?? EMPTY_KEY) ?? first).slice(0, MAX_KEY_BYTES);
    const keyNumber = (this.#keyNumbers.get(`${site} ${key}`) ?? 0) + 1;
    remember(this.#keyNumbers, `${site} ${key}`, keyNumber);
    return { site, number, key, keyNumber };
  }

  /** The retry of this request gets its `keyNumber`, which then does not depend on the fault. */
  noteFailed({ site, key }: Position): void {
    const keyNumber = this.#keyNumbers.get(`${site} ${key}`);
    if (keyNumber !== undefined) this.#keyNumbers.set(`${site} ${key}`, keyNumber - 1);
  }

  /** A table's id differs between runs, and so do the digits in a name that a suite makes up. */
  #siteOf(request: requests.Request, keys: readonly Key[]): string {
    const names = new Set(keys.flatMap((key) => this.#tables.tableOf(key) ?? []));
    if (names.size === 0) return requests.maskedSiteOf(request) ?? requests.siteOf(request);
    const tables = new Set([...names].map(shapeOf).sort());
    return requests.siteOf({ kind: request.kind, tables: [...tables] });
  }
}

function lockedKeysOf(call: TikvCall): readonly Key[] {
  if (call.method !== "KvPrewrite") return [];
  const { mutations, pessimisticActions: actions } = call.request;
  return mutations.filter((_, i) => actions[i] === DO_PESSIMISTIC_CHECK).map(({ key }) => key);
}
