/** A range that one caller changes, reads, flashes back, imports into and backs up. */
import { Key, keyToBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { takeBackup } from "../../backup/core/backup.ts";
import { openChain } from "../../backup/core/chain.ts";
import { GcBarrier } from "../../backup/core/pd-calls.ts";
import type { Directory } from "../../backup/core/ports.ts";
import { ClientError } from "../../client/core/errors.ts";
import { Mutation } from "../../engine/protocol/gen/kvrpcpb.ts";
import { decide, pickKey } from "../base/decisions/choices.ts";
import { chance, pick, type Random } from "../base/random.ts";
import { selectionOf } from "../specification/arguments.ts";
import type { Step } from "../specification/caller.ts";
import { deleteRange, snapshot, timestamp } from "../specification/client-calls.ts";
import { scan } from "../specification/reads.ts";
import { newClaim } from "../specification/rivals.ts";
import { attemptOf, ended, type Open, transaction, write } from "../specification/transactions.ts";
import { crcDigest, Volume } from "./backup/directory.ts";
import { holdGc, send, splitAt } from "./calls.ts";
import { readBackup, runOf, type User } from "./copies.ts";
import type { Counts } from "./definition.ts";
import { commitRest, flashbackRange, flashBackTo } from "./flashback.ts";
import { untilItSucceeds } from "./leftovers.ts";
import { mixOf, modeOf, PATIENCE } from "./library.ts";
import { markOf } from "./backup/host.ts";

const VERSIONS = 4;

/** A write of unknown outcome may arrive during a flashback, so it ends the use of the range. */
export class OwnRange {
  readonly #user: User;
  readonly #name: string;
  readonly #barrier: string;
  readonly #range: KeyRange;
  readonly #keys: readonly string[];
  readonly #volume = new Volume();
  #backup: Directory | undefined;
  /** Timestamps at which it was read. */
  #versions: bigint[] = [];

  constructor(user: User, name: string, keys: number, barrier: string = name) {
    this.#barrier = barrier;
    [this.#user, this.#name, this.#range] = [user, name, flashbackRange(user.world, name)];
    this.#keys = Array.from({ length: keys }, (_, i) => `${this.#range.start}${i}`);
    user.caller.history.roots.add(this.#range.start);
  }

  /** Writes or deletes a few keys. */
  change(random: Random): Promise<unknown> {
    const chosen = this.#keys.filter((key) => decide(random, key, chance(random, 600_000)));
    const body = chosen.map((key): Step<Open> => {
      const options = { expireInMs: pick(random, [undefined, undefined, 20, 3000]) };
      const size = pick(random, [0, 4, 4, 300]);
      if (size === 0) return (caller, open) => write(caller, open, "delete", { key });
      return (caller, open) => write(caller, open, "put", { key, size, options });
    });
    const { options } = modeOf(random, mixOf(random));
    return transaction(this.#user.caller, "transaction", { ...options, ...PATIENCE }, body);
  }

  clear(): Promise<void> {
    return deleteRange(this.#user.caller, { ...this.#range, ...PATIENCE });
  }

  /** Reads the range, and keeps GC below the last few reads. */
  async recall(): Promise<void> {
    const { world, cluster, context } = this.#user;
    const versions = [...this.#versions, await this.#read("now")].slice(-VERSIONS);
    this.#versions = [];
    if ((context.workload as Counts<"collectors">).collectors)
      await holdGc(world, cluster, this.#barrier, versions[0]! - 1n);
    this.#versions = versions;
  }

  release(random: Random): Promise<unknown> {
    const { cluster, caller } = this.#user;
    const run = runOf(this.#user, this.#volume, random);
    return new GcBarrier(run, cluster, this.#barrier, caller.history.latest).release();
  }

  async rewind(random: Random): Promise<void> {
    const { caller, cluster } = this.#user;
    await this.recall();
    const versions = this.#versions;
    const [ts, low] = [pick(random, versions.slice(0, -1).concat(versions[0]!)), versions.at(-1)!];
    caller.history.hasFlashback = true;
    await flashBackTo({ ...this.#user, ports: cluster.ports, name: this.#name }, ts);
    const high = await untilItSucceeds(cluster.ports, () => timestamp(caller, PATIENCE));
    const [what, has] = [`a flashback to ${ts}`, selectionOf(this.#range)];
    caller.history.add({ type: "flashback", what, has, ts, low, high });
    for (const version of [high, ...versions]) await this.#read(version);
  }

  async import(random: Random): Promise<void> {
    const { caller, cluster } = this.#user;
    const { ports } = cluster;
    await commitRest({ ...this.#user, ports, name: this.#name });
    const [key, value] = [Key(pick(random, this.#keys)), Key(caller.nextId())];
    const attempt = attemptOf(`an import of ${key}`, {}, caller.open(), newClaim(caller));
    attempt.claim.keys.add(key);
    attempt.writes.set(key, { value, expires: false, isOptional: false });
    const commitVersion = (attempt.commitTs = await timestamp(caller, PATIENCE));
    const mutations = [Mutation.make({ key, value: keyToBytes(value) })];
    let failure: ClientError | undefined = new ClientError("undetermined", "an import has failed");
    try {
      const { error } = await send(cluster, key, "KvImport", { mutations, commitVersion });
      if (error !== "") throw failure;
      failure = undefined;
    } finally {
      ended(caller, attempt, failure);
    }
  }

  /** Each is incremental to the one before. */
  async backUp(random: Random): Promise<void> {
    const directory = this.#volume.directory(this.#user.caller.nextId());
    const [range, bases] = [this.#range, this.#backup === undefined ? [] : [this.#backup]];
    const mark = markOf(this.#user.world);
    const request = { directory, bases, range, mark, resume: false, verify: false };
    await takeBackup(runOf(this.#user, this.#volume, random), request);
    this.#backup = directory;
    const chain = await openChain(directory, [], crcDigest);
    await readBackup(this.#user, chain, range, chain[0].timestamp);
  }

  divide(random: Random): Promise<unknown> {
    const keys = this.#keys;
    return splitAt(this.#user.cluster, keys[pickKey(random, keys.length, (i) => keys[i]!)]!);
  }

  async #read(at: "now" | bigint): Promise<bigint> {
    const { caller } = this.#user;
    const view = await snapshot(caller, at, PATIENCE);
    const reverse = view.reader.timestamp % 2n === 0n;
    await scan(caller, view, { ...this.#range, reverse, timeoutMs: PATIENCE.timeoutMs });
    return view.reader.timestamp;
  }
}
