/** One step of `transaction-stories`: a round on the keys of a table of its own, and its faults. */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { orderedInt, rowKey } from "../../../engine/coprocessor/codec/table-keys.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { settle } from "../../base/decisions/decisions.ts";
import { between, pickWeighted, type Random } from "../../base/random.ts";
import { narrate } from "../../base/trace/trace.ts";
import { show } from "../../checkers/protocol/match.ts";
import { unlessExpired } from "../../checkers/expiry.ts";
import { changesData, type WriteRecord } from "../../checkers/protocol/txn/records.ts";
import { archiveOf } from "../../checkers/version-archive.ts";
import type { Connection } from "../../workloads/protocol/connection.ts";
import { TxnRound } from "../../workloads/protocol/txn/txn-round.ts";
import { encodeRow } from "../../workloads/table/schema.ts";
import type { Action } from "../raft/faults.ts";
import { mergeAt, moveTo, regionAt, transferTo } from "../raft/placement.ts";
import { failureOf } from "../../workloads/library.ts";
import { unloggedFaults } from "../../checkers/client/ended-transactions.ts";
import type { SteppedCluster } from "./cluster.ts";

/** Whether a reader's result agrees with the value of one key. */
type Agrees = (value: string | undefined) => boolean;

export function valueAt(writes: readonly WriteRecord[], ts: bigint): string | undefined {
  const last = writes.find((write) => write.commitTs <= ts && changesData(write));
  return last?.op === Op.Put ? unlessExpired(last, ts)?.value : undefined;
}

export class Story extends TxnRound {
  readonly cluster: SteppedCluster;
  readonly table: number = 100 + Number(this.id);
  override readonly prefix: Key = rowKey(this.table, "");
  /** Whether the story's keys and values are rows, which the coprocessor can read. */
  readonly hasRows: boolean = this.oneIn(2);
  emphasis: string = ["", "serializable", "overload"][this.table % 3]!;
  faults = 0;
  /** The splits that it has begun. */
  readonly splits: Promise<unknown>[] = [];
  readonly #reads: (readonly [what: string, key: Key, ts: bigint, agrees: Agrees])[] = [];
  #values = 0;

  constructor(connection: Connection, random: Random, number: number, cluster: SteppedCluster) {
    super(connection, random, number);
    this.cluster = cluster;
    if (!settle(this.world.decisions, "emphasis", true, false)) this.emphasis = "";
    super.drawKeys();
    if (this.hasRows) this.keys = this.keys.map((_, i) => rowKey(this.table, orderedInt(i)));
  }

  /** Readers and faults need the keys before the writers begin. */
  override drawKeys(): void {}

  override value(): Uint8Array {
    if (!this.hasRows) return super.value();
    const number = (this.#values += 1);
    return encodeRow([0, number >> 6, number & 63], this.oneOf([0, 0, 10, 238, 239]));
  }

  /** What the stores have committed so far, newest first. */
  writesOf(key: Key): WriteRecord[] {
    const ops = { put: Op.Put, delete: Op.Del, lock: Op.Lock };
    return archiveOf(this.world)
      .versionsOf(key)
      .map(({ type, value, startTs, commitTs, expiresAtMs }) => {
        const text = value === undefined ? "" : keyFromBytes(value);
        return { op: ops[type], value: text, startTs, commitTs, expiresAtMs };
      })
      .reverse();
  }

  noteRead(what: string, key: Key, ts: bigint, agrees: Agrees): void {
    this.#reads.push([what, key, ts, agrees]);
  }

  /** Call when no lock is left: each read must equal the commits up to its timestamp. */
  checkReads(): void {
    const all = new Map(this.keys.map((key) => [key, this.writesOf(key)]));
    for (const [what, key, ts, agrees] of this.#reads) {
      const writes = all.get(key)!;
      if (agrees(valueAt(writes, ts))) this.report(undefined);
      else this.report(`${what} at ${ts} has a wrong result for ${show(key)}`, show(writes));
    }
  }

  /** Aims at the region of one of the keys, or at its leader. */
  injectFault(others: readonly Action[]): void {
    const { cluster, random, world } = this;
    const { stores } = cluster;
    const [key, any] = [this.oneOf(this.keys), this.oneOf(stores.nodes)];
    const region = regionAt(stores.pd, encodeKey(key));
    if (region === undefined) return;
    const leader = cluster.leaderOf(region.id) ?? any;
    const followers = stores.nodes.filter((node) => node !== leader);
    const isReplicated = Number(followers.length > 0);
    const operate = (next: Parameters<typeof cluster.operate>[1]): void =>
      cluster.operate(region.startKey, next);
    const merge = (): void => {
      const border = this.oneOf([region.startKey, region.endKey || region.startKey]);
      const { regions } = stores.pd;
      const sides = regions.filter(({ startKey, endKey }) => [startKey, endKey].includes(border));
      if (border !== "") cluster.operate(this.oneOf(sides).startKey, mergeAt(border));
    };
    const move = (): void => {
      const ids = this.someOf(stores.nodes).map(({ machine }) => machine.id);
      operate(moveTo(ids, [], this.oneIn(2)));
    };
    const other = (): string => {
      const [kind, , act] = this.oneOf(others);
      return `${kind} ${act(this.oneOf([leader, any]), random)}`;
    };
    const stall = (): void =>
      void (leader.stalledUntilUs = world.timeUs + between(random, 1e3, 5e4));
    const [kind, inject] = pickWeighted<readonly [string, () => unknown]>(random, [
      [8 * isReplicated, ["transfer", () => operate(transferTo(this.oneOf(followers).machine.id))]],
      [isReplicated, ["move", move]],
      [4, ["merge", merge]],
      [3, ["split", () => this.splits.push(failureOf(this.split(key)))]],
      [2, ["crash", () => stores.crash(leader, this.oneOf(["power", "process"]), 0)]],
      [1, ["drain", () => leader.machine.state && leader.machine.inbox.push({ type: "drain" })]],
      [2, ["stall", stall]],
      [3 * isReplicated, ["fault", other]],
    ]);
    this.faults += 1;
    unloggedFaults(world).count += 1;
    const text = inject();
    const where = `region ${region.id} on ${leader.machine.name}`;
    narrate(
      world.trace,
      world.timeUs,
      "fault",
      kind === "fault" ? String(text) : `${kind}: ${where}`,
    );
  }

  /** Divides the keys between two regions, and tries to give them different leaders. */
  async spreadLeaders(): Promise<void> {
    const [{ cluster }, key] = [this, this.keys[this.keys.length >> 1]!];
    await this.split(key);
    const leader = cluster.leaderOf(regionAt(cluster.stores.pd, encodeKey(key))?.id);
    const other = cluster.stores.nodes.find((node) => node !== leader);
    if (other !== undefined) cluster.operate(encodeKey(key), transferTo(other.machine.id));
    await this.sleep(300);
  }

  endFaults(): void {
    const { stores } = this.cluster;
    this.cluster.afterStep = () => undefined;
    stores.rules = [];
    for (const node of stores.nodes) node.stalledUntilUs = node.stoppedUntilUs = 0;
  }
}
