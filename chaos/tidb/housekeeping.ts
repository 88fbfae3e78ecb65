/**
 * Tells the calls that TiDB makes for itself from those for a program's statements: it reloads
 * schemas, allocates ids, carries out DDL, and collects statistics and garbage. This also works
 * for a TiDB that the program has started, but `Tables` then knows no system table.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import {
  type KeyFields,
  keysOf,
  prefixBytesOf,
} from "../../sim/frontends/proptest/calls/requests.ts";
import { remember } from "../bounded.ts";
import { isMetaKey, readTableKey } from "./keys.ts";
import type { Tables } from "./tables.ts";

/** client-go puts the kind of replica before the source, as in `leader_internal_stats`. */
const INTERNAL = /(?:^|_)internal_/;
const DDL = /internal_ddl/;

export class Housekeeping {
  /**
   * Whether a TiDB has called a store. Only its mark on a call tells that, because any program may
   * encode its keys as TiDB does.
   */
  isSeen = false;
  readonly #tables: Tables;
  /** The start timestamps of TiDB's own transactions, whose last calls may state no source. */
  readonly #transactions = new Map<bigint, true>();

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  /** Must see every call, also before the faults begin. */
  has(call: TikvCall): boolean {
    const { context, startVersion } = call.request as KeyFields & { startVersion?: bigint };
    const source = context?.requestSource ?? "";
    if (call.method.startsWith("Raw")) return false;
    const [key] = bareKeysOf(call);
    if (key === undefined) return this.isSeen;
    const isMeta = isMetaKey(key);
    if (!isMeta && readTableKey(key) === undefined) return false;
    if (!INTERNAL.test(source))
      return this.isSeen && (isMeta || this.#transactions.has(startVersion ?? -1n));
    this.isSeen = true;
    if (call.method === "KvPrewrite" && DDL.test(source)) this.#tables.noteSchemaChange();
    if (startVersion !== undefined) remember(this.#transactions, startVersion, true);
    return true;
  }

  /** Looks up the tables of a call for a statement. Resolves to whether all are system tables. */
  async isForSystemTables(call: TikvCall): Promise<boolean> {
    const keys = bareKeysOf(call);
    await this.#tables.lookUp(keys);
    return keys.length > 0 && keys.every((key) => this.#tables.isSystem(key));
  }
}

/** The keys of a call, without their keyspace. */
function bareKeysOf({ request }: TikvCall): readonly Key[] {
  const fields = request as KeyFields;
  return keysOf(fields).map((key) => key.slice(prefixBytesOf(fields.context)) as Key);
}
