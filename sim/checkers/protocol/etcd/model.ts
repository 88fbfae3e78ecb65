/** The model of etcd's keys and leases: a list of changes, from which every read is computed. */
import { EMPTY_KEY, inRange, Key, keyAfter, keyFromBytes } from "../../../../engine/base/bytes.ts";
import type { PlacementCall } from "../../../../engine/placement/types.ts";
import {
  type Compare,
  type DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  type ResponseHeader,
  type TxnRequest,
} from "../../../../engine/protocol/gen/etcdserverpb.ts";
import {
  FAILED_PRECONDITION,
  INVALID_ARGUMENT,
  NOT_FOUND,
  OUT_OF_RANGE,
} from "../../../../engine/protocol/status.ts";
import type { Expected } from "../match.ts";
import type { Attempt, Model } from "../search.ts";

export type EtcdPair = {
  readonly key: Key;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  /** 0 in a deletion. */
  readonly version: number;
  readonly lease: bigint;
};

export interface EtcdState {
  readonly revision: number;
  readonly compacted: number;
  readonly changes: readonly EtcdPair[];
  /** Sorted. None expires during a history. */
  readonly leases: readonly bigint[];
}

type KeySpan = Pick<RangeRequest, "key" | "rangeEnd">;

export const LEASE_SECONDS = 1000;
const ABSENT = { value: "", createRevision: 0, modRevision: 0, version: 0, lease: 0n };
/** The indexes are the numbers of the protocol's enums. */
const SORT_FIELDS = ["key", "version", "createRevision", "modRevision", "value"] as const;
export const COMPARED_FIELDS = [
  "version",
  "createRevision",
  "modRevision",
  "value",
  "lease",
] as const;

export const etcdModel = (revision: number): Model<EtcdState, Attempt<PlacementCall>> => ({
  initial: { revision, compacted: revision, changes: [], leases: [] },
  isRead: ({ call }) => /^(Range|Get|Lease(Leases|TimeToLive|KeepAlive))$/.test(call.method),
  transitions(state, { call }) {
    const execution = new Execution(state);
    const expected = execution.run(call);
    const { error } = execution;
    return [
      error === undefined ? { state: execution.state, expected } : { state, expected: error },
    ];
  },
});

export function pairsAt(
  { changes }: EtcdState,
  { key, rangeEnd }: KeySpan,
  revision: number = Infinity,
): EtcdPair[] {
  const last = new Map(
    changes.filter((pair) => pair.modRevision <= revision).map((pair) => [pair.key, pair]),
  );
  return [...last.values()]
    .filter((pair) => pair.version > 0 && inRange(pair.key, key, rangeEnd || keyAfter(key)))
    .sort((a, b) => signOf(a.key, b.key));
}

const signOf = <T>(a: T, b: T): number => Number(a > b) - Number(a < b);

class Execution {
  state: EtcdState;
  /** The first one. It undoes the whole request. */
  error: Expected | undefined;
  readonly #before: EtcdState;

  constructor(state: EtcdState) {
    this.state = this.#before = state;
  }

