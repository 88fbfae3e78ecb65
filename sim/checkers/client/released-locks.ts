/**
 * When the clean-up of a transaction has finished, no leader has one of its locks, and it has sent
 * no acknowledged prewrite or commit again. Both hold during faults too. A lock may stay only if a
 * fault has struck a call of that very transaction.
 */
import { escaped, inRange, type Key } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Answer, Ports } from "../../../client/core/ports.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { decodeLock, holdersOf } from "../../../engine/mvcc/record/lock.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { view as viewOf } from "../../../engine/store/query.ts";
import { EVENT_HANDLED, STORE_STEPPED } from "../../kernel/events.ts";
import { on, perRun } from "../../kernel/run-state.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { expectedFailures } from "../failures.ts";
import { groupRecord, processRecord } from "../published-state.ts";
import { passed, skipped, violated } from "../verdict.ts";
import { archiveOf } from "../version-archive.ts";
import { keyErrorsOf, type ResponseErrors } from "./causes.ts";
import { isFaultFree } from "./ended-transactions.ts";

interface CleanUp {
  state: "running" | "done" | "failed";
}

interface Transaction {
  readonly startTs: bigint;
  readonly ports: Ports;
  readonly keys: Set<Key>;
  /** A method, a space and a key. */
  readonly acknowledged: Set<string>;
  repeated?: string;
  /**
   * The client has asked for the transaction's status, and so may remove its locks while it runs.
   */
  isResolved?: true;
  /** The for-update ts of a refused step of `lockKeys`, whose release does not end it. */
  refusedTs?: bigint;
  /** Each for-update ts that it has sent, and whether that was for a step of `lockKeys`. */
  readonly asked: Map<bigint, boolean>;
  excuse?: string;
  endedUs?: number;
  /**
   * The client's clean-ups that were running when the transaction ended. One of them is its own.
   */
  readonly cleanUps: CleanUp[];
}

const LATE = "a request for a lock may follow the clean-up";

const lockingTs = ({ method, request }: TikvCall): bigint | undefined =>
  method === "KvPrewrite" || (method === "KvPessimisticLock" && request.lockTtl > 0)
    ? request.startVersion
    : undefined;

/** The transactions that have ended, and have not been judged. */
const endedOf = perRun((world) => {
  const ended = new Set<Transaction>();
  on(world, STORE_STEPPED, (_, { inputs }) => {
    for (const one of ended)
      for (const input of inputs)
        if (input.type === "request" && lockingTs(input.call) === one.startTs) one.excuse ??= LATE;
  });
  on(world, EVENT_HANDLED, () => {
    for (const one of ended) {
      if (one.endedUs === world.timeUs || one.cleanUps.some(({ state }) => state === "running"))
        continue;
      ended.delete(one);
      judge(world, one);
    }
  });
  return ended;
});

/** The returned ports only observe the client, and do not change the trace. */
export function withReleaseChecks(world: World, ports: Ports): Ports {
  const transactions = new Map<bigint, Transaction>();
  const running = new Set<CleanUp>();
  let failedUs = -1;
  const end = (one: Transaction | undefined): void => {
    if (one === undefined || one.endedUs !== undefined) return;
    one.endedUs = world.timeUs;
    one.cleanUps.push(...running);
    for (const store of world.stores)
      for (const { call } of processRecord(world, store).requests.values())
        if (lockingTs(call) === one.startTs) one.excuse ??= LATE;
    endedOf(world).add(one);
  };
  const onRequest = (call: TikvCall): Transaction | undefined => {
    const [{ method, request }, startTs] = [call, lockingTs(call)];
    if (method === "KvCheckTxnStatus") {
      const asked = transactions.get(request.lockTs);
      if (asked !== undefined) asked.isResolved = true;
    }
    if (startTs !== undefined) {
      const { keys, asked } = transactions.getOrInsertComputed(startTs, (): Transaction => {
        return {
          startTs,
          ports,
          keys: new Set(),
          acknowledged: new Set(),
          asked: new Map(),
          cleanUps: [],
        };
      });
      for (const { key } of "mutations" in request ? request.mutations : []) keys.add(key);
      if (method === "KvPessimisticLock") asked.set(request.forUpdateTs, request.checkExistence);
    }
    const one = "startVersion" in request ? transactions.get(request.startVersion) : undefined;
    // A rollback is not logged, but shows in the release of a lock.
    const isRollback =
      method === "KVPessimisticRollback" && one && !isStepRelease(one, request.forUpdateTs);
    if (isRollback && running.size > 0 && !one.isResolved) end(one);
    for (const name of writesOf(call)) if (one?.acknowledged.has(name)) one.repeated = name;
    return one;
  };
  return {
    ...ports,
    transport: {
      ...ports.transport,
      tikv(address, call, options) {
        const one = onRequest(call);
        const answering = ports.transport.tikv(address, call, options);
        if (one === undefined) return answering;
        // The library gets the rejection.
        answering.then(
          (answer) => onAnswer(one, call, answer),
          () => undefined,
        );
        return answering;
      },
    },
    cleanUps: {
      portsFor: (given) =>
        ports.cleanUps?.portsFor(given) ?? { ...given, closed: ports.closed ?? { aborted: false } },
      add(work) {
        const cleanUp: CleanUp = { state: "running" };
        running.add(cleanUp);
        for (const one of endedOf(world))
          if (one.ports === ports && one.endedUs === world.timeUs) one.cleanUps.push(cleanUp);
        void work.then(() => {
          cleanUp.state = failedUs === world.timeUs ? "failed" : "done";
          running.delete(cleanUp);
        });
        ports.cleanUps?.add(work);
      },
    },
    log(event) {
      if (event.message === "clean-up failed") failedUs = world.timeUs;
      if (event.message === "committed" || event.message === "not committed")
        end(transactions.get(event.startTs));
      ports.log?.(event);
    },
  };
}

