/**
 * Without a fault near it, a transaction that has ended holds nobody up: soon after its end nobody
 * asks for its status any more, and no store has one of its locks when the run is over.
 * `released-locks.ts` judges the locks during faults.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { decodeLock, holdersOf } from "../../../engine/mvcc/record/lock.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { view as viewOf } from "../../../engine/store/query.ts";
import { seconds } from "../../base/trace/trace.ts";
import { recoveredUs } from "../../cluster/fault-log.ts";
import { leftOutOf } from "../../cluster/left-out.ts";
import { liveSites } from "../../kernel/buggify.ts";
import { type PerRun, perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { atEnd, type CheckName, checkName, passed, violated } from "../verdict.ts";

export const ENDED_TRANSACTIONS: CheckName = checkName("ended transactions");

/** The time for a clean-up. It is below the default time to live of a lock. */
export const GRACE_US = 2_000_000;

interface Ended {
  /** When it first asked for a lock, and when it ended. */
  readonly begunUs: number;
  readonly atUs: number;
  /** A client that has died cleans nothing up. */
  readonly closed: Ports["closed"];
}

/** The ended transactions, by start timestamp. */
const endedOf: PerRun<Map<bigint, Ended>> = perRun(() => new Map());

/** For a fault that the log of faults does not list. */
export const unloggedFaults: PerRun<{ count: number }> = perRun(() => ({ count: 0 }));

/** A restart that no logged fault has caused gets as long as a crash. */
const RESTART_US = 10_000_000;

export const isFaultFree = (world: World): boolean => isQuietSince(world, -Infinity);

/** Whether the cluster had recovered from all its faults by then, and has had none since. */
export const isQuietSince = (world: World, sinceUs: number): boolean =>
  recoveredUs(world) <= sinceUs &&
  unloggedFaults(world).count + leftOutOf(world).size === 0 &&
  world.servers.every(
    ({ status, starts, startedUs }) =>
      starts === 0 || (status === "up" && (starts === 1 || startedUs + RESTART_US <= sinceUs)),
  ) &&
  liveSites(world).size === 0 &&
  world.network.profile.ordered &&
  world.network.profile.loss === 0;

/** The returned ports only observe the client, and do not change the trace. */
export function withEndChecks(world: World, ports: Ports): Ports {
  const { transport, log, closed } = ports;
  /** A rollback is not logged, but shows in the release of the transaction's first lock. */
  const primaries = new Map<bigint, string>();
  const begun = new Map<bigint, number>();
  const end = (startTs: bigint): void => {
    const begunUs = begun.get(startTs) ?? world.timeUs;
    primaries.delete(startTs);
    if (isQuietSince(world, begunUs))
      endedOf(world).set(startTs, { begunUs, atUs: world.timeUs, closed });
  };
  const onRequest = ({ method, request }: TikvCall): void => {
    if (method === "KvPessimisticLock" || method === "KvPrewrite")
      begun.getOrInsertComputed(request.startVersion, () => world.timeUs);
    if (method === "KvPessimisticLock" && request.isFirstLock)
      primaries.set(request.startVersion, request.primaryLock);
    else if (method === "KVPessimisticRollback") {
      const primary = primaries.get(request.startVersion);
      if (request.keys.some((key) => key === primary)) end(request.startVersion);
    } else if (method === "KvCheckTxnStatus" && request.verifyIsPrimary)
      check(world, request.lockTs, "a client still waits for it");
  };
  return {
    ...ports,
    transport: {
      ...transport,
      tikv(address, call, options) {
        onRequest(call);
        return transport.tikv(address, call, options);
      },
    },
    log(event) {
      const isOver = event.message === "committed" || event.message === "not committed";
      if (isOver) end(event.startTs);
      log?.(event);
    },
  };
}

export function watchEndedTransactions(world: World): void {
  atEnd(world, () => {
    if (![...endedOf(world).values()].some(({ begunUs }) => isQuietSince(world, begunUs))) return;
    for (const record of lockRecords(world)) {
      const decoded = decodeLock(record);
      for (const { startTs } of decoded.ok ? holdersOf(decoded.lock) : [])
        check(world, startTs, "a store still has one of its locks");
    }
    passed(world, ENDED_TRANSACTIONS);
  });
}

function* lockRecords(world: World): Iterable<Uint8Array> {
  for (const { state, watched } of world.stores) {
    if (state === undefined) continue;
    const cursor = viewOf(state, watched).cursor("lock", { lower: EMPTY_KEY, upper: EMPTY_KEY });
    for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) yield cursor.value;
    for (const { locks } of idMap.values(state.locks.held.tables))
      for (const [, record] of tree.entries(locks)) yield record;
  }
}

function check(world: World, startTs: bigint, problem: string): void {
  const ended = endedOf(world).get(startTs);
  if (ended === undefined || ended.closed?.aborted === true) return;
  if (!isQuietSince(world, ended.begunUs)) return;
  if (world.timeUs - ended.atUs <= GRACE_US) return passed(world, ENDED_TRANSACTIONS);
  const text = `transaction ${startTs} ended at ${seconds(ended.atUs)} without a fault, and ${problem}`;
  violated(world, ENDED_TRANSACTIONS, text, {});
}
