/**
 * The protocol-level workloads: one client that runs round after round
 * (docs/design/simulator.md#protocol-workloads).
 */
import { violated } from "../../checkers/verdict.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import type { Client } from "../../kernel/world.ts";
import type { Random } from "../../base/random.ts";
import { asyncAudit, asyncClient } from "../async-client.ts";
import { countOutcome } from "../../checkers/history.ts";
import { clearLocks, untilItSucceeds } from "../leftovers.ts";
import { failureOf } from "../library.ts";
import { Connection, type ProtocolParams, type ProtocolWorkload } from "./connection.ts";
import { etcdRound, globalConfigRound } from "./etcd/requests.ts";
import { PdRound } from "./pd-round.ts";
import { resourceGroupRound } from "./pd/resource-groups.ts";
import { safePointRound } from "./pd/safe-points.ts";
import { clusterInfoRound, regionLookupRound } from "./pd/topology.ts";
import { rawBackupRound } from "./raw-backup.ts";
import { rawRound } from "./raw-requests.ts";
import { StoreRound } from "./store-round.ts";
import { manyKeysRound, manyVersionsRound } from "./txn/bulk.ts";
import { contentionRound } from "./txn/contention.ts";
import { featureRound } from "./txn/features.ts";
import { importServiceRound } from "./txn/import-service.ts";
import { cleanStopRound, handoverRound } from "./txn/leaders.ts";
import { deadlineRound, limitsRound, memoryLockRound } from "./txn/limits.ts";
import { deadlockRound, lockWaitRound } from "./txn/lock-waits.ts";
import { destroyedRangeRound } from "./txn/maintenance.ts";
import { rawNeighboursRound } from "./txn/raw-neighbours.ts";
import { rejectionRound } from "./txn/rejections.ts";
import { safeTsRound } from "./txn/safe-ts.ts";
import { TxnRound } from "./txn/txn-round.ts";
import type { Audit } from "../../liveness/phase.ts";
import { useKeyspaces } from "../../cluster/keyspaces.ts";
import type { ClientContext, WorkloadDefinition } from "../definition.ts";

interface RoundKind {
  readonly name: string;
  run(connection: Connection, random: Random, number: number): Promise<void>;
}

type Mixture = readonly (readonly [weight: number, kind: RoundKind])[];

const kind = <R>(
  name: string,
  Type: new (connection: Connection, random: Random, number: number) => R,
  body: (round: R) => Promise<void>,
): RoundKind => ({ name, run: (...args) => body(new Type(...args)) });

const CONTENTION = kind("contention", TxnRound, contentionRound);

const FEATURES = kind("watches and backups", TxnRound, featureRound);

const DESTROYED_RANGE = kind("a destroyed range", TxnRound, destroyedRangeRound);

/** The first kind of each is also the audit. */
const ROUNDS: Readonly<Record<ProtocolWorkload, Mixture>> = {
  transactions: [
    [16, CONTENTION],
    [1, kind("many keys", TxnRound, manyKeysRound)],
    [2, kind("many versions", TxnRound, manyVersionsRound)],
    [2, kind("raw neighbours", TxnRound, rawNeighboursRound)],
  ],
  contention: [[1, CONTENTION]],
  features: [[1, FEATURES]],
  scheduler: [
    [0, CONTENTION],
    [5, kind("lock waits", TxnRound, lockWaitRound)],
    [2, kind("a deadlock", TxnRound, deadlockRound)],
    [4, kind("a handover", TxnRound, handoverRound)],
    [2, DESTROYED_RANGE],
    [2, kind("safe timestamps", TxnRound, safeTsRound)],
    [2, kind("rejections", TxnRound, rejectionRound)],
    [2, kind("ImportSST calls", TxnRound, importServiceRound)],
    [0, kind("a clean stop", TxnRound, cleanStopRound)],
    [0, kind("limits", TxnRound, limitsRound)],
    [1, kind("a deadline", TxnRound, deadlineRound)],
    [1, kind("in-memory locks", TxnRound, memoryLockRound)],
  ],
  raw: [
    [2, kind("raw requests", StoreRound, rawRound)],
    [0, kind("a raw backup", StoreRound, rawBackupRound)],
  ],
  placement: [
    [3, kind("safe points", PdRound, safePointRound)],
    [3, kind("etcd requests", PdRound, etcdRound)],
    [2, kind("region lookups", PdRound, regionLookupRound)],
    [1, kind("global config", PdRound, globalConfigRound)],
    [1, kind("resource groups", PdRound, resourceGroupRound)],
    [1, kind("cluster information", PdRound, clusterInfoRound)],
  ],
};

/** Above the number of any round of the client. */
const AUDIT_ROUND = 90_000;

/**
 * The workload's client must be the only one, except for a splitter, whose node and name it shares.
 */
export const PROTOCOL: WorkloadDefinition<ProtocolParams> = {
  count: ({ protocol }) => Number(protocol !== undefined),
  client: protocolClient,
  audit: protocolAudit,
};

function protocolClient(scenario: ClientContext<ProtocolParams>): Client {
  const { world } = scenario;
  const [node, name] = [world.servers.length, "client1"];
  const { protocolKeyspace } = scenario.workload;
  if (protocolKeyspace !== undefined) useKeyspaces(world, [protocolKeyspace, "two"]);
  const rounds = ROUNDS[scenario.workload.protocol!];
  return asyncClient(world, node, name, async (ports, operate) => {
    const connection = new Connection(world, scenario, { node, name }, ports);
    await operate(scenario.thinkUs, async (random, number) => {
      // A run begins with one round of each kind.
      const drawn = rounds[number]?.[1] ?? pickNamed(random, "kind", rounds, (one) => one.name);
      const { throttled } = connection;
      const failure = await failureOf(drawn.run(connection, random, number));
      countOutcome(world, name, `round of ${drawn.name}`, failure === undefined ? "ok" : "unknown");
      if (failure === undefined) return;
      connection.hasLeftovers = true;
      if (!connection.isCalm || connection.throttled > throttled) return;
      const text = `a round of ${drawn.name} failed without faults: ${failure.message}`;
      violated(world, "protocol", text, { nodes: [name] });
    });
  });
}

/** After the faults a whole round must succeed, and all locks must be resolvable. */
function protocolAudit(scenario: ClientContext<ProtocolParams>): Audit {
  const { world } = scenario;
  return asyncAudit(scenario, "starts", async (ports, audit) => {
    const connection = new Connection(world, scenario, scenario, ports);
    const random = seededDraws(world.decisions, "auditor");
    const [, first] = ROUNDS[scenario.workload.protocol!][0]!;
    let number = AUDIT_ROUND;
    connection.splitsLeft = 0;
    audit.doing = `runs a round of ${first.name}`;
    await untilItSucceeds(ports, () => first.run(connection, random, number++));
    if (first === CONTENTION || first === FEATURES)
      await clearLocks(world, ports, connection.cluster, audit);
  });
}
