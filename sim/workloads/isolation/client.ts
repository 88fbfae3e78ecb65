/** A client whose transactions are recorded: one operation after another. */
import { pickNamed } from "../../base/decisions/choices.ts";
import type { Client } from "../../kernel/world.ts";
import { MEDIAN } from "../../base/random.ts";
import { asyncClient } from "../async-client.ts";
import { withDirectCalls } from "../direct-calls.ts";
import { boundedCommits, libraryOf, modeOf } from "../library.ts";
import {
  type RecordedParams,
  type WorkloadState,
  workloadStateBorder,
  workloadStateOf,
} from "./state.ts";
import { recordedAudit } from "./audit.ts";
import { archivesOf, sharedArchive } from "../../checkers/version-archive.ts";
import { clientState } from "../../cluster/client-state.ts";
import { runTransactionKind } from "./operations.ts";
import type { Writer } from "./history-recorder.ts";
import {
  type ClientContext,
  hasReached,
  sharedState,
  type Shared,
  type WorkloadDefinition,
} from "../definition.ts";

const DENSE_SILENCE_MS = 200;
/** An appender pauses once for all transactions that it begins together. */
const APPENDER_PAUSES = 20;

export const recordedState: Shared<RecordedParams, WorkloadState> = sharedState(
  ({ world, workload }) => {
    const state = workloadStateOf(world, workload);
    const clients = clientState(world);
    clients.isTransactional = true;
    clients.transactionalKeys = (random) => workloadStateBorder(state, random);
    if (workload.isDense === true) clients.silenceMs = DENSE_SILENCE_MS;
    if (workload.collectors) archivesOf(world).versionArchive = sharedArchive(world);
    return state;
  },
);

export const RECORDED: WorkloadDefinition<RecordedParams> = {
  count: ({ recorded = 0, appenders = 0 }) => recorded + appenders,
  client: recordedClient,
  audit: (context) => recordedAudit(context.world, context.node, recordedState(context)),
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
  const { recorded = 0, directCalls } = workload;
  const workloadState = recordedState(context);
  const isAppender = index >= recorded;
  const kinds = isAppender ? ([[1, "appends"]] as const) : workloadState.transactionKinds;
  const thinkUs = context.thinkUs * (isAppender ? APPENDER_PAUSES / workloadState.speedup : 1);
  return asyncClient(world, node, name, async (given, operate) => {
    const ports = directCalls === true ? withDirectCalls(world, given) : given;
    const { txn } = libraryOf(world, boundedCommits(ports, workloadState.boundMs));
    const writer: Writer = { workloadState, ports, txn, random: MEDIAN, name, count: 0 };
    await operate(thinkUs, (random) => {
      writer.random = random;
      return runTransactionKind(
        writer,
        pickNamed(random, "kind", kinds),
        modeOf(random, workloadState.mix),
      );
    });
  });
}
