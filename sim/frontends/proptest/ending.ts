/**
 * What comes after a program: its processes stop, faults end, the cluster must recover, and what
 * its stores hold is held against what the program was told.
 */
import type { Line } from "../../base/trace/trace.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { isOver, pollUntil } from "../../kernel/loop.ts";
import { converge, heal } from "../../liveness/phase.ts";
import type { World } from "../../kernel/world.ts";
import { AUDITOR } from "../../kernel/names.ts";
import { asyncAudit } from "../../workloads/async-client.ts";
import { clearPresentLocks } from "../../workloads/leftovers.ts";
import { libraryOf } from "../../workloads/library.ts";
import { RECOVERY_MS } from "./options.ts";
import type { Moment } from "./picture.ts";
import { EVERYBODY } from "../../cluster/left-out.ts";
import { convergenceGoal } from "../../checkers/convergence.ts";
import { transactionAuthors } from "../../checkers/authors.ts";
import type { Violation } from "../../kernel/violation.ts";
import { emit } from "../../kernel/run-state.ts";
import { RUN_CONVERGED } from "../../cluster/phases.ts";

export interface Finding {
  readonly problem: string;
  readonly at?: Moment | undefined;
}

/** The host's checks of a program's calls and commits. */
export interface Reviewer {
  /** The log with the transactions of the program, their source lines and their steps. */
  detailedLog(lines: readonly Line[]): Line[];
  /** Called before the first process starts. */
  start(world: World): void;
  /** Called after `conclude`. Returns what is wrong with the program, if anything is. */
  finish(): Promise<Finding | undefined>;
}

/** Far longer than locks live, unless a program asks for more. */
const LOCKS_MS = 3_600_000;

const POLL_US = 50_000;

/**
 * Stops the program's clients, heals the cluster and waits until it has converged. Resolves to the
 * check that the cluster has violated, here or earlier in the run, if there is one.
 */
export async function conclude(world: World): Promise<Violation | undefined> {
  // As when a program exits: whatever its processes have begun is left as it is.
  for (const client of world.clients) world.pausedClients.set(client, Number.POSITIVE_INFINITY);
  convergenceGoal(world).regionLogs = undefined;
  if (!isOver(world) && world.phase === "safety") await heal(world, RECOVERY_MS, EVERYBODY);
  await clearLocks(world);
  await converge(world, RECOVERY_MS, "the last lock was cleared away");
  if (!isOver(world)) emit(world, RUN_CONVERGED);
  return world.checks.violation;
}

/**
 * A transaction that was acknowledged may still be no more than its locks. Whoever meets them finds
 * out what has become of it; here that is an auditor who looks for all of them.
 */
async function clearLocks(world: World): Promise<void> {
  if (isOver(world) || transactionAuthors(world).size === 0) return;
  const auditor = { world, node: world.network.size - 1, name: AUDITOR };
  const audit = asyncAudit(auditor, "starts", (ports, own) =>
    clearPresentLocks(ports, libraryOf(world, ports).cluster, own),
  );
  audit.client.start();
  await pollUntil(world, () => audit.done, POLL_US, LOCKS_MS * 1000);
  if (audit.done) passed(world, "leftover locks");
  else {
    const text = `an hour after the program the auditor still ${audit.doing}`;
    violated(world, "leftover locks", text, { nodes: [AUDITOR] });
  }
}
