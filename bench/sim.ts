/** What the simulator checks and reaches per CPU-second, alone or beside another build. */
import { whole } from "../runtime/cli/numbers.ts";
import type { Declare } from "./options.ts";
import { compare } from "./sim/comparison.ts";
import { comparePrograms } from "./sim/program-comparison.ts";
import { compareProperty } from "./sim/property-comparison.ts";

const SWARMS = "swarm,swarm-transactions,swarm-keyspaces";

interface Options {
  readonly against?: string;
  readonly programs?: number;
  readonly property?: number;
  readonly scenario: string;
  readonly cpu: number;
}

export const declare: Declare = (program) =>
  program
    .command("sim")
    .description("seeds, faults, coverage and checked transactions per CPU-second")
    .option("--scenario <names>", "run in turn", SWARMS)
    .option("--cpu <seconds>", "run whole seeds for so long", whole(1), 120)
    .option("--programs <seeds>", "instead, a service and an idle hour in rutile/sim", whole(1))
    .option("--property <runs>", "instead, a property test and its shrinking", whole(1))
    .option("--against <checkout>", "compare with another built checkout")
    .action(({ against, programs, property, scenario, cpu }: Options) => {
      if (property !== undefined) return compareProperty(against, property);
      return programs === undefined
        ? compare(against, scenario, cpu)
        : comparePrograms(against, programs);
    });
