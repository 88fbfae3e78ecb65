/** Finds, among many bugs that are on at once, each that fails a run alone. */
import type { Failure, Measurement } from "./worker.ts";

export interface Search {
  run(on: readonly number[]): Promise<Measurement>;
  /** Only this bug has changed the run. */
  failed(bug: number, failure: Failure): void;
  /** Whether the bug has changed a run that passed. */
  hasPassed(bug: number): boolean;
}

/** The run must pass with none on. `first` is the run with all, if it has been made. */
export async function search(
  bugs: readonly number[],
  host: Search,
  first?: Measurement,
): Promise<void> {
  const measured = bugs.length === 0 ? undefined : (first ?? (await host.run(bugs)));
  if (measured?.failure === undefined) return;
  // A bug that has changed nothing before the failure has no part in it.
  const { changed, failure } = measured;
  if (changed.length === 0)
    throw new Error(`a run fails although no bug has changed it: ${failure.text}`);
  const suspects = suspectsOf(changed, failure, host);
  if (changed.length === 1) host.failed(changed[0]!, failure);
  else await search(suspects, host);
  const others = bugs.filter((bug) => !suspects.includes(bug));
  await search(others, host);
}

/** The most likely causes: at most half of `changed`, rounded up. */
function suspectsOf(changed: readonly number[], failure: Failure, host: Search): readonly number[] {
  const untried = changed.filter((bug) => !host.hasPassed(bug));
  const likely = untried.length > 0 ? untried : changed;
  // An exception usually follows the first act of its cause at once.
  if (failure.check === "assertions" && likely.at(-1) === changed.at(-1)) return likely.slice(-1);
  return likely.slice(-Math.ceil(changed.length / 2));
}
