/** Whether more stores carry more load, starting from one region with default settings. */
import { writeFileSync } from "node:fs";
import type { Command } from "commander";
import { whole } from "../cli/common/numbers.ts";
import { keepHiddenClasses, limitInlining } from "../cli/common/v8-flags.ts";
import { printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare, listOption } from "./options.ts";
import { calibrate } from "./scaling/calibration.ts";
import { type CurveOptions, measureCurve, plotOf, printCurves } from "./scaling/curves.ts";
import { DISTRIBUTIONS, imbalanceOf, type Load, OPERATIONS } from "./scaling/loads.ts";
import { addStores, createGroup, FIRST_STORES, type Growth } from "./scaling/real.ts";

interface Loads {
  readonly loads: readonly Load["operation"][];
  readonly keys: readonly Load["keys"][];
}

export const declare: Declare = (program) => {
  const scaling = program.command("scaling").description("capacity against the number of stores");
  scaling
    .command("simulate", { isDefault: true })
    .description("the capacity of simulated clusters, against that of three stores")
    .addOption(listOption("--loads", OPERATIONS))
    .addOption(listOption("--keys", DISTRIBUTIONS))
    .addOption(listOption("--stores", ["6", "12", "24"]))
    .option("--nodes <n>", "deals the stores to so many nodes", whole(3))
    .option("--join", "saturates three stores first, and then adds the others")
    .option("--seed <text>", "selects the keys and the timing", "1")
    .option("--verbose", "prints the rate and the stores' utilization while the load is spread")
    .option("--plot <file>", "writes the curves as SVG")
    .action(simulate);
  scaling
    .command("calibrate")
    .description("the simulated costs against those of real processes, and PD's limit")
    .option("--seconds <n>", "of each warm-up and each measurement", whole(1), 3)
    .action(({ seconds }: { readonly seconds: number }) => calibrate(seconds));
  scaling
    .command("real")
    .description("saturates three real stores that have a share of a core each, and adds three")
    .addOption(listOption("--loads", OPERATIONS))
    .option("--percent <n>", "of a core for each store", whole(1), 15)
    .option("--seconds <n>", "for the load to be spread over six stores", whole(1), 90)
    .option("--thread-only", "limits the thread of each store, and not its background threads")
    .requiredOption("--cgroup <dir>", "a control group of `cpu` in which you may create others")
    .addOption(againstOption())
    .action(runReal);
  return scaling;
};

async function simulate(options: Loads & CurveOptions & { readonly plot?: string }): Promise<void> {
  limitInlining();
  keepHiddenClasses();
  const curves = [];
  for (const keys of options.keys)
    for (const operation of options.loads)
      curves.push(await measureCurve({ operation, keys }, options));
  printCurves(curves);
  if (options.plot !== undefined) writeFileSync(options.plot, plotOf(curves));
}

async function runReal(
  options: Pick<Loads, "loads"> & Growth & { readonly against?: string },
  command: Command,
): Promise<void> {
  const groups = Array.from({ length: 2 * FIRST_STORES }, () => createGroup(options));
  const rows: string[][] = [];
  for (const [build, cli] of buildsOf(options.against, command)) {
    for (const operation of options.loads) {
      const [before, after] = await addStores(cli, { operation, keys: "uniform" }, groups, options);
      rows.push([
        `${operation}, ${build}`,
        before!.rate.toFixed(0),
        after!.rate.toFixed(0),
        (after!.rate / before!.rate).toFixed(2),
        imbalanceOf(after!).toFixed(2),
        String(after!.failed),
      ]);
    }
  }
  printTable(["a second", "3 stores", "6 stores", "ratio", "busiest ÷ mean", "failed"], rows);
}
