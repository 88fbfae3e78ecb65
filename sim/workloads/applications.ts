/**
 * Callers that use the specification's keys together with other features: backups, flashback,
 * imports and shared locks. Schedules name their kinds and operations.
 */
import { pickNamed } from "../base/decisions/choices.ts";
import { below, pick, type Random } from "../base/random.ts";
import { transactionAuthors } from "../checkers/authors.ts";
import type { Client } from "../kernel/world.ts";
import { ROOT, sample } from "../specification/arguments.ts";
import { OPERATIONS, SPLIT_KEYS } from "../specification/operations.ts";
import { getForUpdate, transaction, write } from "../specification/transactions.ts";
import { asyncClient } from "./async-client.ts";
import { callerOf, counted, historyBelow } from "./callers.ts";
import { splitAt } from "./calls.ts";
import { backUp, backUpLog, type User } from "./copies.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";
import { OwnRange } from "./own-range.ts";
import { libraryOf, PATIENCE } from "./library.ts";
import { withSharedLocks } from "./shared-locks.ts";

type Run = (user: User, random: Random) => Promise<unknown>;

const generated = (kind: string): Run => {
  const [, { arbitrary }] = [...OPERATIONS.watches, ...OPERATIONS.calls].find(
    ([, one]) => one.kind === kind,
  )!;
  return async ({ caller }, random) => sample(arbitrary, () => random.int32())(caller, undefined);
};

const split: Run = async ({ cluster, caller }, random) =>
  caller.host.isUndisturbed || splitAt(cluster, pick(random, SPLIT_KEYS));

/** The keys of other workloads that only transactions write, at any isolation level. */
const LOCKABLE = /^(list|register|set|unique|bank|0\/parent|spec)\//;
const RECENT_TRANSACTIONS = 8;

/** Holds a shared or an exclusive lock on a key that any workload has just written. */
const lock: Run = async ({ world, cluster, caller, context }, random) => {
  const keys = [...transactionAuthors(world).values()]
    .slice(-RECENT_TRANSACTIONS)
    .flatMap(({ writes }) => [...writes.keys()].filter((key) => LOCKABLE.test(key)));
  const primary = `${ROOT}y/primary/${caller.name}`;
  const [key, isShared] = [pick(random, [...keys, primary]), below(random, 2) === 0];
  if (key === primary) return;
  const { history, host } = caller;
  if (![...history.roots].some((root) => key.startsWith(root))) history.foreign.add(key);

  const ports = withSharedLocks(cluster.ports, (one) => isShared && one === key);
  const mode = { pessimistic: true, asyncCommit: false, onePC: false, lockTtlMs: 300, ...PATIENCE };
  const holder = callerOf(context, libraryOf(world, ports), history);
  await transaction(holder, "transaction", mode, [
    (_, open) => write(holder, open, "put", { key: primary, text: caller.nextId() }),
    (_, open) => getForUpdate(holder, open, key),
    () => host.sleep(below(random, 50), undefined),
  ]);
};

const MIXED = ["change", "import", "import", "clear", "rewind", "backUp"] as const;

/** Changes a new range by one feature after another. */
const inOwnRange =
  (steps: (random: Random) => readonly (typeof MIXED)[number][]): Run =>
  async (user, random) => {
    const range = new OwnRange(user, user.caller.nextId(), 2);
    try {
      for (const step of ["change", ...steps(random)] as const) {
        if (user.world.phase !== "safety") return;
        await range.recall();
        await range[step](random);
      }
    } finally {
      await range.release(random);
    }
  };

const mixed = (random: Random): (typeof MIXED)[number][] => [
  ...Array.from({ length: 1 + below(random, 4) }, () => pick(random, MIXED)),
  "rewind",
  "backUp",
];

type Kind = "expiry" | "hot keys" | "deleteRange" | "shared keys" | "serializable";
type Operations = Readonly<Record<string, readonly [weight: number, run: Run]>>;

const KINDS: Readonly<Record<Kind, readonly [thinkMs: number, Operations]>> = {
  expiry: [
    200,
    {
      put: [4, generated("put")],
      read: [3, generated("reads at an expiry")],
      insert: [2, generated("concurrent inserts")],
      serializable: [3, generated("work under a lease")],
      watch: [1, generated("watch")],
      backup: [1, backUp],
      "log backup": [2, backUpLog],
      flashback: [1, inOwnRange(() => ["change", "rewind"])],
      split: [1, split],
    },
  ],
  "hot keys": [
    700,
    {
      update: [5, generated("concurrent updates")],
      "count and insert": [2, generated("concurrent counts")],
      insert: [2, generated("concurrent inserts")],
      split: [1, split],
    },
  ],
  "shared keys": [200, { lock: [2, lock], "mixed writers": [1, inOwnRange(mixed)] }],
  serializable: [30, { "write skew": [1, generated("write skew")] }],
  deleteRange: [
    1000,
    { shared: [7, generated("deleteRange")], large: [1, generated("many keys")] },
  ],
};

/** One client for each entry. They need the final audit of another transactional workload. */
export const APPLICATIONS: WorkloadDefinition<{ readonly applications?: readonly Kind[] }> = {
  count: ({ applications = [] }) => applications.length,
  client: (context) => applicationClient(context, context.workload.applications![context.index]!),
  features: {
    expiry: { enable: { applications: ["expiry"] }, happened: /^expiry: (read|serializable)/ },
    "hot keys": { enable: { applications: ["hot keys", "hot keys"] }, happened: /^hot keys/ },
    deleteRange: { enable: { applications: ["deleteRange"] }, happened: /^deleteRange/ },
    "shared keys": { enable: { applications: ["shared keys"] }, happened: /^shared keys/ },
    serializable: { enable: { applications: ["serializable"] }, happened: /^serializable/ },
  },
};

function applicationClient(context: ClientContext, kind: Kind): Client {
  const { world, node, name } = context;
  const [thinkMs, operations] = KINDS[kind];
  const weighted = Object.entries(operations).map(([what, [weight]]) => [weight, what] as const);
  const history = historyBelow(world, ROOT);
  return asyncClient(world, node, name, (ports, operate) => {
    const library = libraryOf(world, ports);
    const user = { ...library, world, context, caller: callerOf(context, library, history) };
    const thinkUs = user.caller.host.isUndisturbed ? context.thinkUs : thinkMs * 1000;
    return operate(thinkUs, async (random) => {
      const what = pickNamed(random, "kind", weighted);
      await counted(world, user.caller, `${kind}: ${what}`, operations[what]![1](user, random));
    });
  });
}
