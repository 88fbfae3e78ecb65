/**
 * The transactions of one region, and other clients that meet their locks. Requests come in any
 * order and are repeated late. Only the decision to commit follows the protocol strictly.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { type MvccCall, oldestOf } from "../../../engine/mvcc/calls.ts";
import { type Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { below, pickWeighted } from "../../base/random.ts";
import { withoutGarbage } from "../../checkers/protocol/txn/maintenance.ts";
import {
  commitTsOf,
  greatest,
  type LockRecord,
  Table,
} from "../../checkers/protocol/txn/records.ts";
import { type Fields, storeCall, type StoreMethod } from "../../workloads/protocol/store-round.ts";
import type { Model, Region } from "./model.ts";
import { mutationOf, someKeys } from "./requests.ts";

interface Txn {
  readonly startVersion: bigint;
  readonly keys: readonly Key[];
  readonly mutations: readonly Mutation[];
  readonly style: "two-phase" | "async" | "one-phase" | "pipelined";
  readonly isPessimistic: boolean;
  forUpdateTs: bigint;
  /** 0 after the decision to roll back. */
  commitTs?: bigint | undefined;
}

type Stamped = Partial<Record<"startVersion" | "startTs" | "lockTs", bigint>>;

const { Put, Del, Lock, Insert, CheckNotExists, SharedLock } = Op;
/** Long runs of `Lock` records make reads follow their pointers to the last change. */
const MIXES = [
  [Put, Put, Del],
  [Put, Put, Del, Insert, CheckNotExists, Lock, SharedLock],
  [Lock, SharedLock],
];
const MAX_OPEN = 4;
const MAX_REPEATABLE = 40;

export class Transactions {
  readonly #model: Model;
  readonly #region: Region;
  readonly #write: (call: TikvCall) => void;
  #all: Txn[] = [];
  #sent: TikvCall[] = [];

  constructor(model: Model, region: Region, send: (region: Region, call: TikvCall) => void) {
    this.#model = model;
    this.#region = region;
    this.#write = (call) => send(region, call);
  }

  /** Runs a whole transaction, as far as no other one is in its way. */
  run(): void {
    const txn = this.#begin();
    if (txn.isPessimistic) this.#lock(txn, txn.keys);
    this.#prewrite(txn, txn.keys);
    this.#end(txn, txn.keys);
  }

