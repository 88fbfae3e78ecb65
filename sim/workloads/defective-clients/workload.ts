/**
 * Clients with the traits of TiKV's clients for Rust, Python and Java. Each scans or runs
 * transactions, as `ROLES` says. They need the request path, which guards the scans.
 */
import type { KeyMode } from "../../../engine/base/keyspace.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { Traits } from "../../../engine/protocol/clients.ts";
import { chance, pick, pickWeighted, type Random } from "../../base/random.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { asynchronous } from "../async-client.ts";
import { attempt, type Caller, splitAt } from "../calls.ts";
import { lockAudit } from "../contenders.ts";
import type { Counts, WorkloadDefinition } from "../definition.ts";
import { runFinisher } from "../finisher.ts";
import { libraryOf, TIMEOUT, withCalls } from "../library.ts";
import type { Stage } from "./clients.ts";
import { CORRECT_STORIES } from "./correct.ts";
import { FINISHING_STORIES, racingRollback, unmetCommit } from "./finishing.ts";
import { KEYS, Scans } from "./scans.ts";
import { type Stories, Story } from "./story.ts";
import { STORIES } from "./transactions.ts";

/** Returns the name of the next operation, and starts it. */
type Operations = (random: Random) => readonly [string, Promise<unknown>];

const STORIES_BEFORE_LONG = 12;

const ROLES: readonly ((stage: Stage) => Operations)[] = [
  scanning,
  (stage) => transacting(stage, STORIES),
  (stage) => transacting(stage, STORIES),
  scanningAsOthers,
  (stage) => transacting(stage, { ...FINISHING_STORIES, ...CORRECT_STORIES }),
  (stage) => transacting(stage, { "racing rollback": racingRollback }, unmetCommit),
];

export const DEFECTIVE_CLIENTS: WorkloadDefinition<Counts<"defectiveClients">> = {
  count: ({ defectiveClients = 0 }) => defectiveClients,
  client: asynchronous(async (context, ports, operate) => {
    const stage = stageOf(context, ports);
    if (context.index === 0) runFinisher(stage.world, ports);
    const next = ROLES[context.index % ROLES.length]!(stage);
    await operate(context.thinkUs, async (random) => {
      await attempt(context, ...next(random), "refused");
    });
  }),
  audit: lockAudit,
};

function stageOf({ world, name }: Caller, ports: Ports): Stage {
  const clusters = { raw: new Map<Traits, Cluster>(), transactional: new Map<Traits, Cluster>() };
  const clusterOf = (traits: Traits, mode: KeyMode = "transactional"): Cluster => {
    const own = withCalls(ports, (call) => ({ ...call, traits }));
    const cluster = clusters[mode].get(traits) ?? new Cluster(own, endpointsOf(world), mode);
    clusters[mode].set(traits, cluster);
    return cluster;
  };
  // The checks of the library's own requests do not apply to those of the stories.
  const cluster = new Cluster(ports, endpointsOf(world), "transactional");
  return { world, name, cluster, txn: libraryOf(world, ports).txn, clusterOf };
}

function scanning(stage: Stage): Operations {
  const scans = new Scans(stage);
  const rust: Operations = (random) => ["Rust's scan", scans.rust(random)];
  const snapshot: Operations = (random) => ["Rust's snapshot", scans.rustSnapshot(random)];
  const java: Operations = (random) => ["Java's scan", scans.java(random)];
  const kinds: readonly (readonly [number, Operations])[] = [
    [5, (random) => ["Python's scan", scans.python(random)]],
    [5, rust],
    [1, snapshot],
    [1, java],
    [1, (random) => ["split", splitAt(stage.cluster, pick(random, KEYS))]],
  ];
  /** Operations that come first: they need keys in the last region, which a split there ends. */
  let opening: Operations[] | undefined;
  return (random) => {
    if (opening !== undefined) return (opening.shift() ?? pickWeighted(random, kinds))(random);
    const splitting = pick(random, [rust, java]);
    return ["write", scans.write().then(() => (opening = [snapshot, splitting, splitting]))];
  };
}

/** Clients that only share the headers of those above. They read the keys that those write. */
function scanningAsOthers(stage: Stage): Operations {
  const scans = new Scans(stage);
  let isWritten = false;
  return (random) => {
    if (!isWritten) return ["write", scans.write().then(() => (isWritten = true))];
    if (chance(random, 150_000)) return ["split", splitAt(stage.cluster, pick(random, KEYS))];
    if (chance(random, 400_000)) return ["fork's scan", scans.fork(random)];
    return ["correct scan", scans.correct(random)];
  };
}

/** `long` lasts until the run ends, so it comes after other stories. */
function transacting(stage: Stage, stories: Stories, long?: Stories[string]): Operations {
  let count = 0;
  const run = async (name: string, story: Stories[string], random: Random): Promise<void> => {
    const own = `${stage.name}/${++count}/${name}`;
    await splitAt(stage.cluster, "b");
    await story(new Story(stage, own, await stage.txn.timestamp(TIMEOUT)), random);
  };
  return (random) => {
    if (long !== undefined && count === STORIES_BEFORE_LONG)
      return ["long story", run("long story", long, random)];
    const name = pick(random, Object.keys(stories));
    return [name, run(name, stories[name]!, random)];
  };
}
