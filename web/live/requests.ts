/** Which wish of the page the worker grants next. */
import type { WorkerRequest } from "./messages.ts";

/** What is done to a course is done where it has come to, not on the way there. */
const mustWait = ({ type }: WorkerRequest): boolean => type === "act" || type === "step";

/**
 * Takes the next wish out of the queue; undefined where there is none that can be granted now.
 * While a course is played again the others overtake those that wait for its end, and whoever
 * begins another course gives these up.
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
