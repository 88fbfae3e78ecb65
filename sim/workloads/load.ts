/**
 * Users of the client library that send one operation after another, on keys of their own. They
 * run on the auditor's node, so a scenario needs no clients for them.
 */
import { RawClient } from "../../client/core/raw/raw-client.ts";
import { MEDIAN } from "../base/random.ts";
import { clientState } from "../cluster/client-state.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { World } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { rawClusterOf } from "./calls.ts";
import { type BatchApi, rawApi, transactionalApi } from "./churn.ts";
import { failureOf, libraryOf } from "./library.ts";
import { valueBytes } from "./value.ts";

/** Deleted writes are work for the background: compactions, GC and space reclamation. */
export const LOAD_KINDS = ["reads", "writes", "bulk writes", "deleted writes"] as const;

export type LoadKind = (typeof LOAD_KINDS)[number];

/** Mutable. */
export interface Load {
  succeeded: number;
  /** Users that have not ended. */
  active: number;
  /** Set it to let the users end after their current operations. */
  isStopped: boolean;
}

const BULK_KEYS = 12;
const BULK_VALUE_BYTES = 400;

/** The users also end with the phase of the run in which they began. */
export function startLoad(world: World, kind: LoadKind, users: number, operations: number): Load {
  const load: Load = { succeeded: 0, active: users, isStopped: false };
  const { phase } = world;
  clientState(world).loads += 1;
  const name = `load${clientState(world).loads}`;
  const runUser = async (api: BatchApi, user: number): Promise<void> => {
    clientState(world).operationsInFlight += 1;
    for (let i = 0; i < operations && !load.isStopped && world.phase === phase; i++) {
      const failure = await failureOf(
        operate(api, kind, `${tidbPrefix(world)}load/${kind}/${user}/`),
      );
      if (failure === undefined) load.succeeded += 1;
    }
    clientState(world).operationsInFlight -= 1;
    load.active -= 1;
  };
  asyncClient(world, world.network.size - 1, name, async (ports) => {
    const api = clientState(world).isTransactional
      ? transactionalApi(libraryOf(world, ports).txn)
      : rawApi(new RawClient(rawClusterOf(world, ports)));
    await Promise.all(Array.from({ length: users }, (_, user) => runUser(api, user)));
  }).start();
  return load;
}

async function operate(api: BatchApi, kind: LoadKind, prefix: string): Promise<void> {
  if (kind === "reads") {
    await api.get(prefix);
    return;
  }
  if (kind === "writes") return api.put([prefix], valueBytes(1, 8));
  const keys = Array.from({ length: BULK_KEYS }, (_, i) => `${prefix}${i + 10}`);
  await api.put(keys, valueBytes(1, BULK_VALUE_BYTES));
  if (kind === "deleted writes") await api.remove(keys, MEDIAN);
}
