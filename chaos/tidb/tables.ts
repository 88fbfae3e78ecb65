/**
 * Names the tables and rows in TiDB's keys. A key has only its table's id, which differs from run
 * to run, so the first request for a table waits until TiDB's status port has described that table.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { FieldFlag, MysqlType } from "../../engine/coprocessor/types/field-type.ts";
import { printable } from "../../runtime/printable.ts";
import { remember } from "../bounded.ts";
import { readTableKey, type TableKey } from "./keys.ts";
import { type Column, datumValues, handleValues } from "./values.ts";

interface Named {
  readonly O: string;
}

interface Index {
  readonly id: number;
  readonly idx_name: Named;
  readonly idx_cols: readonly { readonly offset: number }[];
  readonly is_primary: boolean;
}

/** The parts of TiDB's page `/db-table/ID` that name a key. */
export interface TablePage {
  readonly db_info: { readonly db_name: Named };
  readonly table_info: {
    readonly name: Named;
    readonly cols: readonly Column[];
    readonly index_info: readonly Index[] | null;
    readonly pk_is_handle: boolean;
    readonly is_common_handle: boolean;
    readonly partition: {
      readonly definitions: readonly { readonly id: number; readonly name: Named }[];
    } | null;
  };
}

/** Undefined if TiDB does not describe the table. */
export type ReadTable = (tableId: number) => Promise<TablePage | undefined>;

const SYSTEM_DATABASES = ["mysql", "sys"];
/** Each partition has an id, and a table has up to 8,192 partitions. */
const MAX_IDS = 16_384;
const ROW_ID: Column = {
  name: { O: "_tidb_rowid" },
  type: { Tp: MysqlType.LongLong, Flag: 0, Decimal: 0, Collate: "binary", Elems: null },
};

export class Tables {
  readonly #read: ReadTable;
  readonly #pages = new Map<number, TablePage>();
  /** By id, the lookups since the last change of a schema. */
  readonly #lookups = new Map<number, Promise<void>>();

  constructor(read: ReadTable) {
    this.#read = read;
  }

  /** Resolves when the tables of these keys are known, or TiDB has failed to describe them. */
  async lookUp(keys: readonly Key[]): Promise<void> {
    const ids = new Set(keys.flatMap((key) => readTableKey(key)?.tableId ?? []));
    // One after the other, because one page describes all partitions of its table.
    for (const id of ids)
      await (this.#lookups.get(id) ?? remember(this.#lookups, id, this.#load(id), MAX_IDS));
  }

  /** A table may have a new name or index now. Its old page serves until the next lookup. */
  noteSchemaChange(): void {
    this.#lookups.clear();
  }

  isSystem(key: Key): boolean {
    const page = this.#pageOf(readTableKey(key));
    return page !== undefined && SYSTEM_DATABASES.includes(page.db_info.db_name.O);
  }

  /** Such as `shop.orders`. Undefined unless the key belongs to a known table. */
  tableOf(key: Key): string | undefined {
    const page = this.#pageOf(readTableKey(key));
    return page && nameOf(page);
  }

  /** The key's table, or its index, such as `shop.orders.by_user`. Undefined for a key of none. */
  sourceOf(key: Key): string | undefined {
    const parts = readTableKey(key);
    if (parts === undefined) return undefined;
    const page = this.#pageOf(parts);
    if (page !== undefined) return nameOf(page) + indexSuffix(parts, page);
    return `t_${parts.tableId}${parts.indexId === undefined ? "" : `_i_${parts.indexId}`}`;
  }

  /**
   * Such as `shop.orders(id=7)`, `shop.events[p1](id=7)` or `shop.orders.by_user(user='ann')`.
   * Undefined unless the key belongs to a known table.
   */
  rowOf(key: Key): string | undefined {
    const parts = readTableKey(key);
    const page = this.#pageOf(parts);
    if (parts === undefined || page === undefined) return undefined;
    const partition = page.table_info.partition?.definitions.find(({ id }) => id === parts.tableId);
    const place = partition === undefined ? "" : printable(`[${partition.name.O}]`);
    const values = printable(valuesOf(parts, page).join(", "));
    return nameOf(page) + place + indexSuffix(parts, page) + (values && `(${values})`);
  }

  #pageOf(key: TableKey | undefined): TablePage | undefined {
    return key && this.#pages.get(key.tableId);
  }

  async #load(id: number): Promise<void> {
    const page = await this.#read(id);
    // After a failure, the next request asks again.
    if (page === undefined) return void this.#lookups.delete(id);
    const partitions = page.table_info.partition?.definitions.map((one) => one.id) ?? [];
    // A schema may have changed while TiDB answered.
    const isCurrent = this.#lookups.has(id);
    for (const one of [id, ...partitions]) {
      remember(this.#pages, one, page, MAX_IDS);
      if (isCurrent) void remember(this.#lookups, one, Promise.resolve(), MAX_IDS);
    }
  }
}

const nameOf = ({ db_info: database, table_info: table }: TablePage): string =>
  printable(`${database.db_name.O}.${table.name.O}`);

const indexOf = ({ indexId }: TableKey, page: TablePage): Index | undefined =>
  page.table_info.index_info?.find(({ id }) => id === indexId);

const indexSuffix = (key: TableKey, page: TablePage): string =>
  key.indexId === undefined ? "" : printable(`.${indexOf(key, page)?.idx_name.O ?? key.indexId}`);

function valuesOf(key: TableKey, page: TablePage): readonly string[] {
  const { indexId, rest } = key;
  const info = page.table_info;
  const { cols, index_info: indexes } = info;
  const columnsOf = (one: Index | undefined): readonly Column[] =>
    one?.idx_cols.map(({ offset }) => cols[offset]!) ?? [];
  if (indexId !== undefined) return datumValues(rest, columnsOf(indexOf(key, page)));
  if (info.is_common_handle)
    return datumValues(rest, columnsOf(indexes?.find((one) => one.is_primary)));
  const primary = cols.find(({ type }) => (type.Flag & FieldFlag.PrimaryKey) !== 0);
  return handleValues(rest, info.pk_is_handle ? primary! : ROW_ID);
}
