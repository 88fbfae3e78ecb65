/** Orders the page's requests to the worker. */
import type { WorkerRequest } from "./messages.ts";

/** Requests that change a branch wait until its replay has finished. */
const mustWait = ({ type }: WorkerRequest): boolean => type === "act" || type === "step";

/**
 * Dequeues the next request that can run now. During a replay, others overtake the waiting ones,
 * and starting a new branch discards them.
 */
export function takeWorkerRequest(
  workerRequests: WorkerRequest[],
  isReplaying: boolean,
): WorkerRequest | undefined {
  const at = workerRequests.findIndex((workerRequest) => !isReplaying || !mustWait(workerRequest));
  const workerRequest = workerRequests[at];
  if (workerRequest?.type === "begin") workerRequests.splice(0, at + 1);
  else if (workerRequest !== undefined) workerRequests.splice(at, 1);
  return workerRequest;
}
