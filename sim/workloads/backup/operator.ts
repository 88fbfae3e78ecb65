/** What the clients that back up and restore have in common. */
import { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import type { Random } from "../../base/random.ts";
import { copyOf, recordCopy } from "../../checkers/backups.ts";
import { countOutcome } from "../../checkers/history.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { World } from "../../kernel/world.ts";
import { finalTasks } from "../../liveness/final-tasks.ts";
import { type Caller, valuesOf } from "../calls.ts";
import type { ClientContext, Counts } from "../definition.ts";
import { libraryOf, PATIENCE } from "../library.ts";
import { judgeFailure } from "./host.ts";

export const SHORT_TTL_SECONDS = 2;
export const LONG_TTL_SECONDS = 30;

/** The workloads whose keys are backed up. */
export type BackupParams = Counts<"bank" | "deleters"> & { readonly keyspaces?: boolean };
export type BackupContext = ClientContext<BackupParams>;

/** Returns the prefixes of the keys that only ordinary transactions write. */
export const transactionalPrefixes = ({ workload }: BackupContext): readonly string[] => [
  ...(workload.bank ? ["bank/"] : ["list/", "register/", "set/", "unique/"]),
  ...(workload.deleters ? ["grave/"] : []),
];

export const hasClockFaults = ({ faults, faultRules }: BackupContext): boolean =>
  faultRules !== undefined || faults.some(({ type }) => type.startsWith("clock"));

export class Operator {
  readonly world: World;
  readonly name: string;
  readonly ports: Ports;
  readonly cluster: Cluster;
  readonly txn: TxnClient;

  constructor({ world, name }: Caller, ports: Ports) {
    this.world = world;
    this.name = name;
    this.ports = ports;
    ({ cluster: this.cluster, txn: this.txn } = libraryOf(world, ports));
  }

  /** `task` must succeed once the cluster has converged. */
  afterFaults(what: string, task: (random: Random) => Promise<unknown>): void {
    const run = async (): Promise<void> => {
      await task(seededDraws(this.world.decisions, `client/${this.name}/final`));
    };
    finalTasks(this.world).push({ client: this.name, check: "backups", what, run });
  }

  /** Counts the outcome of `work`. It is `unknown` if the run can be resumed. */
  async count(
    kind: string,
    work: Promise<"refused" | void>,
  ): Promise<"ok" | "refused" | "unknown"> {
    const outcome = await work.then(
      (result) => result ?? "ok",
      (error: unknown) => judgeFailure(error, (text) => this.fail(text)),
    );
    countOutcome(this.world, this.name, kind, outcome);
    return outcome;
  }

  /** The keys below `prefix` now, without it. */
  async read(prefix: Key): Promise<Map<Key, Uint8Array>> {
    const snapshot = await this.txn.snapshot(undefined, PATIENCE);
    return valuesOf(snapshot.scan({ ...PATIENCE, prefix }), prefix.length);
  }

  /** `checkers/backups.ts` compares them with the version archive. */
  record(
    what: string,
    backup: KeyRange & { readonly timestamp: bigint },
    found: ReadonlyMap<Key, Uint8Array>,
    keyspace?: string,
  ): void {
    recordCopy(this.world, copyOf(this.name, what, backup, found, keyspace));
  }

  expect(holds: boolean, problem: string): void {
    if (holds) passed(this.world, "backups");
    else this.fail(problem);
  }

  fail(text: string): void {
    violated(this.world, "backups", `${this.name}: ${text}`, { nodes: [this.name] });
  }
}
