/**
 * Records what may explain a client's conflicts and delays to the specification: the replies that
 * it has had, and what could take the locks of its transactions.
 */
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { KeyError } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { epochOf, isInitialized } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { CALL_ENDED, REPLICA_CHANGED, REQUEST_SENT } from "../../kernel/events.ts";
import { on, type PerRun, perRun } from "../../kernel/run-state.ts";
import type { Call, Outcome, World } from "../../kernel/world.ts";
import { publishedOf } from "../published-state.ts";
import { transactionSafePoint } from "../safe-points.ts";
import { archiveOf } from "../version-archive.ts";

/** What has happened to one client since a moment. `has` selects the keys of its call. */
export interface ClientCauses {
  mayHaveLostLock(has: (key: string) => boolean): boolean;
  hasMetWrite(has: (key: string) => boolean): boolean;
}

/** A transaction that has asked for locks. */
interface Holder {
  readonly keys: Set<Key>;
  readonly primary: Key;
  /** The earliest end of a time to live that it has asked for. */
  expiresTs: bigint;
  isPessimistic: boolean;
  /** Others may have rolled it back, or one of its calls may arrive out of order. */
  isExposed: boolean;
}

interface ClientRecord {
  replies: number;
  /** By key, when a reply last reported a lock. */
  readonly lockedUs: Map<Key, number>;
  readonly holders: Holder[];
}

export interface ResponseErrors {
  readonly regionError?: { readonly flashbackInProgress?: unknown } | undefined;
  readonly error?: KeyError | string | undefined;
  readonly errors?: readonly KeyError[];
  readonly pairs?: readonly { readonly error?: KeyError | undefined }[];
}

export const keyErrorsOf = ({ error, errors = [], pairs = [] }: ResponseErrors): KeyError[] =>
  [error, ...errors, ...pairs.map((pair) => pair.error)].filter((one) => typeof one === "object");

export class CauseLog {
  readonly #world: World;
  /** The holders, by start timestamp. */
  readonly #holders = new Map<bigint, Holder>();
  /** The clients, by node. */
  readonly #clients = new Map<number, ClientRecord>();
  /** When any leader or region has last changed. */
  movedUs = 0;
  /**
   * The encoded ranges whose leader or region has changed, in order. No fault is required: PD may
   * move a leader at any time, and a pipelined lock may then be lost, as in TiKV. That a planned
   * transfer keeps its locks is checked by `published/memory-locks.ts`.
   */
  readonly #moves: KeyRange[] = [];
  /** The same for those whose flashback has begun or ended. */
  readonly #flashbacks: KeyRange[] = [];