  /** One request about a recent transaction. */
  step(): void {
    const model = this.#model;
    const open = this.#all.filter((one) => this.#locks(one).length > 0);
    const recent = [...open, ...this.#all.slice(-3)];
    const txn =
      recent.length === 0 || (open.length < MAX_OPEN && model.oneIn(4))
        ? this.#begin()
        : model.oneOf(...recent);
    const key = model.oneOf(...txn.keys);
    const some = txn.keys.filter((one) => one === key || model.oneIn(2));
    const isOpen = this.#outcome(txn) === undefined;
    pickWeighted<() => void>(model.random, [
      [isOpen && txn.isPessimistic ? 6 : 0, () => this.#lock(txn, some)],
      [isOpen ? 8 : 0, () => this.#prewrite(txn, some)],
      [3, () => this.#end(txn, some)],
      [3, () => this.#interfere(txn, some)],
      [this.#sent.length > 0 ? 4 : 0, () => this.#repeat(model.oneOf(...this.#sent))],
    ])();
  }

  /** Resolves the locks up to `safePoint`, as the GC worker does, and drops the model's garbage. */
  advanceSafePoint(safePoint: bigint): void {
    const region = this.#region;
    for (const commits of [true, false]) {
      const locked = this.#all.filter(
        (txn) => txn.startVersion <= safePoint && this.#locks(txn).length > 0,
      );
      const txnInfos = locked.map((txn) => {
        txn.commitTs = this.#outcome(txn) ?? 0n;
        return { txn: txn.startVersion, status: commits ? txn.commitTs : 0n, isTxnFile: false };
      });
      if (txnInfos.length > 0) this.#write(storeCall("KvResolveLock", { txnInfos }));
    }
    if (this.#all.some((txn) => txn.startVersion <= safePoint && this.#locks(txn).length > 0))
      return;
    this.#all = this.#all.filter(({ startVersion }) => startVersion > safePoint);
    region.safePoint = safePoint;
    region.rows = new Map(
      [...region.rows].map(([key, row]) => [key, withoutGarbage(row, safePoint)]),
    );
  }

  #begin(): Txn {
    const model = this.#model;
    const style = model.oneOf<Txn["style"]>(
      "two-phase",
      "two-phase",
      "async",
      "async",
      "one-phase",
      "pipelined",
    );
    const isPessimistic = style !== "pipelined" && model.oneIn(3);
    const [keys, mix] = [someKeys(model, this.#region), model.oneOf(...MIXES)];
    const mutations = keys.map((key, i) => {
      const op = model.oneOf(...mix);
      const isRefused =
        op === SharedLock
          ? i === 0 || style !== "two-phase"
          : op === CheckNotExists && (i === 0 || isPessimistic);
      return {
        ...mutationOf(model, key, isRefused ? Lock : op),
        assertion: model.oneIn(6) ? below(model.random, 3) : 0,
      };
    });
    const txn = {
      startVersion: model.timestamp(),
      keys,
      mutations,
      style,
      isPessimistic,
      forUpdateTs: 0n,
    };
    this.#all.push(txn);
    return txn;
  }

  #lock(txn: Txn, keys: readonly Key[]): void {
    const model = this.#model;
    const { startVersion } = txn;
    txn.forUpdateTs = model.oneIn(3) ? greatest(txn.forUpdateTs, startVersion) : model.timestamp();
    const isShared = txn.mutations.some(({ key, op }) => key === keys[0] && op === SharedLock);
    const op = isShared ? Op.SharedPessimisticLock : Op.PessimisticLock;
    const mutations = txn.mutations.filter(
      (one) => keys.includes(one.key) && (one.op === SharedLock) === isShared,
    );
    const returnValues = model.oneIn(2);
    this.#send("KvPessimisticLock", {
      startVersion,
      forUpdateTs: txn.forUpdateTs,
      primaryLock: txn.keys[0]!,
      waitTimeout: -1n,
      returnValues,
      checkExistence: model.oneIn(3),
      lockOnlyIfExists: returnValues && model.oneIn(6),
      mutations: mutations.map(({ key, assertion }) => ({
        ...mutationOf(model, key, op),
        assertion,
      })),
      lockTtl: model.oneOf(0, 60_000),
      wakeUpMode: mutations.length === 1 && !isShared && model.oneIn(2) ? 1 : 0,
    });
  }

  #prewrite(txn: Txn, keys: readonly Key[]): void {
    const model = this.#model;
    const { startVersion, style, isPessimistic } = txn;
    const [primary, ...secondaries] = txn.keys as [Key, ...Key[]];
    const mutations = txn.mutations.filter(
      ({ key }) => style === "one-phase" || keys.includes(key),
    );
    const common = {
      mutations,
      lockTtl: model.oneOf(0, 60_000),
      assertionLevel: model.oneOf(0, 1, 2),
    } as const;
    if (style === "pipelined") {
      const generation = 1 + Number(model.now - startVersion > 4n) + below(model.random, 2);
      const anew = mutations.map(({ key }) => mutationOf(model, key, model.oneOf(Put, Put, Del)));
      return this.#send("KvFlush", {
        ...common,
        mutations: anew,
        startTs: startVersion,
        primaryKey: primary,
        generation,
      });
    }
    const forUpdateTs = isPessimistic ? greatest(txn.forUpdateTs, startVersion) : 0n;
    const held = mutations.map(({ key }) => new Table(this.#region.rows).lockOf(key, startVersion));
    this.#send("KvPrewrite", {
      ...common,
      startVersion,
      forUpdateTs,
      primaryLock: primary,
      secondaries,
      useAsyncCommit: style === "async",
      tryOnePc: style === "one-phase",
      minCommitTs: model.oneOf(0n, startVersion + 1n),
      maxCommitTs: model.oneIn(10) ? model.now : 0n,
      pessimisticActions: held.map((lock) => (lock ? 1 : model.oneOf(0, 1, 2))),
      forUpdateTsConstraints: held.map((lock, index) => ({
        index,
        expectedForUpdateTs: lock?.forUpdateTs ?? forUpdateTs,
      })),
    });
  }

  /** Commits if every key is prewritten, and otherwise rolls back. */
  #end(txn: Txn, keys: readonly Key[]): void {
    const model = this.#model;
    const { startVersion } = txn;
    if (this.#outcome(txn) === undefined && this.#isPrewritten(txn) && !model.oneIn(8)) {
      const commitVersion = model.timestamp();
      this.#write(
        storeCall("KvCommit", { startVersion, commitVersion, keys: txn.keys.slice(0, 1) }),
      );
    }
    const commitVersion = (txn.commitTs = this.#outcome(txn) ?? 0n);
    const written = keys.filter(
      (key) => txn.mutations[txn.keys.indexOf(key)]!.op !== CheckNotExists,
    );
    const named = { startVersion, commitVersion, keys: written };
    if (model.oneIn(3) || written.length === 0)
      this.#send("KvResolveLock", { ...named, keys: model.oneOf(written, []) });
    else this.#send(commitVersion > 0n ? "KvCommit" : "KvBatchRollback", named);
  }

