/**
 * Clients that die while they hold locks, on keys that nobody else uses. Expired locks must cost
 * their next user no wait, and a range deletion must not undo a commit outside its range.
 */
import { type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { Ports } from "../../client/core/ports.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import { below, between, pick, type Random, sample } from "../base/random.ts";
import { ENDED_TRANSACTIONS, isFaultFree } from "../checkers/client/ended-transactions.ts";
import { checkName } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, expect, send, splitAt, withTikv } from "./calls.ts";
import { lockAudit } from "./contenders.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { type Library, libraryOf, PATIENCE } from "./library.ts";

const RANGE_DELETION = checkName("range deletion");

const TTL_MS = 600;
/** Less than one wait in a store's queue. */
const RELOCK_MS = 900;
const LOST = { ok: false, reason: "refused", code: UNAVAILABLE, message: "dead" } as const;

export const DEAD_CLIENTS: WorkloadDefinition<Counts<"deadClients">> = {
  count: ({ deadClients = 0 }) => deadClients,
  client: deadClient,
  audit: lockAudit,
  features: {
    "dead clients": { chance: 300_000, enable: { deadClients: 1 }, happened: RANGE_DELETION },
  },
};

interface Round {
  readonly context: ClientContext;
  readonly ports: Ports;
  readonly survivor: Library;
  readonly random: Random;
  /** Ascending. The first lies in a region of its own. */
  readonly keys: readonly Key[];
}

function deadClient(context: ClientContext): Client {
  const { world, node, name, thinkUs } = context;
  clientState(world).isTransactional = true;
  const prefix = `${tidbPrefix(world)}~dead/`;
  return asyncClient(world, node, name, async (ports, operate) => {
    const survivor = libraryOf(world, ports);
    let isSplit = false;
    await operate(thinkUs, async (random, number) => {
      isSplit ||=
        (await attempt(context, "split", splitAt(survivor.cluster, `${prefix}b` as Key))) === "ok";
      const keys = ["a", "b", "c"].map((part) => `${prefix}${part}/${name}/${number}` as Key);
      const round = { context, ports, survivor, random, keys };
      if (below(random, 3) === 0) await attempt(context, "lock after a death", relock(round));
      else await attempt(context, "delete a range after a death", deleteRange(round));
    });
  });
}

async function relock({ context, ports, survivor, random, keys }: Round): Promise<void> {
  const { clock } = ports;
  const closed = new Ending();
  const { txn } = libraryOf(context.world, { ...ports, closed });
  try {
    const dying = await txn.begin({ pessimistic: true, lockTtlMs: TTL_MS, ...PATIENCE });
    await dying.lockKeys(keys.slice(0, 1), PATIENCE);
    // Before the first heartbeat, so that the other locks outlive the primary.
    await clock.sleep(below(random, TTL_MS / 3), undefined);
    await dying.lockKeys(keys.slice(1), PATIENCE);
  } finally {
    closed.abort();
  }
  await clock.sleep(TTL_MS + 50, undefined);
  const order = sample(random, keys, keys.length);
  const begunMs = clock.nowMs();
  await survivor.txn.transaction((t) => t.lockKeys(order, PATIENCE), { pessimistic: true });
  const ms = Math.round(clock.nowMs() - begunMs);
  if (isFaultFree(context.world))
    expect(context, ENDED_TRANSACTIONS, ms < RELOCK_MS, `waits ${ms} ms for expired locks`);
}

/** Any part of the second phase is left undone, and then one of the keys is deleted. */
async function deleteRange({ context, ports, survivor, random, keys }: Round): Promise<void> {
  const asyncCommit = below(random, 2) === 0;
  const uncommitted = sample(random, keys.slice(asyncCommit ? 0 : 1), between(random, 1, 2));
  const isLeftUndone = ({ method, request }: TikvCall): boolean =>
    method === "KvCommit" && request.keys.some((key) => uncommitted.includes(key));
  const closed = new Ending();
  const dying = withTikv({ ...ports, closed }, (address, call, options) =>
    isLeftUndone(call) ? Promise.resolve(LOST) : ports.transport.tikv(address, call, options),
  );
  const value = "v".repeat(pick(random, [1, 300]));
  try {
    const mode = { asyncCommit, onePC: false, lockTtlMs: TTL_MS, ...PATIENCE };
    const transaction = await libraryOf(context.world, dying).txn.begin(mode);
    for (const key of keys) await transaction.put(key, value);
    await transaction.commit(PATIENCE);
    await ports.clock.sleep(pick(random, [0, 50]), undefined);
  } finally {
    closed.abort();
  }
  const { cluster, txn } = survivor;
  const startKey = pick(random, keys);
  const range = { startKey, endKey: keyAfter(startKey) };
  const { error } = await send(cluster, startKey, "KvDeleteRange", range);
  expect(context, RANGE_DELETION, error === "", `cannot delete ${startKey}: ${error}`);
  for (const key of sample(random, keys, keys.length)) {
    const isThere = (await txn.get(key, PATIENCE)) !== undefined;
    const problem = `${isThere ? "finds" : "misses"} the committed ${key} after deleting ${startKey}`;
    expect(context, RANGE_DELETION, isThere === (key !== startKey), problem);
  }
}
