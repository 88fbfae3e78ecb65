/** Horizontal scale: balancing, hibernation, merge, restarts, and PD in a large cluster. */
import { whole } from "../runtime/cli/numbers.ts";
import { type Declare, listOption } from "./options.ts";
import { growAndShrink } from "./scale/grow-shrink.ts";
import { largeCluster } from "./scale/large-cluster.ts";
import { idleRegions } from "./scale/idle-regions.ts";
import { mergeRegions } from "./scale/merge-regions.ts";
import { restart } from "./scale/restart.ts";

interface Options {
  readonly parts: readonly string[];
  readonly stores: number;
  readonly regions: number;
}

const EXPERIMENTS: Readonly<Record<string, (options: Options) => Promise<void> | void>> = {
  balance: () => growAndShrink(),
  hibernation: ({ regions }) => idleRegions(regions),
  merge: () => mergeRegions(),
  placement: ({ stores }) => largeCluster(stores),
  restart: ({ regions }) => restart(regions),
};

export const declare: Declare = (program) =>
  program
    .command("scale")
    .description("how a cluster grows and shrinks, and what many regions cost")
    .addOption(listOption("--parts", Object.keys(EXPERIMENTS)))
    .option(
      "--stores <count>",
      "modelled stores of the placement experiment, with 500 regions each",
      whole(10, 2000),
      1000,
    )
    .option(
      "--regions <count>",
      "regions of the hibernation and restart experiments",
      whole(100, 100_000),
      10_000,
    )
    .action(async (options: Options) => {
      for (const experiment of options.parts) await EXPERIMENTS[experiment]?.(options);
    });
