/** In a scenario without faults, no server reports a faulty disk, clock or file. */
import { WARNING_LOGGED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { isFaultFree } from "./client/ended-transactions.ts";
import { checkName, violated } from "./verdict.ts";

const CHECK = checkName("false warnings");
/** Wrong requests and small limits cause other warnings. */
const OF_HARDWARE = /disk hangs|disk write failed|step of the clock|corruption/;

export function watchWarnings(world: World): void {
  on(world, WARNING_LOGGED, (_, { name }, { message }, text) => {
    if (world.phase === "safety" && OF_HARDWARE.test(message) && isFaultFree(world))
      violated(world, CHECK, `${text}, although no fault has happened`, { nodes: [name] });
  });
}
