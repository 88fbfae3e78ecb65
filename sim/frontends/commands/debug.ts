/** `sim debug`: a session at the terminal, or by lines that come from elsewhere. */
import { debuggerOf } from "../debug/branches.ts";
import { answer, promptOf } from "../debug/commands.ts";
import { NoEventsError, sessionOf } from "../debug/session.ts";
import { byName, type Scenario } from "../../runs/scenario.ts";
import type { Host } from "../batch/host.ts";
import { clearLine, passingLine } from "../batch/progress.ts";
import { runOf, type Subject } from "./schedules.ts";
import { shellWord } from "./shell.ts";
import { supportedOptions } from "../../runs/supported-options.ts";

/** Answers lines until one says `quit`. */
export async function runDebug(
  subject: Subject,
  scenarios: readonly Scenario[],
  host: Host,
): Promise<number> {
  const run = runOf(subject, scenarios, host);
  if (run === undefined) return 2;
  const { seed, schedule } = run;
  const scenario = byName(scenarios, run.scenario);
  const onLine = passingLine(host);
  let interrupted = false;
  const options = { schedule, onLine, isInterrupted: () => interrupted };
  if (!supportedOptions(scenario).debugger) return refuse(subject, host);
  const debug = await debuggerOf(() => sessionOf(scenario, seed, host.drain, options)).catch(
    (error: unknown) => {
      if (error instanceof NoEventsError) return undefined;
      throw error;
    },
  );
  if (debug === undefined) return refuse(subject, host);
  if (host.isTerminal) {
    host.write(`${scenario.name}, seed ${seed}; "help" lists the commands\n`);
  }
  await host.readLines(
    () => promptOf(debug),
    async (line) => {
      if (/^\s*(q|quit)\s*$/.test(line)) return false;
      interrupted = false;
      const told = await answer(debug, line, host.isTerminal ? host.columns : Infinity);
      clearLine(host);
      host.write(told);
      return true;
    },
    () => (interrupted = true),
  );
  return 0;
}

function refuse({ file, scenario, seed }: Subject, host: Host): number {
  const run = file === undefined ? `${scenario} --seed ${seed}` : `replay ${shellWord(file)}`;
  const remedy = `"npm run sim -- ${run} --verbose" prints its operations`;
  host.writeError(`sim: this run has no events that the debugger can step through; ${remedy}\n`);
  return 2;
}
