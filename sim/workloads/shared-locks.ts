/**
 * Foreign key checks as TiDB makes them. A transaction writes a child row and takes shared locks on
 * parent rows, while others update the parents. If it commits, each parent must have, at the commit
 * timestamp, the value that it had under the lock.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { Ports } from "../../client/core/ports.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { Op } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { below, between, pick, type Random, sample } from "../base/random.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { World } from "../kernel/world.ts";
import { asynchronous } from "./async-client.ts";
import { attempt, commit, expect } from "./calls.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { libraryOf, mixOf, modeOf, PATIENCE, withCalls } from "./library.ts";

/**
 * The parents sort before the bank's keys and the children after them, so splits separate the two.
 */
const PARENTS: readonly string[] = ["0/parent/a", "0/parent/b", "0/parent/c"];

const isParent = (key: string): boolean => PARENTS.some((parent) => key.endsWith(parent));

export const SHARED_LOCKS: WorkloadDefinition<Counts<"sharedLockers">> = {
  count: ({ sharedLockers = 0 }) => sharedLockers,
  client: asynchronous(async ({ world, name, thinkUs }, ports, operate) => {
    const mix = mixOf(seededDraws(world.decisions, `client/${name}`));
    const sharing = libraryOf(world, withSharedLocks(ports, isParent)).txn;
    const { txn } = libraryOf(world, ports);
    await operate(thinkUs, async (random, number) => {
      if (below(random, 4) === 0) {
        const mode = modeOf(random, mix);
        const pairs = someParents(world, random).map((key) => [key, `${name}/${number}`] as const);
        await attempt({ world, name }, "update parents", commit(txn, pairs, mode));
      } else
        await attempt(
          { world, name },
          "insert a child",
          insertChild(world, name, ports, sharing, random),
        );
    });
  }),
  features: { "shared locks": { enable: { sharedLockers: 2 }, happened: "shared locks" } },
};

async function insertChild(
  world: World,
  name: string,
  { clock }: Ports,
  txn: TxnClient,
  random: Random,
): Promise<void> {
  const lockTtlMs = pick(random, [300, 1000, 3000]);
  const mode = { pessimistic: true, asyncCommit: false, onePC: false, lockTtlMs };
  const transaction = await txn.begin({ ...mode, ...PATIENCE });
  const locked = new Map<string, string>();
  try {
    await transaction.put(
      `${tidbPrefix(world)}~child/${name}`,
      String(transaction.startTs),
      PATIENCE,
    );
    for (const key of someParents(world, random)) {
      locked.set(key, textOf(await transaction.getForUpdate(key, PATIENCE)));
      await clock.sleep(below(random, 100), undefined);
    }
  } catch (error) {
    await transaction.rollback();
    throw error;
  }
  if (below(random, 8) === 0) return transaction.rollback();
  const commitTs = await transaction.commit(PATIENCE);
  const snapshot = await txn.snapshot(commitTs, PATIENCE);
  for (const [key, value] of locked) {
    const atCommit = textOf(await snapshot.get(key, PATIENCE));
    const problem = `locked ${key} with ${value}, but it has ${atCommit} at commit ${commitTs}`;
    expect({ world, name }, "shared locks", atCommit === value, problem);
  }
}

/** The client library takes only exclusive locks, so its requests are rewritten. */
export function withSharedLocks(ports: Ports, isShared: (key: string) => boolean): Ports {
  const rewritten = (call: TikvCall): TikvCall => {
    if (call.method !== "KvPessimisticLock" && call.method !== "KvPrewrite") return call;
    const op = call.method === "KvPrewrite" ? Op.SharedLock : Op.SharedPessimisticLock;
    const mutations = call.request.mutations.map((mutation) =>
      isShared(mutation.key) ? { ...mutation, op } : mutation,
    );
    return { method: call.method, request: { ...call.request, mutations } } as TikvCall;
  };
  return withCalls(ports, rewritten);
}

const someParents = (world: World, random: Random): readonly string[] =>
  sample(random, PARENTS, between(random, 1, 2)).map((key) => tidbPrefix(world) + key);

const textOf = (value: Uint8Array | undefined): string =>
  value === undefined ? "no value" : keyFromBytes(value);
