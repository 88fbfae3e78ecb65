/** Clients that run contended transactions in every mode, and record them for the specification. */
import { pickNamed } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { pick } from "../../base/random.ts";
import { clientState } from "../../cluster/client-state.ts";
import type { Client } from "../../kernel/world.ts";
import { asyncClient } from "../async-client.ts";
import { callerOf, historyBelow } from "../callers.ts";
import type { ClientContext, Counts, Shared, WorkloadDefinition } from "../definition.ts";
import { hasReached, sharedState } from "../definition.ts";
import { withDirectCalls } from "../direct-calls.ts";
import type { Mix, ReadParams } from "../library.ts";
import { boundedCommits, boundOf, libraryOf, mixOf, modeOf, readersOf } from "../library.ts";
import { specificationAudit } from "../specification.ts";
import { KINDS } from "./kinds.ts";
import { borderIn, poolsOf, type SharedKeys } from "./pools.ts";
import { Writer } from "./writer.ts";

const DENSE = { speedup: 20, keys: 3, silenceMs: 200 } as const;
/** An appender pauses once for all transactions that it begins together. */
const APPENDER_PAUSES = 20;
/** A seed gives each kind no weight, this one, or three times as much. */
const WEIGHTS = {
  lists: 4,
  registers: 3,
  set: 2,
  skew: 2,
  "locking skew": 2,
  insert: 2,
  many: 1,
  snapshot: 2,
  instants: 1,
};
/** Each of these draws its weight from a stream of its own. */
const RARE_WEIGHTS = { twins: [0, 0, 1, 6], relapse: [0, 0, 1, 6], vigil: [0, 0, 0, 2] };

export interface RecordedParams extends ReadParams, Counts<"recorded"> {
  /** More clients, which run many short transactions at once. */
  readonly appenders?: number;
  /** Transactions have short pauses and TTLs and more keys, and calls time out early. */
  readonly isDense?: boolean;
  /** Transactions get timestamps and values as in an embedded database. */
  readonly directCalls?: boolean;
}

interface RecordedState extends SharedKeys {
  readonly kinds: readonly (readonly [weight: number, kind: string])[];
  readonly mix: Mix;
  readonly boundMs: number | undefined;
}

export const recordedState: Shared<RecordedParams, RecordedState> = sharedState(
  ({ world, workload }) => {
    const { speedup, keys } = workload.isDense === true ? DENSE : { speedup: 1, keys: 1 };
    const [random, readers] = [seededDraws(world.decisions, "desk"), readersOf(workload)];
    const kinds = [
      ...Object.entries(WEIGHTS).map(
        ([kind, usual]) => [pick(random, [0, usual, 3 * usual]), kind] as const,
      ),
      ...Object.entries(RARE_WEIGHTS).map(
        ([kind, weights]) =>
          [pick(seededDraws(world.decisions, `desk/${kind}`), weights), kind] as const,
      ),
    ];
    const [mix, boundMs] = [mixOf(random, readers, speedup), boundOf(random)];
    const pools = poolsOf(random, keys, Boolean(workload.appenders));
    for (const { prefix } of Object.values(pools))
      for (const before of ["", "then ", "with "]) historyBelow(world, `${before}${prefix}/`);
    const clients = clientState(world);
    clients.isTransactional = true;
    clients.transactionalKeys = (draws) => borderIn(pools, draws);
    if (workload.isDense === true) clients.silenceMs = DENSE.silenceMs;
    if (kinds.every(([weight]) => weight === 0)) kinds.splice(0, Infinity, [1, "lists"]);
    const progress = { instants: [], written: new Set<string>(), nextValue: 1 };
    return { world, readers, speedup, kinds, mix, boundMs, ...pools, ...progress };
  },
);

export const RECORDED: WorkloadDefinition<RecordedParams> = {
  count: ({ recorded = 0, appenders = 0 }) => recorded + appenders,
  client: recordedClient,
  audit: specificationAudit,
  features: {
    "stale reads": {
      chance: 500_000,
      disable: { staleReads: false },
      happened: hasReached("stale read served"),
    },
    "follower reads": {
      chance: 500_000,
      disable: { followerReads: false },
      happened: hasReached("follower read served"),
    },
    "direct calls": { enable: { directCalls: true }, happened: hasReached("direct get served") },
  },
};

function recordedClient(context: ClientContext<RecordedParams>): Client {
  const { world, node, name, index, workload } = context;
  const shared = recordedState(context);
  const isAppender = index >= (workload.recorded ?? 0);
  const kinds = isAppender ? ([[1, "appends"]] as const) : shared.kinds;
  const thinkUs = context.thinkUs * (isAppender ? APPENDER_PAUSES / shared.speedup : 1);
  return asyncClient(world, node, name, (given, operate) => {
    const ports = workload.directCalls === true ? withDirectCalls(world, given) : given;
    const library = libraryOf(world, boundedCommits(ports, shared.boundMs));
    const caller = callerOf(context, library, historyBelow(world, "list/"));
    return operate(thinkUs, (random) => {
      const kind = pickNamed(random, "kind", kinds);
      return KINDS[kind]!(new Writer(shared, caller, random, kind), modeOf(random, shared.mix));
    });
  });
}
