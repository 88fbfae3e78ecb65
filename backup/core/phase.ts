/** Handles the files or key ranges of one phase on a bounded number of workers. */
import { ClientError } from "../../client/core/errors.ts";
import type { Progress, Run } from "./ports.ts";

export async function runPhase<Item>(
  run: Run,
  phase: Progress["phase"],
  items: readonly Item[],
  work: (item: Item, progress: Progress) => Promise<void>,
): Promise<Progress> {
  const progress: Progress = { phase, total: items.length, done: 0, keys: 0, bytes: 0 };
  run.onPhase(progress);
  await forEachConcurrently(run, run.concurrency, items.values(), async (item) => {
    await work(item, progress);
    progress.done += 1;
  });
  return progress;
}

/** A failure stops the run. It is thrown once all workers have ended. */
export async function forEachConcurrently<Item>(
  run: Run,
  workers: number,
  items: Iterator<Item> | AsyncIterator<Item>,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const errors: unknown[] = [];
  const worker = async (): Promise<void> => {
    try {
      for (let next = await items.next(); next.done !== true; next = await items.next()) {
        checkRunning(run);
        await work(next.value);
      }
    } catch (error) {
      errors.push(error);
      run.stop.abort();
    }
  };
  await Promise.all(Array.from({ length: workers }, worker));
  if (errors.length > 0) throw errors.find((error) => !isCancellation(error)) ?? errors[0];
}

export function checkRunning({ stop }: Run): void {
  if (stop.aborted) throw new ClientError("cancelled", "cancelled");
}

export const isCancellation = (error: unknown): boolean =>
  error instanceof ClientError && error.reason === "cancelled";
