/**
 * Two users whose grants on shared prefixes come and go. Each also has two prefixes of its own,
 * whose locks the other one tries to commit. It may read one of them.
 */
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import { type Key, keyAfter, keyToBytes, prefixEnd } from "../../engine/base/bytes.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import { REPEATABLE } from "../../client/core/routing/cluster.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { AccessAction, AccessChange, Grant } from "../../engine/protocol/gen/accesspb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { DENIED } from "../../engine/protocol/status.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import { seededDraws, settle } from "../base/decisions/decisions.ts";
import { below, between, chance, pick, type Random, sample, shuffled } from "../base/random.ts";
import { unloggedFaults } from "../checkers/client/ended-transactions.ts";
import { countOutcome } from "../checkers/history.ts";
import type { PermissionChecker } from "../checkers/permissions.ts";
import { leaderOf, orderLeader } from "../cluster/admin.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import { usersOf } from "../cluster/service/users.ts";
import { serviceOf } from "../kernel/request-path.ts";
import { perRun } from "../kernel/run-state.ts";
import type { Client, World } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { callOf } from "./calls.ts";
import type { WorkloadDefinition } from "./definition.ts";
import { runFinisher } from "./finisher.ts";
import { keepLock } from "./foreign-locks.ts";
import { failureOf, type Library, libraryOf, mixOf, modeOf, PATIENCE } from "./library.ts";
import { checkedUser, usePermissions } from "./permission-gate.ts";

const USERS: readonly string[] = ["alice", "bob"];

const SHARED = ["a", "c", "e"];
const THINK_US = 150_000;
const HALF = 500_000;
/** Short, because a store without a current policy makes its users wait. */
const OPTIONS = { timeoutMs: 1500 };

interface Users {
  readonly world: World;
  readonly checker: PermissionChecker;
  readonly libraries: Map<string, Library>;
}

type Operation = readonly [name: string, run: (random: Random, number: number) => Promise<unknown>];

const prefixOf = (world: World, area: string): Key => `${tidbPrefix(world)}acl/${area}/` as Key;

const otherThan = (user: string): string => USERS.find((name) => name !== user)!;
/** The area that only this user writes, and the other one reads. */
const shownBy = (user: string): string => `shown-by-${user}`;

const sharedUsers = perRun((world): Users => ({
  world,
  checker: usePermissions(world),
  libraries: new Map(),
}));

export const PERMISSIONS: WorkloadDefinition<{ readonly users?: boolean }> = {
  count: ({ users }) => (users === true ? USERS.length : 0),
  client({ world, node, name, index }) {
    const [users, user] = [sharedUsers(world), USERS[index]!];
    usersOf(world).set(node, checkedUser(world, users.checker, user));
    return userClient(users, node, name, user);
  },
  features: { permissions: { enable: { users: true }, happened: "permissions" } },
};

function userClient(users: Users, node: number, name: string, user: string): Client {
  const { world, checker } = users;
  const mix = mixOf(seededDraws(world.decisions, `client/${name}`));
  return asyncClient(world, node, name, (ports, operate) => {
    const library = libraryOf(world, ports);
    const { txn } = library;
    users.libraries.set(user, library);
    runFinisher(world, ports);
    const keyIn = (random: Random, area = pick(random, SHARED)): string =>
      `${prefixOf(world, area)}${below(random, 3)}`;
    const write = (random: Random, number: number): Promise<void> =>
      txn.transaction(
        async (transaction) => {
          for (const area of sample(random, SHARED, 1 + below(random, 2)))
            await transaction.put(keyIn(random, area), `${user}/${number}`);
        },
        { ...modeOf(random, mix).options, ...PATIENCE, ...OPTIONS },
      );
    const read = async (random: Random): Promise<unknown> =>
      (await txn.snapshot(undefined, OPTIONS)).get(keyIn(random), OPTIONS);
    const scan = async (random: Random): Promise<unknown> => {
      const first = pick(random, SHARED);
      const last = chance(random, HALF) ? first : SHARED.at(-1)!;
      const range = { start: prefixOf(world, first), end: `${prefixOf(world, last)}9` };
      const snapshot = await txn.snapshot(undefined, OPTIONS);
      return snapshot.scan({ ...range, reverse: chance(random, HALF), ...OPTIONS }).next();
    };
    const probe = async (random: Random): Promise<unknown> => {
      const prefix = prefixOf(world, pick(random, [user, ...SHARED]));
      const version = await txn.timestamp(OPTIONS);
      const backoff = new Backoff(ports, OPTIONS.timeoutMs, undefined);
      return library.cluster.send(backoff, prefix, REPEATABLE, (context) =>
        boundaryCall(random, prefix, version, context),
      );
    };
    const operations: (readonly [weight: number, Operation])[] = [
      [4, ["write as a user", write]],
      [4, ["read as a user", read]],
      [2, ["scan as a user", scan]],
      [2, ["keep a lock from another user", (random) => guardLock(users, user, random)]],
      [3, ["change grants", (random) => Promise.resolve(changeGrants(world, user, random))]],
      [
        settle<boolean>(world.decisions, "callsAtBoundaries", true, false) ? 5 : 0,
        ["call at the boundary of a grant", probe],
      ],
    ];
    // Only the request path checks streams.
    if (serviceOf(world).path !== undefined)
      operations.push([
        2,
        ["watch as a user", (random) => watchUntilRevoked(world, library, user, random)],
      ]);
    return operate(THINK_US, async (random, number) => {
      createUser(world, user);
      const [what, run] = pickNamed(random, "what", operations, ([named]) => named);
      const failure = await failureOf(run(random, number));
      const isDenied = failure?.message.startsWith(DENIED) === true;
      if (isDenied)
        checker.expect(failure.reason === "refused", name, `takes a denial for ${failure.reason}`);
      const outcome = failure === undefined ? "ok" : isDenied ? "refused" : "unknown";
      countOutcome(world, name, what, outcome);
    });
  });
}

