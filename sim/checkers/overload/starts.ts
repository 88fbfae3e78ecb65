/**
 * Judges each request that a store's admission starts, in all runs with the request path
 * (docs/design/requests.md). No fault excuses these rules, because they concern only what the store
 * has received.
 */
import { escaped } from "../../../engine/base/bytes.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { payloadBytes } from "../../../engine/protocol/sizes.ts";
import { readClock } from "../../clock/clock.ts";
import { reached } from "../../cluster/coverage-points.ts";
import { type Arrival, REQUEST_ADMITTED, REQUEST_ARRIVED } from "../../cluster/service/events.ts";
import { SERVER_OPENED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { checkName, passed, violated } from "../verdict.ts";

const CHECK = checkName("admitted requests");
/** Larger requests may wait, although their transaction has begun. */
const FEW_KEYS = 16;
const FEW_BYTES = 16_384;

interface Waiting {
  readonly sequence: number;
  readonly arrivedMs: number;
  /** A key whose later rollback has started before this lock. */
  releasedKey?: string;
}

/** The requests that a store has not started, and the small ones of begun transactions. */
interface Queue {
  readonly all: Map<Arrival, Waiting>;
  readonly begun: Set<Arrival>;
}

export function watchAdmission(world: World): void {
  const queues = new Map<Machine, Queue>();
  const queueOf = (machine: Machine): Queue =>
    queues.getOrInsertComputed(machine, (): Queue => ({ all: new Map(), begun: new Set() }));
  const nowMs = ({ clock }: Machine): number => readClock(clock, world.timeUs).monotonicMs;
  let sequence = 0;
  on(world, SERVER_OPENED, (_, machine) => void queues.delete(machine));
  on(world, REQUEST_ARRIVED, (_, arrival) => {
    const { all, begun } = queueOf(arrival.machine);
    all.set(arrival, { sequence: ++sequence, arrivedMs: nowMs(arrival.machine) });
    if (isSmallAndBegun(arrival.call)) begun.add(arrival);
    if (arrival.call.method !== "KVPessimisticRollback") return;
    const { request } = arrival.call;
    for (const { call, waiter } of all.keys())
      if (!waiter.ended && call.method === "KvPessimisticLock")
        if (call.request.startVersion === request.startVersion)
          reached(world, "rollback behind a waiting lock");
  });
  on(world, REQUEST_ADMITTED, (_, arrival) => {
    const { machine, call, waiter } = arrival;
    const { all, begun } = queueOf(machine);
    const own = all.get(arrival);
    all.delete(arrival);
    begun.delete(arrival);
    const fail = (problem: string): void =>
      violated(world, CHECK, `${machine.name} starts a ${call.method} ${problem}`, {
        nodes: [machine.name],
      });
    if (waiter.ended) return fail("whose call has ended");
    // A read whose reply has found no room starts again.
    if (own === undefined) return;
    if (own.releasedKey !== undefined)
      return fail(`of "${own.releasedKey}" after its later rollback, so the lock has no owner`);
    noteRollback(call, own, all);
    if (!isNewWork(call)) return passed(world, CHECK);
    const { context } = call.request as { readonly context?: Context };
    const timeoutMs = Math.min(
      context?.maxExecutionDurationMs || Infinity,
      waiter.timeoutMs ?? Infinity,
    );
    const waitedMs = nowMs(machine) - own.arrivedMs;
    if (waitedMs > timeoutMs + 1) return fail(`after its timeout of ${timeoutMs} ms`);
    for (const other of begun) {
      if (other.waiter.ended) begun.delete(other);
      else if (all.get(other)!.sequence < own.sequence)
        return fail(`before an earlier ${other.call.method} of a transaction that holds locks`);
    }
    passed(world, CHECK);
  });
}

/** A pessimistic rollback leaves no record, so it does not stop a lock that starts after it. */
function noteRollback(rollback: TikvCall, own: Waiting, all: Map<Arrival, Waiting>): void {
  if (rollback.method !== "KVPessimisticRollback") return;
  const { startVersion, forUpdateTs, keys } = rollback.request;
  for (const [{ call }, waiting] of all) {
    if (call.method !== "KvPessimisticLock" || waiting.sequence > own.sequence) continue;
    const { request } = call;
    if (request.startVersion !== startVersion || request.forUpdateTs > forUpdateTs) continue;
    const released = request.mutations.find(({ key }) => keys.includes(key));
    if (released !== undefined) waiting.releasedKey = escaped(released.key);
  }
}

function isNewWork({ method, request }: TikvCall): boolean {
  if (method === "KvPrewrite") return request.forUpdateTs === 0n;
  if (method === "KvPessimisticLock") return request.isFirstLock;
  // A read of no keys is a probe, and an uploaded file has limits of its own.
  if (method === "KvBatchGet" || method === "RawBatchGet") return request.keys.length > 0;
  if (method === "RawBatchPut") return request.file === undefined;
  return /^(Kv|Raw)(Get|Scan|Put|Delete|CompareAndSwap|Flush)$|^Coprocessor$/.test(method);
}

function isSmallAndBegun(call: TikvCall): boolean {
  const { method, request } = call;
  if (method === "KvCommit") return request.keys.length <= FEW_KEYS;
  // Values wait for room in their connection.
  if (method !== "KvPrewrite" && (method !== "KvPessimisticLock" || request.returnValues))
    return false;
  const { mutations } = request;
  return !isNewWork(call) && mutations.length <= FEW_KEYS && payloadBytes(mutations) <= FEW_BYTES;
}