  constructor(world: World) {
    this.#world = world;
    on(world, REQUEST_SENT, (_, call) => this.#onRequest(call as TikvCall));
    on(world, CALL_ENDED, (_, call, outcome) => this.#onOutcome(call, outcome));
    on(world, REPLICA_CHANGED, (_, _machine, before, replica) => {
      const { region } = replica;
      if (!isInitialized(region)) return;
      const range = { start: region.startKey, end: region.endKey };
      if (hasMoved(before, replica)) {
        this.#moves.push(range);
        this.movedUs = world.timeUs;
      }
      if (region.isInFlashback !== (before?.region.isInFlashback ?? false))
        this.#flashbacks.push(range);
    });
  }

  /** The timestamps and the results of stores that a client has received. */
  replies(node: number): number {
    return this.#clientAt(node).replies;
  }

  fromNow(node: number): ClientCauses {
    const world = this.#world;
    const [client, archive] = [this.#clientAt(node), archiveOf(world)];
    const [{ timeUs }, { issuedTs }] = [world, publishedOf(world)];
    const [holders, moves, gaps] = [client.holders.length, this.#moves.length, archive.gaps.length];
    const flashbacks = this.#flashbacks.length;
    const mayLose = ({ keys, isExposed, isPessimistic }: Holder): boolean =>
      isExposed ||
      // Only a pessimistic lock is granted before it is replicated.
      [
        ...archive.unknown,
        ...archive.gaps.slice(gaps),
        ...this.#flashbacks.slice(flashbacks),
        ...(isPessimistic ? this.#moves.slice(moves) : []),
      ].some(({ start, end }) => [...keys].some((key) => inRange(encodeKey(key), start, end)));
    return {
      mayHaveLostLock: (has) =>
        transactionSafePoint(world, undefined) > issuedTs ||
        client.holders.slice(holders).some((one) => [...one.keys].some(has) && mayLose(one)),
      hasMetWrite: (has) =>
        [...client.lockedUs].some(([key, atUs]) => atUs >= timeUs && has(key)) ||
        [...archive.keys.values()].some(
          ({ key, versions }) =>
            has(key) &&
            versions.some((one) => one.commitTs > issuedTs || tsAt(one.expiresAtMs) >= issuedTs),
        ),
    };
  }

  #clientAt(node: number): ClientRecord {
    return this.#clients.getOrInsertComputed(node, () => ({
      replies: 0,
      lockedUs: new Map(),
      holders: [],
    }));
  }

  #onRequest({ method, request }: TikvCall): void {
    if (method === "KvCheckTxnStatus") {
      const holder = this.#holders.get(request.lockTs);
      if (holder !== undefined)
        holder.isExposed ||= request.rollbackIfNotExist || request.currentTs >= holder.expiresTs;
    } else if (method === "KvCheckSecondaryLocks") {
      const holder = this.#holders.get(request.startVersion);
      if (holder !== undefined) holder.isExposed = true;
    } else if (method === "KvPrewrite" || (method === "KvPessimisticLock" && request.lockTtl > 0)) {
      const { startVersion, primaryLock: primary, lockTtl } = request;
      const expiresTs = ((startVersion >> 18n) << 18n) + tsAt(lockTtl);
      const holder = this.#holders.getOrInsertComputed(startVersion, (): Holder => {
        return { keys: new Set(), primary, expiresTs, isPessimistic: false, isExposed: false };
      });
      for (const { key } of request.mutations) holder.keys.add(key);
      if (expiresTs < holder.expiresTs) holder.expiresTs = expiresTs;
      holder.isPessimistic ||= method === "KvPessimisticLock";
      // Anybody may remove a lock that names an abandoned primary.
      holder.isExposed ||= primary !== holder.primary;
    }
  }

  #onOutcome({ from, to, request: { method, request } }: Call, outcome: Outcome): void {
    if (to.kind !== "store" && method !== "Tso") return;
    const client = this.#clientAt(from);
    const isOwn = method === "KvPrewrite" || method === "KvPessimisticLock";
    const holder = isOwn ? this.#holders.get(request.startVersion) : undefined;
    if (holder !== undefined) {
      client.holders.push(holder);
      holder.isExposed ||= outcome.type !== "reply";
    }
    if (outcome.type !== "reply") return;
    const response = outcome.reply.response as ResponseErrors;
    if (response.regionError === undefined) client.replies += 1;
    for (const { locked, deadlock } of method.startsWith("Kv") ? keyErrorsOf(response) : []) {
      const key = locked?.key ?? deadlock?.lockKey;
      if (key !== undefined) client.lockedUs.set(key, this.#world.timeUs);
    }
  }
}

/** The log records only from its first use in a run. */
export const causeLog: PerRun<CauseLog> = perRun((world) => new CauseLog(world));

const tsAt = (ms: number): bigint => BigInt(Math.floor(ms)) << 18n;

function hasMoved(before: Replica | undefined, { raft, region, merge }: Replica): boolean {
  if (before?.raft.term !== raft.term || before.raft.role !== raft.role) return true;
  if (before.merge !== merge || before.raft.transfer !== raft.transfer) return true;
  if (before.region === region) return false;
  const [old, epoch] = [epochOf(before.region), epochOf(region)];
  return old.version !== epoch.version || old.confVer !== epoch.confVer;
}