  run({ method, request }: PlacementCall): Expected {
    const { leases, compacted, revision } = this.state;
    switch (method) {
      case "Range":
      case "Get":
        return this.#range(RangeRequest.make(request));
      case "EtcdPut":
      case "Put":
        return this.#put(PutRequest.make(request));
      case "DeleteRange":
      case "Delete":
        return this.#delete(request);
      case "Txn":
        return this.#txn(request);
      case "Compact":
        this.#require(request.revision > compacted, OUT_OF_RANGE, /has been compacted/);
        this.#require(request.revision <= revision, OUT_OF_RANGE, /future revision/);
        this.state = { ...this.state, compacted: request.revision };
        return this.#reply({});
      case "LeaseGrant":
        this.#require(!leases.includes(request.id), FAILED_PRECONDITION, /lease already exists/);
        this.state = { ...this.state, leases: [...leases, request.id].sort(signOf) };
        return this.#reply({ id: request.id, ttl: request.ttl });
      case "LeaseRevoke":
        this.#require(leases.includes(request.id), NOT_FOUND, /lease not found/);
        for (const key of this.#keysOf(request.id)) this.#change({ ...ABSENT, key });
        this.state = { ...this.state, leases: leases.filter((id) => id !== request.id) };
        return this.#reply({});
      case "LeaseKeepAlive":
        return this.#reply({
          id: request.id,
          ttl: leases.includes(request.id) ? LEASE_SECONDS : 0,
        });
      case "LeaseTimeToLive": {
        const { id, keys } = request;
        if (!leases.includes(id)) return this.#reply({ id, ttl: -1 });
        const ttl = (left: number): boolean => left > LEASE_SECONDS / 2 && left <= LEASE_SECONDS;
        return this.#reply({
          id,
          ttl,
          grantedTTL: LEASE_SECONDS,
          keys: keys ? this.#keysOf(id) : [],
        });
      }
      default:
        return this.#reply({ leases: leases.map((id) => ({ id })) });
    }
  }

  #require(holds: boolean, code: number, message: RegExp): void {
    if (!holds) this.error ??= { code, message };
  }

  #reply(fields: Expected): Expected {
    const { revision } = this.state;
    return {
      header: (header?: ResponseHeader): boolean => header?.revision === revision,
      ...fields,
    };
  }

  #keysOf(lease: bigint): Key[] {
    const all = pairsAt(this.state, { key: EMPTY_KEY, rangeEnd: Key("\xff") });
    return all.filter((pair) => pair.lease === lease).map(({ key }) => key);
  }

  #change(pair: Omit<EtcdPair, "modRevision">): void {
    const revision = this.#before.revision + 1;
    this.state = {
      ...this.state,
      revision,
      changes: [...this.state.changes, { ...pair, modRevision: revision }],
    };
  }

  #range(request: RangeRequest): Expected {
    const revision = request.revision || this.state.revision;
    this.#require(revision >= this.state.compacted, OUT_OF_RANGE, /has been compacted/);
    this.#require(revision <= this.state.revision, OUT_OF_RANGE, /future revision/);
    const all = pairsAt(this.state, request, revision);
    if (request.countOnly) return this.#reply({ count: all.length });
    const field = SORT_FIELDS[request.sortTarget]!;
    const direction = request.sortOrder === RangeRequest_SortOrder.DESCEND ? -1 : 1;
    const kvs = all
      .filter(
        ({ modRevision: at }) =>
          at >= request.minModRevision && at <= (request.maxModRevision || at),
      )
      .filter(
        ({ createRevision: at }) =>
          at >= request.minCreateRevision && at <= (request.maxCreateRevision || at),
      )
      .sort((a, b) => direction * signOf(a[field], b[field]))
      .map((pair) => (request.keysOnly ? { ...pair, value: "" } : pair));
    const limit = request.limit || kvs.length;
    return this.#reply({ count: all.length, kvs: kvs.slice(0, limit), more: kvs.length > limit });
  }

  #put({ key, value, lease, ignoreValue, ignoreLease, prevKv }: PutRequest): Expected {
    const [previous] = pairsAt(this.state, { key, rangeEnd: EMPTY_KEY });
    this.#require(
      previous !== undefined || !(ignoreValue || ignoreLease),
      INVALID_ARGUMENT,
      /key not found/,
    );
    this.#require(lease === 0n || this.state.leases.includes(lease), NOT_FOUND, /lease not found/);
    const old = previous ?? ABSENT;
    this.#change({
      key,
      value: ignoreValue ? old.value : keyFromBytes(value),
      createRevision: old.createRevision || this.#before.revision + 1,
      version: old.version + 1,
      lease: ignoreLease ? old.lease : lease,
    });
    return this.#reply({ prevKv: prevKv ? previous : undefined });
  }

  #delete(request: DeleteRangeRequest): Expected {
    const pairs = pairsAt(this.state, request);
    for (const { key } of pairs) this.#change({ ...ABSENT, key });
    return this.#reply({ deleted: pairs.length, prevKvs: request.prevKv ? pairs : [] });
  }

  #txn({ compare, success, failure }: TxnRequest): Expected {
    const succeeded = compare.every((one) => this.#holds(one));
    const responses = (succeeded ? success : failure).map((operation) => {
      const { case: kind, value: request } = operation.request!;
      const method = {
        requestRange: "Range",
        requestPut: "Put",
        requestDeleteRange: "Delete",
        requestTxn: "Txn",
      }[kind];
      const value = this.run({ method, request } as PlacementCall);
      return { response: { case: kind.replace("request", "response"), value } };
    });
    return this.#reply({ succeeded, responses });
  }

  #holds(compare: Compare): boolean {
    const { case: field, value } = compare.targetUnion!;
    const pairs = pairsAt(this.#before, compare);
    if (pairs.length === 0 && field === "value") return false;
    return (pairs.length > 0 ? pairs : [ABSENT]).every((pair) => {
      const sign = signOf(pair[field], value instanceof Uint8Array ? keyFromBytes(value) : value);
      return [sign === 0, sign > 0, sign < 0, sign !== 0][compare.result];
    });
  }
}
