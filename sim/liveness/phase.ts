/**
 * The liveness phase: faults end (`freeze.ts`), and the core must converge in bounded virtual time.
 * Anything that does not is a violation, unless an exemption proves that it cannot
 * (`exemptions/exemption.ts`). The exemption is then reported, and everything else must converge.
 */
import {
  aboutLack,
  type Lack,
  lacks,
  missing,
  missingLeader,
  noteProgress,
} from "../checkers/convergence.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { exemptionOf } from "./exemptions/exemption.ts";
import { lostRanges } from "./exemptions/lost-ranges.ts";
import type { World, Client } from "../kernel/world.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { isOver, runUntil } from "../kernel/loop.ts";
import { runFinalTasks } from "./final-tasks.ts";
import { freeze } from "./freeze.ts";
import { type Latecomer, wait } from "./latecomer.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { hasLostMachine, type LeftOut } from "../cluster/left-out.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { faultLimits } from "../cluster/fault-limits.ts";
import { emit } from "../kernel/run-state.ts";
import { AWAITING_CONVERGENCE } from "../cluster/phases.ts";
import type { Key } from "../../engine/base/bytes.ts";

/** The interval between checks of convergence. */
const POLL_US = 250_000;

/**
 * The manual's longest failover, with the default election timeout (docs/operate/operations.md).
 * Only repairs, which copy data, may take the scenario's whole time limit.
 */
const FAILOVER = { ms: 15_000, electionMs: 1000 };

/** Runs until everything has converged and been audited or is exempt, or until the deadline. */
export async function recover(
  world: World,
  audit: Audit,
  withinMs: number,
  leftOut: LeftOut,
  latecomer: Latecomer | undefined,
): Promise<void> {
  let deadlineUs = world.timeUs + (latecomer?.lateUs ?? 0) + withinMs * 1000;
  await heal(world, withinMs, leftOut, latecomer);
  if (isOver(world)) return;
  const healedUs = world.timeUs;
  await runFinalTasks(
    world,
    withinMs,
    () => unavailableOf(world).exemptions.size > 0 || excused(world, besidesClients(world)),
  );
  deadlineUs += world.timeUs - healedUs;
  if (isOver(world)) return;
  const all = unavailableOf(world).lost.length > 0 ? "what is not lost" : "everything";
  narrateNow(world, "phase", `converged; the auditor reads ${all}`);
  audit.client.start();
  while (!isOver(world) && !audit.done && world.timeUs < deadlineUs) {
    await untilNextLook(world);
    // The auditor reads all data, so it may reveal corruption that no read has met yet.
    if (isOver(world) || audit.done) break;
    const known = unavailableOf(world).exemptions.size;
    excused(world, besidesClients(world));
    // The auditor has spent time waiting for each lost region.
    if (unavailableOf(world).exemptions.size > known) deadlineUs = world.timeUs + withinMs * 1000;
  }
  if (!isOver(world) && !audit.done) {
    const text = `${withinMs / 1000} s after the faults ended the auditor still ${audit.doing}`;
    violated(world, "convergence", text, { nodes: [audit.client.name] });
  }
  // What the auditor has written must reach all replicas, too.
  if (!isOver(world)) await converge(world, withinMs, "the auditor was done");
}

/**
 * Ends the faults, and runs until everything has converged, at most `withinMs` after the last
 * server has returned.
 */
export async function heal(
  world: World,
  withinMs: number,
  leftOut: LeftOut,
  latecomer?: Latecomer,
): Promise<void> {
  const who = leftOut.size === 0 ? "everything" : "the remaining nodes";
  narrateNow(world, "phase", `faults end; ${who} must converge`);
  freeze(world, leftOut);
  if (latecomer !== undefined) await wait(world, latecomer);
  const fromUs = world.timeUs;
  // A leader that has just lost its followers permanently may not have stepped down yet.
  if (leftOut.size > 0) await runUntil(world, world.timeUs + 3000 * world.knobs.electionMs);
  const checkLeaders = leaderCheck(world, fromUs);
  if (leftOut.size > 0 && hasLostMachine(world))
    await awaitService(world, fromUs, withinMs, checkLeaders);
  await converge(world, withinMs, "the faults ended", fromUs, checkLeaders);
}

