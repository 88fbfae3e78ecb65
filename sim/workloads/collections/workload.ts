/**
 * Clients of collections. Several releases of a declaration write and read the same records, while
 * operators build and drop indexes, and delete whole collections. Each operation draws its release.
 * `checkers/collections/` judges the committed history and all answers.
 */
import { pickNamed } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { pick } from "../../base/random.ts";
import { collectionCalls } from "../../checkers/collections/laws.ts";
import { entryPrefix, recordKey } from "../../checkers/collections/model.ts";
import { countOutcome } from "../../checkers/history.ts";
import { clientState } from "../../cluster/client-state.ts";
import type { Client } from "../../kernel/world.ts";
import { asyncClient } from "../async-client.ts";
import { outcomeOf, splitAt } from "../calls.ts";
import { lockAudit } from "../contenders.ts";
import { type ClientContext, sharedState, type WorkloadDefinition } from "../definition.ts";
import { failureOf, mixOf, restartingLibrary } from "../library.ts";
import { edgeCaseClient, STORIES } from "./edge-cases/client.ts";
import { build, check, drop, wipe } from "./maintenance.ts";
import { LATER_VERSION, layoutOf, type ReleaseName, RELEASES } from "./releases.ts";
import { changeFunction, makeMistakes, migrate, nest, repair, restore, stage } from "./repairs.ts";
import { clear, load, readSnapshot, transact, writeDirectly } from "./transactions.ts";
import { type Activity, IDS, type User } from "./user.ts";

interface Params {
  readonly collections?: {
    /** The clients that read and write. */
    readonly users: number;
    /** The clients that build and drop. One more makes repairs. */
    readonly operators: number;
    /** Whether the collections get more records than a build takes in one batch. */
    readonly isLarge?: boolean;
    /** Replaces all those clients by the edge cases, which tolerate no fault. */
    readonly hasEdgeCases?: boolean;
  };
}

type Weighted<T> = readonly (readonly [weight: number, value: T])[];

/** Only the second collection gets records of version 2, which the earlier releases cannot read. */
const RELEASES_OF: Readonly<Record<string, Weighted<ReleaseName>>> = {
  parcels: [
    [1, "no indexes"],
    [3, "two indexes"],
    [6, "five indexes"],
    [4, "writeAs"],
  ],
  orders: [
    [1, "five indexes"],
    [5, "writeAs"],
    [5, "version 2"],
  ],
};

const OPERATIONS = {
  transact,
  "write directly": writeDirectly,
  read: readSnapshot,
  clear,
  split,
  check,
  build,
  drop,
  wipe,
  load,
  repair,
  migrate,
  stage,
  restore,
  "change a function": changeFunction,
  nest,
  "make mistakes": makeMistakes,
} as const;

type Kind = keyof typeof OPERATIONS;

const USERS: Weighted<Kind> = [
  [30, "transact"],
  [6, "write directly"],
  [16, "read"],
  [1, "clear"],
  [1, "split"],
  [1, "check"],
];
const OPERATORS: Weighted<Kind> = [
  [6, "build"],
  [2, "drop"],
  [3, "wipe"],
];
const REPAIRS: Weighted<Kind> = [
  [2, "repair"],
  [1, "migrate"],
  [1, "stage"],
  [2, "restore"],
  [1, "change a function"],
  [1, "nest"],
  [1, "make mistakes"],
];

/** After these failures, nothing of the call can still commit. */
const CERTAIN_FAILURES: ReadonlySet<string> = new Set([
  "conflict",
  "deadlock",
  "exists",
  "misuse",
  "refused",
]);

export const COLLECTIONS: WorkloadDefinition<Params> = {
  count: ({ collections }) =>
    collections?.hasEdgeCases === true
      ? STORIES.length
      : collections
        ? collections.users + collections.operators + 1
        : 0,
  client: (context) =>
    context.workload.collections!.hasEdgeCases === true
      ? edgeCaseClient(context, STORIES[context.index]!)
      : collectionClient(context),
  audit: lockAudit,
};

const sharedOf = sharedState(({ world }: ClientContext) => {
  clientState(world).isTransactional = true;
  const activities = new Map<string, Activity>();
  for (const name of Object.keys(RELEASES_OF)) {
    collectionCalls(world).set(name, []);
    activities.set(name, { running: 0, maintaining: 0, wipe: undefined, hasLateCommits: false });
  }
  return { mix: mixOf(seededDraws(world.decisions, "collections/modes")), activities };
});

function collectionClient(context: ClientContext<Params>): Client {
  const { world, node, name, index, thinkUs } = context;
  const { users, operators, isLarge = false } = context.workload.collections!;
  const { mix, activities } = sharedOf(context);
  const kinds = index < users ? USERS : index < users + operators ? OPERATORS : REPAIRS;
  const slowdown = kinds === USERS ? 1 : kinds === OPERATORS ? 3 : 8;
  const collections = Object.keys(RELEASES_OF).map((one) => [1, one] as const);
  return asyncClient(world, node, name, (ports, operate) => {
    const warnings: string[] = [];
    const warn = (text: string): void => void warnings.push(text);
    const library = restartingLibrary(world, name, { ...ports, warn });
    return operate(slowdown * thinkUs, (random, number) => {
      const collection = pickNamed(random, "collection", collections);
      const release = RELEASES[pickNamed(random, "release", RELEASES_OF[collection]!)];
      const kind = isLarge && index === 0 && number < 2 ? "load" : pickNamed(random, "kind", kinds);
      const user = {
        ...library(),
        context,
        random,
        mix,
        operation: `${name}/${number}`,
        collection,
        activity: activities.get(collection)!,
        warnings,
        release,
        layout: layoutOf(collection, release),
      };
      return kinds === REPAIRS ? run(user, kind).then(() => undefined) : runBesideWipes(user, kind);
    });
  });
}

/** Nothing begins during a wipe, and no wipe begins during a build or a drop. */
async function runBesideWipes(user: User, drawn: Kind): Promise<void> {
  const { activity } = user;
  const kind = activity.wipe === "failed" ? "wipe" : drawn;
  if (activity.wipe === "running" || (kind === "wipe" && activity.maintaining > 0)) return;
  const maintaining = kind === "build" || kind === "drop" ? 1 : 0;
  activity.running += 1;
  activity.maintaining += maintaining;
  const reason = await run(user, kind);
  activity.running -= 1;
  activity.maintaining -= maintaining;
  if (reason !== undefined && !CERTAIN_FAILURES.has(reason)) activity.hasLateCommits = true;
  if (reason !== undefined && kind === "wipe") activity.wipe = "failed";
}

/** Returns the reason of a failure. */
async function run(user: User, kind: Kind): Promise<string | undefined> {
  const failure = await failureOf(OPERATIONS[kind](user));
  // A misuse is a bug of the workload or of the client, and fails the run.
  if (failure?.reason === "misuse" && !failure.message.includes(LATER_VERSION)) throw failure;
  countOutcome(user.context.world, user.context.name, `collections: ${kind}`, outcomeOf(failure));
  return failure?.reason;
}

/** Puts a border between records, or between the entries of two indexes. */
function split({ random, cluster, collection, release }: User): Promise<unknown> {
  const entries = release.indexes.map((index) => entryPrefix(collection, index));
  return splitAt(cluster, pick(random, [recordKey(collection, pick(random, IDS)), ...entries]));
}
