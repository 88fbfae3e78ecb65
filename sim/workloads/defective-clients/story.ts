/**
 * The transaction of a story. Its keys are new, and `first` and `last` lie in different regions.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Traits } from "../../../engine/protocol/clients.ts";
import {
  type CheckTxnStatusRequest,
  type CheckTxnStatusResponse,
  Mutation,
  Op,
  type PrewriteRequest,
  PrewriteRequest_PessimisticAction,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Random } from "../../base/random.ts";
import { expect, send } from "../calls.ts";
import { TIMEOUT } from "../library.ts";
import { CHECK, RUST, type Stage } from "./clients.ts";

export const HALF = 500_000;
const VALUE = keyToBytes("v" as Key);

/** One transaction, whose locks have expired as soon as they are granted. */
export class Story {
  readonly stage: Stage;
  readonly first: Key;
  readonly last: Key;
  /** Beside `last`. */
  readonly other: Key;
  readonly startVersion: bigint;

  constructor(stage: Stage, name: string, startVersion: bigint) {
    this.stage = stage;
    this.first = `a/${name}` as Key;
    this.last = `c/${name}` as Key;
    this.other = `c/${name}/other` as Key;
    this.startVersion = startVersion;
  }

  /** The same story, with a start timestamp that is `ms` older. */
  begunEarlier(ms: number): Story {
    const name = this.first.slice("a/".length);
    return new Story(this.stage, name, this.startVersion - composeTimestamp(ms, 0));
  }

  now(): Promise<bigint> {
    return this.stage.txn.timestamp(TIMEOUT);
  }

  /** Returns whether the lock was granted. */
  async lock(key: Key, primaryLock: Key, traits: Traits = RUST): Promise<boolean> {
    const { errors } = await send(this.stage.clusterOf(traits), key, "KvPessimisticLock", {
      mutations: [Mutation.make({ op: Op.PessimisticLock, key })],
      primaryLock,
      startVersion: this.startVersion,
      forUpdateTs: await this.now(),
      lockTtl: 1,
    });
    return errors.length === 0;
  }

  /** Returns the lock's `min_commit_ts`. Throws if it is refused. */
  async prewrite(key: Key, fields: Partial<PrewriteRequest> = {}): Promise<bigint> {
    const { errors, minCommitTs } = await send(this.stage.cluster, key, "KvPrewrite", {
      mutations: [Mutation.make({ op: Op.Put, key, value: VALUE })],
      primaryLock: this.first,
      startVersion: this.startVersion,
      lockTtl: 1,
      ...fields,
    });
    if (errors.length > 0) throw new ClientError("refused", "the prewrite was refused");
    return minCommitTs;
  }

  /** Of a pessimistic transaction, both keys. */
  async prewriteLocked(): Promise<void> {
    const pessimisticActions = [PrewriteRequest_PessimisticAction.DO_PESSIMISTIC_CHECK];
    const fields = { forUpdateTs: await this.now(), pessimisticActions };
    await this.prewrite(this.first, fields);
    await this.prewrite(this.last, fields);
  }

  async commit(key: Key, at?: bigint): Promise<void> {
    const { error } = await send(this.stage.cluster, key, "KvCommit", {
      keys: [key],
      startVersion: this.startVersion,
      commitVersion: at ?? (await this.now()),
    });
    if (error !== undefined) throw new ClientError("refused", "the commit was refused");
  }

  async status(
    primaryKey: Key,
    fields: Partial<CheckTxnStatusRequest>,
  ): Promise<CheckTxnStatusResponse> {
    const asked = { primaryKey, lockTs: this.startVersion, verifyIsPrimary: true };
    const currentTs = fields.currentTs ?? (await this.now());
    const cluster = this.stage.clusterOf(RUST);
    return send(cluster, primaryKey, "KvCheckTxnStatus", { ...asked, currentTs, ...fields });
  }

  /** All of the transaction's locks in the region of `key`. */
  async resolve(key: Key, commitVersion: bigint): Promise<void> {
    const { startVersion } = this;
    await send(this.stage.clusterOf(RUST), key, "KvResolveLock", { startVersion, commitVersion });
  }

  async expectStored(keys: readonly Key[], isCommitted: boolean): Promise<void> {
    const found = await this.stage.txn.batchGet(keys.map(keyToBytes), TIMEOUT);
    const holds = found.length === (isCommitted ? keys.length : 0);
    const outcome = isCommitted ? "has committed" : "cannot have committed";
    const problem = `finds ${found.length} of the keys ${keys.join()}, whose transaction ${outcome}`;
    expect(this.stage, CHECK, holds, problem);
  }
}

export type Stories = Readonly<Record<string, (story: Story, random: Random) => Promise<void>>>;
