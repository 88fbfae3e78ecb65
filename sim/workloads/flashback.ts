/** Flashes a range back, with the calls that TiDB makes. */
import type { Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { within } from "../../engine/base/range.ts";
import { Backoff } from "../../engine/client/backoff.ts";
import type { Cluster } from "../../engine/client/cluster.ts";
import { clearLocks } from "../../engine/client/collector.ts";
import { ClientError } from "../../engine/client/errors.ts";
import type { Ports } from "../../engine/client/ports.ts";
import {
  FlashbackToVersionRequest,
  PrepareFlashbackToVersionRequest,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { World } from "../kernel/world.ts";
import { failureOf, type Library, PATIENCE } from "./library.ts";

const REPEATABLE = { timeoutMs: PATIENCE.timeoutMs, repeatable: true } as const;
const RETRY_MS = 100;

export const flashbackRange = (
  world: World,
  name: string,
): { readonly start: Key; readonly end: Key } => ({
  start: `${tidbPrefix(world)}bank+${name}/` as Key,
  end: `${tidbPrefix(world)}bank+${name}0` as Key,
});

/** A client, and the name of its range. */
type Caller = Library & { readonly world: World; readonly name: string; readonly ports: Ports };

/** Flashes the caller's range back, however long that takes. GC must not pass `version`. */
export async function flashBackTo(caller: Caller, version: bigint): Promise<void> {
  await untilDone(caller, () => commitRest(caller));
  await untilDone(caller, () => flashBack(caller, version));
}

/** Retries after any failure. */
async function untilDone({ ports }: Caller, attempt: () => Promise<void>): Promise<void> {
  while ((await failureOf(attempt())) !== undefined) await ports.clock.sleep(RETRY_MS, undefined);
}

/**
 * As in TiKV, a flashback also rolls back the leftover locks of committed transactions, so resolve
 * them first. Reads may have bypassed them.
 */
export async function commitRest({ world, name, ports, cluster, txn }: Caller): Promise<void> {
  const step = (): Backoff => new Backoff(ports, PATIENCE.timeoutMs, undefined);
  const { start, end } = flashbackRange(world, name);
  const places = { start: encodeMemcomparable(start), end: encodeMemcomparable(end) };
  await clearLocks(cluster, await txn.timestamp(PATIENCE), step, places);
}

/**
 * Starts over if a split or another flashback interferes, because nothing else reopens a prepared
 * region.
 */
async function flashBack(caller: Caller, version: bigint): Promise<void> {
  const startTs = await insist(caller, () => caller.txn.timestamp(PATIENCE));
  await insist(caller, () => prepare(caller, startTs, version));
  await insist(caller, () => finish(caller, startTs, version));
}

/** Retries until success or rejection. */
async function insist<T>({ ports }: Caller, attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof ClientError) || error.reason === "refused") throw error;
      await ports.clock.sleep(RETRY_MS, undefined);
    }
  }
}

function prepare(caller: Caller, startTs: bigint, version: bigint): Promise<void> {
  return everywhere(caller, async (backoff, located, startKey, endKey) => {
    const sent = await caller.cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvPrepareFlashbackToVersion",
      request: PrepareFlashbackToVersionRequest.make({
        context,
        startKey,
        endKey,
        startTs,
        version,
      }),
    }));
    return sent.type === "moved" ? undefined : sent.response.error;
  });
}

/** Uses a new timestamp per attempt, since a calculated commit_ts may have intervened. */
async function finish(caller: Caller, startTs: bigint, version: bigint): Promise<void> {
  const commitTs = await caller.txn.timestamp(PATIENCE);
  await everywhere(caller, async (backoff, located, startKey, endKey) => {
    const sent = await caller.cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvFlashbackToVersion",
      request: FlashbackToVersionRequest.make({
        context,
        startKey,
        endKey,
        startTs,
        commitTs,
        version,
      }),
    }));
    return sent.type === "moved" ? undefined : sent.response.error;
  });
}

type Located = Parameters<Cluster["sendTo"]>[1];

/** Runs in each region of the range. Undefined means reload the region; a string is a rejection. */
async function everywhere(
  { world, name, ports, cluster }: Caller,
  act: (backoff: Backoff, at: Located, start: Key, end: Key) => Promise<string | undefined>,
): Promise<void> {
  const { start, end } = flashbackRange(world, name);
  const backoff = new Backoff(ports, PATIENCE.timeoutMs, undefined);
  for (let from = start; from < end;) {
    const located = await cluster.locate(backoff, from);
    const part = within({ start: from, end }, located);
    const problem = await act(backoff, located, part.start, part.end);
    if (problem === undefined) continue;
    if (problem !== "") throw new ClientError("refused", problem);
    from = part.end;
  }
}
