/**
 * A new leader knows a region's leader, size and lagging peers only once that region has reported.
 * So the routes that count regions by these facts wait for the reports.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isCollectingReports } from "../../engine/placement/admin/queries.ts";
import type { Answer } from "../../runtime/http/server.ts";
import { type ApiContext, leaderContext } from "./context.ts";
import { onLeader } from "./forward.ts";

/**
 * Counts from the election. A store leaves a leader that is silent after 5 s, and `rutile ctl`
 * gives up after 10 s.
 */
const WAIT_MS = 8000;
const POLL_MS = 50;

/**
 * Answers on the leader once all regions have reported to it, or `WAIT_MS` after its election. A
 * caller that needs no counts asks with `wait=false`.
 */
export function afterReports(api: ApiContext, answer: Answer): Answer {
  // The leadership may end during the wait.
  const onSameOrNextLeader = onLeader(api, answer, false);
  const isWaiting = (): boolean =>
    api.driver.state.leadership?.ready === true && isCollectingReports(leaderContext(api), WAIT_MS);
  return async (...request) => {
    const [, query] = request;
    if (query.get("wait") === "false" || !isWaiting()) return answer(...request);
    do await sleep(POLL_MS);
    while (isWaiting());
    return onSameOrNextLeader(...request);
  };
}
