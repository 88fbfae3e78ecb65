/**
 * `npm run check -- applications` runs the property of each application with each of its bugs, and
 * prints how many runs found the bug. With `--correct` it looks for false alarms instead.
 */
import { Command } from "commander";
import { whole } from "../../../cli/common/numbers.ts";
import { shrinkFaults } from "../../../proptest/arbitrary.ts";
import { createTally } from "../../rig/runner/tally.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";
import { APPLICATIONS } from "../../rig/applications/index.ts";

const command = new Command("npm run check -- applications")
  .argument("[names...]", "only these applications or bugs")
  .option("--runs <n>", "the most runs of each property", whole(1), 100)
  .option("--seed <n>", "fast-check's seed", whole(0), 1)
  .option("--correct", "run the applications without a bug")
  .option("--reports", "shrink each failure, and print its report")
  .parse();
const { runs, seed, correct, reports } = command.opts<{
  runs: number;
  seed: number;
  correct?: true;
  reports?: true;
}>();
const parameters = { numRuns: runs, seed, endOnFailure: reports !== true };
const isWanted = (...names: string[]): boolean =>
  command.args.length === 0 || names.some((name) => command.args.includes(name));

const plugin = reports === true ? shrinkFaults(0) : undefined;
const tally = createTally();
for (const application of APPLICATIONS) {
  const { name, bugs } = application;
  for (const bug of correct === true ? [undefined] : bugs.map(({ id }) => id)) {
    if (!isWanted(name, bug ?? name)) continue;
    const details = await detailsOf(application.property(bug), parameters);
    const outcome = details.failed ? String(details.errorInstance).split("\n")[0] : "no failure";
    const title = `${name}, ${bug ?? "correct"}, ${details.numRuns} runs`;
    if (details.failed === (bug !== undefined)) tally.passed(`${title}: ${outcome}`);
    else tally.failed(title, details.errorInstance ?? outcome);
    await plugin?.onAllRunsComplete(details).catch((error: unknown) => console.log(error));
  }
}
tally.end();