/** A step is released when it is refused, or before a later request waits for one of its keys. */
const isStepRelease = ({ refusedTs, asked }: Transaction, ts: bigint): boolean =>
  ts === refusedTs || (asked.get(ts) === true && [...asked.keys()].some((later) => later > ts));

function writesOf({ method, request }: TikvCall): string[] {
  if (method === "KvPrewrite") return request.mutations.map(({ key }) => `${method} ${key}`);
  return method === "KvCommit" ? request.keys.map((key) => `${method} ${key}`) : [];
}

function onAnswer(one: Transaction, call: TikvCall, answer: Answer<TikvReply>): void {
  const isLocking = lockingTs(call) !== undefined;
  if (!answer.ok && isLocking) one.excuse ??= LATE;
  if (!answer.ok) return;
  const response = answer.reply.response as ResponseErrors;
  const isRelease = /Commit|Rollback|ResolveLock/.test(call.method);
  // `region errors` verifies that there is a flashback, which ends the whole clean-up.
  if (isRelease && response.regionError?.flashbackInProgress !== undefined)
    one.excuse ??= "a flashback has refused the clean-up";
  if (keyErrorsOf(response).length > 0) {
    if (call.method === "KvPessimisticLock" && call.request.checkExistence)
      one.refusedTs = call.request.forUpdateTs;
    // The client can do no more. Without a fault, `ended-transactions.ts` still refuses the lock.
    if (isRelease && one.endedUs !== undefined) one.excuse ??= "a store has refused the clean-up";
  } else if (response.regionError === undefined) {
    for (const name of writesOf(call)) one.acknowledged.add(name);
  }
}

function judge(world: World, { startTs, keys, repeated, excuse, ...one }: Transaction): void {
  if (repeated === undefined) passed(world, "retries");
  else {
    const text = `transaction ${startTs} repeats an acknowledged ${escaped(repeated as Key)}`;
    violated(world, "retries", text, {});
  }
  if (one.ports.closed?.aborted === true) excuse ??= "the client was closed";
  if (one.cleanUps.some(({ state }) => state === "failed") && !isFaultFree(world))
    excuse ??= "the clean-up has failed after a fault";
  if (
    [...keys].some((key) => archiveOf(world).isUnknown(key)) ||
    expectedFailures(world).hasOldCopy
  )
    excuse ??= "committed entries may be lost";
  for (const key of keys) {
    const encoded = encodeKey(key);
    const store = world.stores.find((machine) => leadsWithLock(world, machine, encoded, startTs));
    if (store === undefined) continue;
    if (excuse !== undefined) return skipped(world, "released locks", excuse);
    const text = `${store.name} still has the lock on "${escaped(key)}" of transaction ${startTs}, which has finished its clean-up`;
    return violated(world, "released locks", text, { nodes: [store.name] });
  }
  passed(world, "released locks");
}

/** Only a leader that has applied every committed entry counts. */
function leadsWithLock(world: World, machine: StoreMachine, key: Key, startTs: bigint): boolean {
  const { state, watched } = machine;
  const isOwn = (record: Uint8Array | undefined): boolean => {
    const decoded = record && decodeLock(record);
    return decoded?.ok === true && holdersOf(decoded.lock).some((one) => one.startTs === startTs);
  };
  const isStored = isOwn(archiveOf(world).heldLocks.get(key)?.record);
  if (state === undefined || (!isStored && state.locks.held.tables.size === 0)) return false;
  return idMap.values(state.replicas.byId).some(({ raft, region, applied, merge, damaged }) => {
    if (raft.role !== "leader" || (merge ?? damaged) !== undefined) return false;
    if (!inRange(key, region.startKey, region.endKey)) return false;
    if (applied < groupRecord(world, region.id).commit) return false;
    const held = idMap.get(state.locks.held.tables, region.id);
    if (held?.term === raft.term && isOwn(tree.get(held.locks, key))) return true;
    const record = isStored ? viewOf(state, watched).get("lock", key) : undefined;
    return watched.takeDamage().length === 0 && isOwn(record);
  });
}