/** Every range must serve before the operator acts, as at `AWAITING_CONVERGENCE`. */
async function awaitService(
  world: World,
  fromUs: number,
  withinMs: number,
  onPoll: () => void,
): Promise<void> {
  while (!isOver(world)) {
    const lack = missingLeader(world, isServing);
    if (lack === undefined) return passed(world, "convergence");
    if (world.timeUs >= fromUs + withinMs * 1000) {
      const text = `${withinMs / 1000} s after the loss of a machine ${lack.text} and serves`;
      return violated(world, "convergence", text, aboutLack(world, lack));
    }
    onPoll();
    await untilNextLook(world);
  }
}

const isServing = ({ applied, raft, damaged, merge }: Replica): boolean =>
  applied >= raft.termStart && (damaged ?? merge) === undefined;

/** Returns what to call at each poll. PD and all keys must have had leaders within the bound. */
function leaderCheck(world: World, fromUs: number): () => void {
  const timeouts = [
    ...world.stores.map(({ config }) => config.region.raft.electionMs),
    ...world.members.map(({ config }) => config.raft.electionMs),
  ];
  const boundMs = FAILOVER.ms * Math.max(1, ...timeouts.map((ms) => ms / FAILOVER.electionMs));
  // A group that has lost its quorum gets no leader.
  let isDone = faultLimits(world).losesGroups;
  return () => {
    if (isDone) return;
    const lack = missingLeader(world);
    isDone = lack === undefined;
    if (lack === undefined) passed(world, "convergence");
    else if (world.timeUs > fromUs + boundMs * 1000) {
      const text = `${boundMs / 1000} s after the faults ended ${lack.text}`;
      violated(world, "convergence", text, aboutLack(world, lack));
    }
  };
}

/**
 * Runs until everything has converged, at most `withinMs` after `fromUs`, the time of the event
 * `since`.
 */
export async function converge(
  world: World,
  withinMs: number,
  since: string,
  fromUs: number = world.timeUs,
  onPoll?: () => void,
): Promise<void> {
  const deadlineUs = fromUs + withinMs * 1000;
  let lack = missing(world);
  while (!isOver(world) && lack !== undefined && world.timeUs < deadlineUs) {
    if (excused(world)) return;
    onPoll?.();
    emit(world, AWAITING_CONVERGENCE);
    await untilNextLook(world);
    lack = missing(world);
  }
  if (isOver(world)) return;
  if (lack === undefined) passed(world, "convergence");
  else if (!excused(world)) {
    const text = `${withinMs / 1000} s after ${since} ${lack.text}`;
    violated(world, "convergence", text, aboutLack(world, lack));
  }
}

async function untilNextLook(world: World): Promise<void> {
  noteProgress(world);
  await runUntil(world, world.timeUs + POLL_US);
}

/**
 * Whether something has not converged, and all of that is provably lost for ever. Records the
 * proofs.
 */
function excused(world: World, left: Iterable<Lack> = lacks(world)): boolean {
  const found = new Map<number, string>();
  for (const lack of left) {
    const exemption = exemptionOf(world, lack);
    if (exemption === undefined) return false;
    found.set(exemption.group, exemption.text);
  }
  const news = [...found].filter(([group]) => !unavailableOf(world).exemptions.has(group));
  for (const [group, text] of news) {
    narrateNow(world, "check", `expected unavailability: ${text}`);
    unavailableOf(world).exemptions.set(group, text);
  }
  if (news.length > 0) unavailableOf(world).lost = lostRanges(world);
  return found.size > 0;
}

/** Convergence failures, ignoring clients. */
const besidesClients = (world: World): readonly Lack[] =>
  [...lacks(world)].filter(({ of }) => of.type !== "clients");

/** The progress of the audit. Mutable. */
export interface Audit {
  readonly client: Client;
  /** The audit's current step, for the log of a run that ends before the audit does. */
  doing: string;
  done: boolean;
  readonly seen: Map<Key, number>;
}
