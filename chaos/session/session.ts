/** All that one command does: it serves, runs seeds or replays a schedule. */
import { describeProtections } from "../cluster/protections.ts";
import { constants } from "node:os";
import { RunFailure } from "../failure.ts";
import { drawing } from "../faults/draws.ts";
import { describeCoverage } from "../faults/traffic/coverage.ts";
import type { Acted } from "../faults/injection.ts";
import { mixOf, sizeFor } from "../faults/kinds.ts";
import { describeStart, headline } from "../report.ts";
import { checkWritable, loadSchedule } from "../schedule.ts";
import { FAILED, NO_VERDICT, type Options, PASSED } from "./options.ts";
import { replay } from "./replay.ts";
import { Runner } from "./runner.ts";
import { Search } from "./search.ts";
import { Terminal } from "./terminal.ts";

/** Returns the command's exit status. */
export async function runSession(options: Options): Promise<number> {
  const terminal = new Terminal();
  let runner: Runner | undefined;
  const serving = { isOn: false };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    // The first signal only stops a cluster that serves. The workspaces clean up at the exit.
    process.on(signal, () => {
      if (serving.isOn) serving.isOn = false;
      else process.exit(runner?.hasFailed === true ? FAILED : 128 + constants.signals[signal]);
    });
  }
  try {
    const { out, replay: path, program } = options;
    if (out !== undefined) checkWritable(out);
    runner = new Runner(options, terminal);
    if (path !== undefined) return await replay(runner, loadSchedule(path), path);
    return await (program.length === 0 ? serve(runner, serving) : new Search(runner).run());
  } catch (error) {
    terminal.sayError(error instanceof RunFailure ? error.message : ((error as Error).stack ?? ""));
    return runner?.hasFailed === true ? FAILED : NO_VERDICT;
  }
}

/** Keeps one cluster running while `serving.isOn`, for programs that the user starts. */
async function serve(runner: Runner, serving: { isOn: boolean }): Promise<number> {
  const { terminal, options } = runner;
  const { seeds, kinds } = options;
  const draw =
    kinds.length > 0
      ? drawing(seeds.first, { ...mixOf(seeds.first, kinds), kinds, round: 0 })
      : undefined;
  const result = await runner.perform("serving", {
    size: sizeFor(kinds),
    draw,
    onActed: (acted: Acted) => terminal.say(describeStart(acted)),
    serve({ pd, tidb }) {
      const faults = draw ? `with the faults of seed ${seeds.first}` : "without faults";
      const sql = tidb === undefined ? "" : ` and SQL at ${tidb}`;
      terminal.say(`Serving at ${pd}${sql}, ${faults}. Ctrl-C stops.`);
      serving.isOn = true;
      return () => !serving.isOn;
    },
  });
  // Without a program, it is no mistake that no request has come.
  const stopped = { ...result, wasUnused: false };
  terminal.say(headline("Stopped", stopped) + runner.explain(stopped));
  for (const line of describeCoverage(result.coverage)) terminal.say(line);
  for (const line of describeProtections(result.protections)) terminal.say(line);
  return result.failure === undefined ? PASSED : FAILED;
}
