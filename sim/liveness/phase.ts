/**
 * The liveness phase: faults end (`freeze.ts`), and whoever has to recover must converge in bounded
 * virtual time. What has not is a violation, unless it is proved by name that it cannot
 * (`exemptions/exemption.ts`): then that is told, and the rest must have converged.
 */
import { aboutLack, type Lack, lacks, missing, noteProgress } from "../checkers/convergence.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { exemptionOf } from "./exemptions/exemption.ts";
import { lostRanges } from "./exemptions/lost-ranges.ts";
import type { World, Client } from "../kernel/world.ts";
import { narrate } from "../base/trace/trace.ts";
import { runUntil } from "../kernel/loop.ts";
import { runFinalTasks } from "./final-tasks.ts";
import { freeze } from "./freeze.ts";
import { type Latecomer, wait } from "./latecomer.ts";
import type { LeftOut } from "../cluster/left-out.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { emit } from "../kernel/run-state.ts";
import { AWAITING_CONVERGENCE } from "../cluster/phases.ts";
import type { Key } from "../../engine/base/bytes.ts";

/** How often convergence is looked for. */
const POLL_US = 250_000;

/** Until everything has converged and been audited, or is exempt, or time is up. */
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
  narrate(world.trace, world.timeUs, "phase", `converged; the auditor reads ${all}`);
  audit.client.start();
  while (!isOver(world) && !audit.done && world.timeUs < deadlineUs) {
    await untilNextLook(world);
    // The auditor reads what nobody has read since: damage that lay hidden may come to light.
    if (isOver(world) || audit.done) break;
    const known = unavailableOf(world).exemptions.size;
    excused(world, besidesClients(world));
    // It has waited in vain for each region that is lost.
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
 * Ends the faults, and goes on until everything has converged, within `withinMs` of the last one's
 * return.
 */
export async function heal(
  world: World,
  withinMs: number,
  leftOut: LeftOut,
  latecomer?: Latecomer,
): Promise<void> {
  const who = leftOut.size === 0 ? "everything" : "the remaining nodes";
  narrate(world.trace, world.timeUs, "phase", `faults end; ${who} must converge`);
  freeze(world, leftOut);
  if (latecomer !== undefined) await wait(world, latecomer);
  const fromUs = world.timeUs;
  // A leader may still lead that has just lost its followers permanently.
  if (leftOut.size > 0) await runUntil(world, world.timeUs + 3000 * world.knobs.electionMs);
  await converge(world, withinMs, "the faults ended", fromUs);
}

/** Goes on until everything has converged, within `withinMs` of `fromUs`, when `since` happened. */
export async function converge(
  world: World,
  withinMs: number,
  since: string,
  fromUs: number = world.timeUs,
): Promise<void> {
  const deadlineUs = fromUs + withinMs * 1000;
  let lack = missing(world);
  while (!isOver(world) && lack !== undefined && world.timeUs < deadlineUs) {
    if (excused(world)) return;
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
 * Whether all that has not converged, and there is something, is proved to be lost: permanently, so
 * that there is nothing to wait for. Keeps the proofs.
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
    narrate(world.trace, world.timeUs, "check", `expected unavailability: ${text}`);
    unavailableOf(world).exemptions.set(group, text);
  }
  if (news.length > 0) unavailableOf(world).lost = lostRanges(world);
  return found.size > 0;
}

/** Convergence failures, ignoring clients. */
const besidesClients = (world: World): readonly Lack[] =>
  [...lacks(world)].filter(({ of }) => of.type !== "clients");

const isOver = (world: World): boolean =>
  world.checks.violation !== undefined || world.phase === "over";

/** Tells how far the audit has come. Mutable. */
export interface Audit {
  readonly client: Client;
  /** What it does now, for the story of a run that ends before it is done. */
  doing: string;
  done: boolean;
  readonly seen: Map<Key, number>;
}
