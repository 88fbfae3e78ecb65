/** A collection that one operation has for itself, so that it knows every answer in advance. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { checkIndex } from "../../../client/core/collections/survey.ts";
import { getByIndex, scanIndex } from "../../../client/core/collections/index-reads.ts";
import type { Layout } from "../../../client/core/collections/layout.ts";
import { buildIndex } from "../../../client/core/collections/maintenance.ts";
import { deleteRecord, putRecord } from "../../../client/core/collections/records.ts";
import {
  entryPrefix,
  type IndexName,
  packed,
  type Parcel,
  recordKey,
} from "../../checkers/collections/model.ts";
import { checkName } from "../../checkers/verdict.ts";
import { expect } from "../calls.ts";
import { failureOf, TIMEOUT } from "../library.ts";
import { rangeOf } from "./queries.ts";
import { encoded, idOf } from "./releases.ts";
import type { User } from "./user.ts";

const REPAIRS = checkName("index repairs");

export const parcelWith = (code: string, depot = "east"): Parcel => ({
  stamp: "",
  code,
  depot,
  tags: [],
  aliases: [],
  rank: 0,
});

type Owner = Pick<User, "txn" | "context" | "operation">;

export class OwnCollection {
  readonly name: string;
  readonly #user: Owner;

  constructor(user: Owner) {
    this.#user = user;
    this.name = `own ${user.operation}.`;
  }

  put(layout: Layout, id: string, parcel: Parcel): Promise<void> {
    return putRecord(this.#user.txn, layout, recordKey(this.name, id), parcel, TIMEOUT);
  }

  delete(layout: Layout, id: string): Promise<void> {
    return deleteRecord(this.#user.txn, layout, recordKey(this.name, id), TIMEOUT);
  }

  /** The id of the record that has `code`, if there is one. */
  async find(layout: Layout, code: string): Promise<string[]> {
    const entry = (entryPrefix(this.name, "byCode") + packed(code)) as Key;
    const row = await getByIndex(this.#user.txn, layout.indexes.get("byCode")!, entry, TIMEOUT);
    return row === undefined ? [] : [idOf(this.name, row.key)];
  }

  putPlain(id: string, parcel: Parcel): Promise<void> {
    return this.#user.txn.put(keyToBytes(recordKey(this.name, id)), encoded(1, parcel), TIMEOUT);
  }

  build(layout: Layout, index: IndexName): Promise<unknown> {
    return buildIndex(this.#user.txn, layout.indexes.get(index)!, TIMEOUT);
  }

  /** The numbers of missing entries, stale entries and duplicates. */
  async check(layout: Layout, index: IndexName): Promise<number[]> {
    const found = await checkIndex(this.#user.txn, layout.indexes.get(index)!, TIMEOUT);
    return [found.missing, found.stale, found.duplicates];
  }

  async ids(layout: Layout, index: IndexName): Promise<string[]> {
    const range = rangeOf(entryPrefix(this.name, index), undefined);
    const ids: string[] = [];
    for await (const rows of scanIndex(this.#user.txn, layout.indexes.get(index)!, range, TIMEOUT))
      ids.push(...Array.from(rows, ({ key }) => idOf(this.name, key)));
    return ids;
  }

  expectEqual(what: string, actual: readonly unknown[], wanted: readonly unknown[]): void {
    const problem = `gets [${actual.join()}] from ${what} in "${this.name}", not [${wanted.join()}]`;
    expect(this.#user.context, REPAIRS, actual.join() === wanted.join(), problem);
  }

  expectSuccess(what: string, call: Promise<unknown>): Promise<void> {
    return this.expectFailure(what, call, undefined);
  }

  /** Any other failure may be that of a fault, and ends the operation. */
  async expectFailure(
    what: string,
    call: Promise<unknown>,
    reason: "refused" | "exists" | "misuse" | undefined,
  ): Promise<void> {
    const failure = await failureOf(call);
    const isJudged =
      failure === undefined ||
      failure.reason === "exists" ||
      failure.reason === "misuse" ||
      (failure.reason === "refused" && failure.message.includes("index"));
    if (!isJudged) throw failure;
    this.expectEqual(what, [failure?.reason ?? "success"], [reason ?? "success"]);
  }
}
