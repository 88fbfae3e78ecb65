/**
 * What an edge case works with. Random traffic seldom reaches the branches for unusual definitions,
 * sizes and orders, and judges no costs. So each edge case has a collection and a connection of its
 * own, steers a rival by its requests, and knows every answer. No fault excuses a failure here.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../../../engine/base/bytes.ts";
import type { Layout } from "../../../../client/core/collections/layout.ts";
import { putRecord } from "../../../../client/core/collections/records.ts";
import type { BodyTracker, Observer, Ports, RunningBody } from "../../../../client/core/ports.ts";
import type { Transaction } from "../../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import type { Error as RegionError } from "../../../../engine/protocol/gen/errorpb.ts";
import type { TikvCall } from "../../../../engine/protocol/services.ts";
import { definitionKey, type Parcel, recordKey } from "../../../checkers/collections/model.ts";
import { checkName } from "../../../checkers/verdict.ts";
import { expect } from "../../calls.ts";
import type { ClientContext } from "../../definition.ts";
import { failureOf, libraryOf } from "../../library.ts";
import { OwnCollection, parcelWith } from "../own-collection.ts";
import { layoutOf, type ReleaseName, RELEASES } from "../releases.ts";

const EDGE_CASES = checkName("collection edge cases");

export type Story = (edge: EdgeCase) => Promise<void>;

/** The definition as docs/design/formats.md describes it. */
export interface StoredJson {
  readonly format: number;
  readonly indexes: readonly { readonly name: string }[];
}

export class EdgeCase extends OwnCollection {
  readonly txn: TxnClient;
  /** Another connection, whose requests are neither counted nor intercepted. */
  readonly rival: TxnClient;
  /** The release with `byCode`, which is unique, and `byDepot`. */
  readonly layout: Layout;
  readonly clock: Ports["clock"];
  readonly #context: ClientContext;
  readonly #link: Link;
  readonly #ports: Ports;

  constructor(context: ClientContext, ports: Ports, operation: string) {
    const link: Link = { requests: [], before: undefined };
    const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
      const request = { call, wasBusy: false };
      link.requests.push(request);
      if (link.before?.when(call) === true) await link.before.run();
      const answer = await ports.transport.tikv(address, call, options);
      const response = answer.ok ? answer.reply.response : {};
      const { regionError } = response as { readonly regionError?: RegionError };
      request.wasBusy = regionError?.serverIsBusy !== undefined;
      return answer;
    };
    const { txn } = libraryOf(context.world, { ...ports, transport: { ...ports.transport, tikv } });
    super({ txn, context, operation });
    this.txn = txn;
    this.rival = libraryOf(context.world, ports).txn;
    this.layout = this.release("two indexes");
    this.clock = ports.clock;
    this.#context = context;
    this.#link = link;
    this.#ports = ports;
  }

  /**
   * A client that knows when a transaction's function is running, as Node.js tells a real one. That
   * is only right while the story makes no call beside that function.
   */
  clientThatFollowsBodies(): TxnClient {
    const running: RunningBody[] = [];
    const bodies: BodyTracker = {
      run: (body, work) => (running.push(body), work().finally(() => running.pop())),
      enclosing: () => running,
    };
    const observer: Observer = { trace: (_, __, run) => run(), useSignal: () => undefined, bodies };
    return libraryOf(this.#context.world, { ...this.#ports, observer }).txn;
  }

  release(name: ReleaseName): Layout {
    return layoutOf(this.name, RELEASES[name]);
  }

  key(id: string): Key {
    return recordKey(this.name, id);
  }

  /** Puts a record whose code is its id, unless `fields` has another. */
  write(
    to: Transaction | TxnClient,
    id: string,
    fields: Partial<Parcel> = {},
    layout: Layout = this.layout,
  ): Promise<void> {
    return putRecord(to, layout, this.key(id), { ...parcelWith(id), ...fields });
  }

  async writeAll(ids: Iterable<string>): Promise<void> {
    for (const id of ids) await this.write(this.txn, id);
  }

  /** Changes the stored definition as a plain key. `this.txn` forgets its lease if it does that. */
  async editDefinition(
    by: TxnClient,
    edit: (old: StoredJson) => StoredJson | undefined,
  ): Promise<void> {
    const key = keyToBytes(definitionKey(this.name));
    const next = edit(JSON.parse(keyFromBytes((await by.get(key))!)) as StoredJson);
    await (next === undefined ? by.delete(key) : by.put(key, JSON.stringify(next)));
  }

  editIndex(by: TxnClient, name: string, fields: object): Promise<void> {
    return this.editDefinition(by, ({ format, indexes }) => ({
      format,
      indexes: indexes.map((index) => (index.name === name ? { ...index, ...fields } : index)),
    }));
  }

  /** Until the next call, `run` comes before each request of `this.txn` that `when` selects. */
  intercept(when: (call: TikvCall) => boolean, run: () => Promise<unknown>): void {
    this.#link.before = { when, run };
  }

  /**
   * The requests that `this.txn` sends during `work`. One that a busy store refuses, as in a write
   * stall, must be sent again, so only its repeat counts.
   */
  async requestsOf(work: () => Promise<unknown>): Promise<readonly TikvCall[]> {
    const first = this.#link.requests.length;
    await work();
    const sent = this.#link.requests.slice(first);
    return sent.filter(({ wasBusy }) => !wasBusy).map(({ call }) => call);
  }

  expect(holds: boolean, problem: string): void {
    expect(this.#context, EDGE_CASES, holds, `${problem} in "${this.name}"`);
  }

  expectAtMost(what: string, count: number, most: number): void {
    this.expect(count <= most, `needs ${count} ${what}, not at most ${most},`);
  }

  /** `outcome` is matched against "ok", or the reason and the message of the error. */
  async expectOutcome(what: string, call: Promise<unknown>, outcome: RegExp): Promise<void> {
    const failure = await failureOf(call);
    const text = failure === undefined ? "ok" : `${failure.reason}: ${failure.message}`;
    this.expect(outcome.test(text), `gets "${text}" from ${what}, not ${String(outcome)},`);
  }
}

interface Link {
  readonly requests: { readonly call: TikvCall; wasBusy: boolean }[];
  before:
    | { readonly when: (call: TikvCall) => boolean; readonly run: () => Promise<unknown> }
    | undefined;
}

/** How many of `calls` read `key` by itself or in a batch. */
export const readsOf = (calls: readonly TikvCall[], key: Key): number =>
  calls.filter(
    ({ method, request }) =>
      (method === "KvGet" && request.key === key) ||
      (method === "KvBatchGet" && request.keys.includes(key)),
  ).length;

export const countOf = (calls: readonly TikvCall[], method: TikvCall["method"]): number =>
  calls.filter((call) => call.method === method).length;
