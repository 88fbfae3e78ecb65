/**
 * A part runs one component of the engine alone, without servers, clients or network
 * (docs/design/simulator.md#parts). Each step is an operation of the schedule, so a failing run
 * shrinks to the steps that it needs.
 */
import { AssertionError } from "../../engine/base/assert.ts";
import { type Choice, pick, type Random } from "../base/random.ts";
import { seededDraws, settle } from "../base/decisions/decisions.ts";
import { mixText } from "../base/trace/hash.ts";
import { narrate } from "../base/trace/trace.ts";
import { countOutcome } from "../checkers/history.ts";
import { violated } from "../checkers/verdict.ts";
import { runUntil } from "../kernel/loop.ts";
import { isFromChecker, SimulatorError } from "../kernel/simulator-error.ts";
import type { World } from "../kernel/world.ts";
import { nextOperation } from "../workloads/operations.ts";

/** Sets the part up. It reports with `passed` and `violated`, and may use the world's queue. */
export type Part = (world: World) => PartRun;

export interface PartRun {
  /**
   * How many steps a seed has, and the mean virtual time between them. With 0, only the steps
   * advance the time, also in a schedule.
   */
  readonly steps: number;
  readonly meanGapUs: number;
  /**
   * Takes a step and checks the result. It draws only from `random`, and must cope with any of the
   * earlier steps being left out. What it throws is a failure of the engine.
   */
  step(random: Random, number: number): Step | Promise<Step>;
  /** The last checks, unless the run has failed. */
  finish?(): void | Promise<void>;
}

/** The kind of a step, for counts, and what it did and saw, for the log and the trace hash. */
export type Step = readonly [kind: string, text: string];

const CLIENT = "part";

/** A setting of the part, which shrinking returns to `usual`. Half of the seeds have another. */
export function partSetting<T extends Choice>(
  { decisions }: World,
  name: string,
  usual: T,
  others: readonly T[],
): T {
  const random = seededDraws(decisions, `knob/${name}`);
  return settle(decisions, name, pick(random, [usual, pick(random, others)]), usual);
}

/** Returns the number of steps taken. It stops without the last checks at `untilUs`. */
export async function runPart(
  world: World,
  part: Part,
  untilUs: number = Infinity,
): Promise<number> {
  const { checks, trace } = world;
  let taken = 0;
  try {
    const run = part(world);
    for (let number = 0; number < run.steps; number++, taken++) {
      const operation = nextOperation(world, CLIENT, number, run.meanGapUs, run.meanGapUs === 0);
      if (operation === undefined) break;
      const atUs = world.timeUs + operation.waitUs;
      if (atUs > untilUs) return taken;
      ({ number } = operation);
      await runUntil(world, atUs);
      if (checks.violation !== undefined) return taken;
      world.events += 1;
      const [kind, text] = await run.step(operation.random, number);
      countOutcome(world, CLIENT, kind, "ok");
      mixText(trace.hash, text);
      trace.recording?.labels.push(`${kind} ${text}`);
      trace.recording?.hashes.push(trace.hash.low);
      narrate(trace, world.timeUs, "client", `${kind} ${text}`);
      if (checks.violation !== undefined) return taken + 1;
    }
    await run.finish?.();
  } catch (error) {
    if (error instanceof SimulatorError || !(error instanceof Error)) throw error;
    if (isFromChecker(error) && checks.violation === undefined) throw new SimulatorError(error);
    const what = error instanceof AssertionError ? "an assertion failed" : "the engine threw";
    violated(world, "assertions", `${what}: ${error.message}`, { nodes: [] }, error.stack);
  }
  return taken;
}
