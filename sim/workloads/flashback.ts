/** Flashes a range back, with the calls that TiDB makes. */
import type { Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { within } from "../../engine/base/range.ts";
import { clearLocks } from "../../client/core/locks/lock-scan.ts";
import { ClientError } from "../../client/core/errors.ts";
import type { Ports } from "../../client/core/ports.ts";
import { FlashbackToVersionRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { World } from "../kernel/world.ts";
import { backoffOf, callOf } from "./calls.ts";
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
export async function commitRest({ world, name, cluster, txn }: Caller): Promise<void> {
  const { start, end } = flashbackRange(world, name);
  const places = { start: encodeMemcomparable(start), end: encodeMemcomparable(end) };
  await clearLocks(cluster, await txn.timestamp(PATIENCE), () => backoffOf(cluster), places);
}

/**
 * Starts over if a split or another flashback interferes, because nothing else reopens a prepared
 * region.
 */
async function flashBack(caller: Caller, version: bigint): Promise<void> {
  const startTs = await insist(caller, () => caller.txn.timestamp(PATIENCE));
  await insist(caller, () =>
    everywhere(caller, "KvPrepareFlashbackToVersion", { startTs, version }),
  );
  await insist(caller, async () => {
    // A new timestamp per attempt, since a calculated commit_ts may have intervened.
    const commitTs = await caller.txn.timestamp(PATIENCE);
    await everywhere(caller, "KvFlashbackToVersion", { startTs, commitTs, version });
  });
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

/** Sends one phase to each region of the range. */
async function everywhere(
  { world, name, cluster }: Caller,
  method: "KvPrepareFlashbackToVersion" | "KvFlashbackToVersion",
  fields: Partial<FlashbackToVersionRequest>,
): Promise<void> {
  const { start, end } = flashbackRange(world, name);
  const backoff = backoffOf(cluster);
  for (let from = start; from < end;) {
    const located = await cluster.locate(backoff, from);
    const subrange = within({ start: from, end }, located);
    const sent = await cluster.sendTo<typeof method>(backoff, located, REPEATABLE, (context) =>
      callOf(method, context, { ...fields, startKey: subrange.start, endKey: subrange.end }),
    );
    if (sent.type === "moved") continue;
    if (sent.response.error !== "") throw new ClientError("refused", sent.response.error);
    from = subrange.end;
  }
}
