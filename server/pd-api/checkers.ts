/** Pauses and resumes checkers. */
import { CHECKER_NAMES, type CheckerName } from "../../engine/placement/policy/checkers.ts";
import { isPaused } from "../../engine/placement/schedule/checkers/pauses.ts";
import { json } from "../../runtime/http/server.ts";
import { type ApiContext, leaderContext, type Resource, submit } from "./context.ts";
import { fieldsOf, notFound, unsigned } from "./input.ts";

const find = (name: string): CheckerName =>
  CHECKER_NAMES.find((one) => one === name) ?? notFound(`checker ${name}`);

export const checkerRoutes = (api: ApiContext): Resource => ({
  "GET /checker/*": (name) => json({ paused: isPaused(leaderContext(api), find(name)) }),
  "POST /checker/*": (name, _, request) => {
    const [checker, seconds] = [find(name), unsigned(fieldsOf(request)["delay"], "delay")];
    const done = `${seconds === 0 ? "Resume" : "Pause"} the checker successfully.`;
    return submit(api, { type: "pause_checker", checker, ms: 1000 * seconds }, done);
  },
});