function submit(world: World, change: Partial<AccessChange>): void {
  // A client that loses a right cannot remove its locks.
  if (change.action === AccessAction.REVOKE || change.action === AccessAction.REMOVE_USER)
    unloggedFaults(world).count += 1;
  orderLeader(world, { type: "access", change: AccessChange.make(change) });
}

/** Orders what is missing of the user, of its role of the same name, and of its own grants. */
function createUser(world: World, name: string): void {
  const policy = leaderOf(world)?.state?.catalog.access;
  const role = policy?.roles.find((one) => one.name === name);
  const grants = [name, shownBy(name), shownBy(otherThan(name))].map((area, i) =>
    Grant.make({ write: i < 2, prefix: prefixOf(world, area) }),
  );
  if (role === undefined) submit(world, { action: AccessAction.ADD_ROLE, name });
  else if (role.grants.length === 0)
    for (const grant of grants) submit(world, { action: AccessAction.GRANT, name, grant });
  if (role !== undefined && policy?.users.every((one) => one.name !== name) === true)
    submit(world, { action: AccessAction.ADD_USER, name, roles: [name] });
}

/** Watches a prefix for a while, and gives up the grant for it once the watch runs. */
async function watchUntilRevoked(
  world: World,
  { cluster, txn }: Library,
  name: string,
  random: Random,
): Promise<void> {
  const role = leaderOf(world)?.state?.catalog.access.roles.find((one) => one.name === name);
  if (role === undefined || role.grants.length === 0) return;
  const grant = pick(random, role.grants);
  const signal = new Ending();
  const { clock } = cluster.ports;
  const events = txn.watch({ prefix: keyToBytes(grant.prefix), holdMs: 0, signal });
  const watching = failureOf(
    (async () => {
      while ((await events.next()).done !== true);
    })(),
  ).finally(() => signal.abort());
  await clock.sleep(100, signal);
  submit(world, { action: AccessAction.REVOKE, name, grant });
  await clock.sleep(OPTIONS.timeoutMs, signal);
  signal.abort();
  submit(world, { action: AccessAction.GRANT, name, grant });
  const failure = await watching;
  if (failure !== undefined && failure.reason !== "cancelled") throw failure;
}

function changeGrants(world: World, name: string, random: Random): void {
  const { GRANT, REVOKE, REMOVE_USER } = AccessAction;
  const prefix = prefixOf(world, pick(random, SHARED));
  const grant = Grant.make({ write: chance(random, 700_000), prefix });
  const action = chance(random, 50_000) ? REMOVE_USER : pick(random, [GRANT, GRANT, REVOKE]);
  submit(world, { action, name, grant });
}

async function guardLock(users: Users, user: string, random: Random): Promise<void> {
  const { world, checker, libraries } = users;
  const other = otherThan(user);
  const prefix = prefixOf(world, pick(random, [user, shownBy(user)]));
  const key = await keepLock(random, prefix, libraries.get(user)!, libraries.get(other)!);
  checker.expect(key === undefined, other, `has committed ${key}, a lock of ${user}`);
}

/**
 * A request that changes nothing, with keys at and beside the boundaries of a grant. `version` is a
 * timestamp that no transaction has.
 */
function boundaryCall(random: Random, prefix: Key, version: bigint, context: kv.Context): TikvCall {
  const end = prefixEnd(prefix);
  const ascending = [
    prefix.slice(0, -1),
    prefix,
    keyAfter(prefix),
    `${prefix}\xff`,
    end,
    keyAfter(end),
  ] as Key[];
  const first = below(random, ascending.length - 1);
  const [startKey, endKey] = [
    ascending[first]!,
    ascending[between(random, first + 1, ascending.length - 1)]!,
  ];
  const keys = shuffled(random, [startKey, endKey]);
  const key = keys[0]!;
  const range = { startKey, endKey, limit: 1 };
  return pick<TikvCall>(random, [
    callOf("KvGet", context, { key, version }),
    callOf("KvBatchGet", context, { keys, version }),
    callOf("KvBufferBatchGet", context, { keys, version }),
    callOf("MvccGetByKey", context, { key }),
    callOf("KvScan", context, { ...range, version }),
    callOf("KvScan", context, {
      limit: 1,
      startKey: endKey,
      endKey: startKey,
      reverse: true,
      version,
    }),
    callOf("KvScanLock", context, { ...range, maxVersion: version }),
    callOf("KvTxnHeartBeat", context, { startVersion: version, primaryLock: key }),
    callOf("KVPessimisticRollback", context, { startVersion: version, keys, forUpdateTs: version }),
  ]);
}