  #interfere(txn: Txn, keys: readonly Key[]): void {
    const model = this.#model;
    const { startVersion, forUpdateTs } = txn;
    const [key, currentTs] = [txn.keys[0]!, model.timestamp()];
    const status = {
      primaryKey: key,
      lockTs: startVersion,
      currentTs,
      callerStartTs: model.oneOf(0n, currentTs),
      rollbackIfNotExist: model.oneIn(2),
      resolvingPessimisticLock: model.oneIn(3),
      verifyIsPrimary: true,
    };
    const heartbeat = {
      startVersion,
      primaryLock: key,
      adviseLockTtl: 100_000,
      minCommitTs: currentTs,
    };
    model.oneOf<() => void>(
      () => this.#send("KvCheckTxnStatus", { ...status, forceSyncCommit: model.oneIn(6) }),
      () => this.#send("KvCheckSecondaryLocks", { startVersion, keys }),
      () => this.#send("KvCleanup", { startVersion, key, currentTs }),
      () => this.#send("KvTxnHeartBeat", heartbeat),
      () =>
        this.#send("KVPessimisticRollback", {
          startVersion,
          forUpdateTs,
          keys: model.oneOf(keys, []),
        }),
    )();
  }

  /** Below the safe point no lock may be taken, and other results depend on garbage. */
  #repeat(call: TikvCall): void {
    const { startVersion = 0n, startTs = 0n, lockTs = 0n } = call.request as Stamped;
    const { safePoint } = this.#region;
    if (startVersion + startTs + lockTs > safePoint) return this.#write(call);
    const isRefused =
      !("mutations" in call.request) || (oldestOf(call as MvccCall) ?? Infinity) <= safePoint;
    this.#model.check(
      "safe points",
      isRefused,
      () => `${call.method} is admitted below the safe point`,
    );
  }

  #send<M extends StoreMethod>(method: M, fields: Fields<M>): void {
    const call = storeCall(method, fields, {});
    this.#sent = [...this.#sent.slice(-MAX_REPEATABLE), call];
    this.#write(call);
  }

  #locks({ keys, startVersion }: Txn): LockRecord[] {
    const table = new Table(this.#region.rows);
    return keys.flatMap((key) => table.lockOf(key, startVersion) ?? []);
  }

  #isPrewritten(txn: Txn): boolean {
    const count = txn.mutations.filter(({ op }) => op !== CheckNotExists).length;
    return this.#locks(txn).filter(({ op }) => op !== Op.PessimisticLock).length >= count;
  }

  #outcome(txn: Txn): bigint | undefined {
    const locks = this.#locks(txn);
    const isAsync = this.#isPrewritten(txn) && locks.every(({ secondaries }) => secondaries);
    txn.commitTs ??= commitTsOf(this.#region.rows.get(txn.keys[0]!)!, txn.startVersion);
    return (txn.commitTs ??= isAsync
      ? greatest(...locks.map((lock) => lock.minCommitTs))
      : undefined);
  }
}
