/** Concurrent requests to etcd's KV and Lease services and to `MetaStorage`, with every option. */
import { EMPTY_BYTES, EMPTY_KEY, Key, keyAfter, prefixEnd } from "../../../../engine/base/bytes.ts";
import { DeleteRangeRequest } from "../../../../engine/protocol/gen/etcdserverpb.ts";
import type {
  Compare,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../../../engine/protocol/gen/etcdserverpb.ts";
import { EventType, GlobalConfigItem } from "../../../../engine/protocol/gen/pdpb.ts";
import {
  COMPARED_FIELDS,
  etcdModel,
  LEASE_SECONDS,
} from "../../../checkers/protocol/etcd/model.ts";
import { ANY } from "../../../checkers/protocol/match.ts";
import { linearize } from "../../../checkers/protocol/search.ts";
import { below, between, pickWeighted, sample } from "../../../base/random.ts";
import type { PdRound } from "../pd-round.ts";
import { bytesOf } from "../round.ts";
import { replayWatches } from "./watches.ts";

const LEASES: readonly bigint[] = [1n, 2n];

export async function etcdRound(round: PdRound): Promise<void> {
  await round.quiesce();
  const prefix = Key(`/e${round.id}/`);
  for (const id of LEASES) await round.ask("LeaseRevoke", { id });
  await round.quiesce();
  const whole = { key: prefix, rangeEnd: prefixEnd(prefix) };
  const { revision } = (await round.ask("Range", whole)).header!;
  await round.ask("Compact", { revision });
  const requests = new Requests(round, prefix, revision);
  await round.runCallers(() => requests.send());
  await round.ask("Range", whole);
  const state = round.conclude(linearize(etcdModel(revision), round.attempts), round.attempts);
  if (state !== undefined) await replayWatches(round, state, prefix, requests.lastCompaction);
}

class Requests {
  lastCompaction: number;
  readonly #round: PdRound;
  readonly #keys: readonly Key[];
  #revision: number;

  constructor(round: PdRound, prefix: Key, revision: number) {
    this.#round = round;
    this.#keys = ["a", "b", "c", "d"].map((suffix) => Key(prefix + suffix));
    this.#revision = this.lastCompaction = revision;
  }

  async send(): Promise<void> {
    const round = this.#round;
    const lease = { id: round.oneOf(LEASES), ttl: LEASE_SECONDS, keys: !round.oneIn(3) };
    const { header } = await pickWeighted<
      () => Promise<{ header: { revision: number } | undefined }>
    >(round.random, [
      [12, () => round.ask(round.oneOf(["Range", "Range", "Get"]), this.#range())],
      [10, () => round.ask(round.oneOf(["EtcdPut", "Put"]), this.#put(round.oneOf(this.#keys)))],
      [
        3,
        () =>
          round.ask(round.oneOf(["DeleteRange", "Delete"]), {
            ...this.#span(),
            prevKv: round.oneIn(2),
          }),
      ],
      [10, () => round.ask("Txn", this.#txn(this.#keys))],
      [3, () => round.ask("LeaseGrant", lease)],
      [
        6,
        () =>
          round.ask(
            round.oneOf(["LeaseRevoke", "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases"]),
            lease,
          ),
      ],
      [
        1,
        () => {
          const revision = this.#nearRevision();
          this.lastCompaction = Math.max(this.lastCompaction, revision);
          return round.ask("Compact", { revision, physical: true });
        },
      ],
    ])();
    this.#revision = header?.revision ?? this.#revision;
  }

  #nearRevision(): number {
    return Math.max(1, this.#revision + between(this.#round.random, -4, 1));
  }

  #span(): { key: Key; rangeEnd: Key } {
    const [key, end] = sample(this.#round.random, this.#keys, 2) as [Key, Key];
    return { key, rangeEnd: this.#round.oneOf([EMPTY_KEY, end, keyAfter(this.#keys.at(-1)!)]) };
  }

  #value(): Uint8Array {
    return bytesOf(this.#round.oneOf(["", "x", "y", "z"]));
  }

  #range(): RangeRequest {
    const round = this.#round;
    const sometimes = (oneIn: number): number => (round.oneIn(oneIn) ? this.#nearRevision() : 0);
    return {
      ...this.#span(),
      limit: below(round.random, 3),
      revision: sometimes(3),
      sortOrder: round.oneOf([0, 1, 2]),
      sortTarget: round.oneOf([0, 1, 2, 3, 4]),
      serializable: round.oneIn(4),
      keysOnly: round.oneIn(5),
      countOnly: round.oneIn(8),
      minModRevision: sometimes(8),
      maxModRevision: sometimes(8),
      minCreateRevision: sometimes(8),
      maxCreateRevision: sometimes(8),
    };
  }

  #put(key: Key): PutRequest {
    const round = this.#round;
    const [ignoreValue, ignoreLease] = [round.oneIn(8), round.oneIn(8)];
    const lease = !ignoreLease && round.oneIn(3) ? round.oneOf(LEASES) : 0n;
    return {
      key,
      value: ignoreValue ? EMPTY_BYTES : this.#value(),
      lease,
      ignoreValue,
      ignoreLease,
      prevKv: round.oneIn(2),
    };
  }

  /** No branch writes a key twice, which etcd forbids. */
  #txn(writable: readonly Key[]): TxnRequest {
    const round = this.#round;
    const operation = (key: Key): RequestOp => ({
      request: round.oneOf<() => RequestOp["request"]>([
        () => ({ case: "requestPut", value: this.#put(key) }),
        () => ({ case: "requestPut", value: this.#put(key) }),
        () => ({ case: "requestRange", value: { ...this.#range(), revision: 0 } }),
        () => ({
          case: "requestDeleteRange",
          value: DeleteRangeRequest.make({ key, prevKv: true }),
        }),
        () => ({ case: "requestTxn", value: this.#txn([key]) }),
      ])(),
    });
    const compare = Array.from({ length: below(round.random, 3) }, (): Compare => {
      const target = round.oneOf([0, 1, 2, 3, 4]);
      const revision = round.oneIn(3) ? 0 : this.#nearRevision();
      const value = [
        below(round.random, 3),
        revision,
        revision,
        this.#value(),
        round.oneOf([0n, 1n]),
      ][target];
      const targetUnion = { case: COMPARED_FIELDS[target], value } as Compare["targetUnion"];
      return { ...this.#span(), target, targetUnion, result: round.oneOf([0, 1, 2, 3]) };
    });
    return {
      compare,
      success: round.someOf(writable).map(operation),
      failure: round.someOf(writable, 1).map(operation),
    };
  }
}

/** PD's global config calls, which TiDB uses, are another view of the same keys. */
export async function globalConfigRound(round: PdRound): Promise<void> {
  const configPath = `/config${round.id}/`;
  const stored = new Map<string, string>();
  const names = ["a", "b", "c"];
  for (let i = 0; i < 4; i++) {
    const changes = round.someOf(names).map((name) => {
      const value = `${name}${i}`;
      const change = round.oneOf([
        { value },
        { payload: bytesOf(value) },
        { kind: EventType.DELETE },
      ]);
      if ("kind" in change) stored.delete(name);
      else stored.set(name, value);
      return GlobalConfigItem.make({ name, ...change });
    });
    await round.expectAnswer("StoreGlobalConfig", { configPath, changes }, {});
    const items = names.map((name) => ({
      name,
      payload: stored.get(name),
      error: stored.has(name) ? undefined : Boolean,
    }));
    await round.expectAnswer("LoadGlobalConfig", { configPath, names }, { items, revision: ANY });
    const listed = items
      .filter(({ error }) => !error)
      .map(({ name, payload }) => ({ name: configPath + name, payload }));
    await round.expectAnswer("LoadGlobalConfig", { configPath }, { items: listed, revision: ANY });
  }
}
