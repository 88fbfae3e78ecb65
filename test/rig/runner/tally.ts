/** Prints and counts checks whose titles are known only while they run. */

export interface Outcomes {
  passed: number;
  failed: number;
  skipped: number;
}

export interface Tally {
  passed(title: string): void;
  failed(title: string, why: unknown): void;
  skipped(title: string, why: string): void;
  /** Runs a check, which passes unless it throws. Resolves to whether it has passed. */
  check(title: string, body: () => Promise<void>): Promise<boolean>;
}

export function tallyInto(counts: Outcomes): Tally {
  const failed = (title: string, why: unknown): void => {
    counts.failed += 1;
    console.log(`not ok ${title}\n${explain(why)}`);
  };
  const passed = (title: string): void => {
    counts.passed += 1;
    console.log(`ok ${title}`);
  };
  return {
    passed,
    failed,
    skipped: (title, why) => {
      counts.skipped += 1;
      console.log(`\nskipped ${title}: ${why}`);
    },
    check: async (title, body) => {
      try {
        await body();
        passed(title);
        return true;
      } catch (error) {
        failed(title, error);
        return false;
      }
    },
  };
}

/** For a tool that runs outside the runner. `end` prints the counts and sets the exit status. */
export function createTally(): Tally & { end(): void } {
  const counts = { passed: 0, failed: 0, skipped: 0 };
  return {
    ...tallyInto(counts),
    end: () => {
      if (counts.failed > 0 || counts.passed + counts.skipped === 0) process.exitCode = 1;
      console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
    },
  };
}

function explain(why: unknown): string {
  const text = why instanceof Error ? why.message : String(why);
  const cause = why instanceof Error && why.cause !== undefined ? `\n${explain(why.cause)}` : "";
  return `  ${text.replaceAll("\n", "\n  ")}${cause}`;
}
