/** Finds, among many bugs that are on at once, each that fails a run alone. */
import type { Failure, Measurement } from "./worker.ts";

export interface Search {
  /** Undefined if no time is left. */
  run(on: readonly number[]): Promise<Measurement | undefined>;
  /** Only this bug has changed the run. */
  failed(bug: number, failure: Failure): void;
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
  const later = changed.slice(changed.length >> 1);
  if (changed.length === 1) host.failed(changed[0]!, failure);
  else await search(later, host);
  const others = bugs.filter((bug) => !later.includes(bug));
  await search(others, host);
}
