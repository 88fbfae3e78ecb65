/**
 * The wrapper of uvu for all suites. uvu by itself exits 0 when a file never calls `run()` and
 * when a test throws something that is no Error; both fail here, and every test is counted.
 */
import { suite as uvuSuite } from "uvu";
import { type Outcomes, type Tally, tallyInto } from "./rig/runner/tally.ts";

export interface Counts extends Outcomes {
  suites: number;
}

/** True counts of this process, read by `main.ts` after the run. */
export const counts: Counts = { suites: 0, passed: 0, failed: 0, skipped: 0 };

/** Takes the checks of a test that was declared with `withChecks`. */
export const tally: Tally = tallyInto(counts);

let declared = 0;
/** If set, only the tests whose title contains it are run. */
const ONLY_TITLE = process.env["TEST_TITLE"] ?? "";

class Skipped extends Error {}

/** Ends the running test and counts it as skipped. `reason` names what this machine lacks. */
export function skip(reason: string): never {
  throw new Skipped(reason);
}

export interface Suite {
  /** `title` is a sentence that states the rule. */
  (title: string, body: () => void | Promise<void>): void;
  /**
   * A test that reports its checks to `tally`, such as the rules that another program prints. Each
   * check counts as a test. The test fails if a check does, or if it makes none.
   */
  withChecks(title: string, body: () => Promise<void>): void;
  /** Must be called once at the end of the file. */
  run(): void;
}

export function suite(name: string): Suite {
  const inner = uvuSuite(name);
  declared += 1;
  let tests = 0;
  const add = (title: string, body: () => void | Promise<void>, hasChecks = false): void => {
    tests += 1;
    if (!title.includes(ONLY_TITLE)) return;
    inner(title, async () => {
      const before = { ...counts };
      try {
        await body();
        if (!hasChecks) counts.passed += 1;
        else if (totalOf(counts) === totalOf(before)) throw new Error("the test has made no check");
      } catch (error) {
        if (error instanceof Skipped) {
          counts.skipped += 1;
          console.log(`\nskipped "${title}": ${error.message}`);
          return;
        }
        counts.failed += 1;
        if (!(error instanceof Error))
          throw new Error(`threw a non-Error: ${String(error)}`, { cause: error });
        // uvu prints no cause, and "fetch failed" says nothing without it.
        if (error.cause !== undefined) console.error(`\n"${title}" failed because of`, error.cause);
        throw error;
      }
      const failed = counts.failed - before.failed;
      if (failed > 0) throw new Error(`${failed} of its checks have failed: see "not ok" above`);
    });
  };
  const run = (): void => {
    declared -= 1;
    counts.suites += 1;
    if (tests === 0) throw new Error(`suite "${name}" has no tests`);
    inner.run();
  };
  const withChecks: Suite["withChecks"] = (title, body) => add(title, body, true);
  return Object.assign(add, { withChecks, run });
}

const totalOf = ({ passed, failed, skipped }: Outcomes): number => passed + failed + skipped;

/** Suites that were declared and never run. */
export const forgottenSuites = (): number => declared;

const cleanups: (() => void | Promise<void>)[] = [];

/** Registers a cleanup for the end of the run. With `--cluster` it may follow the file at once. */
export function afterRun(cleanup: () => void | Promise<void>): void {
  cleanups.push(cleanup);
}

/** Runs the registered cleanups, the newest first. */
export async function cleanUp(): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}
