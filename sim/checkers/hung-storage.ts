/** A store whose backup storage hangs answers in time for the file to pass through the command. */
import type { Clock } from "../../client/core/ports.ts";
import { HUNG_MS } from "../cluster/backup-storage.ts";
import type { World } from "../kernel/world.ts";
import { checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("hung storage");

/** `answer` is for a call that has just begun to hang. */
export async function expectAnswer(
  world: World,
  clock: Clock,
  answer: Promise<unknown>,
): Promise<void> {
  // Timers that were due during a pause fire together. The second sleep lets the answer pass.
  const late = clock.sleep(HUNG_MS - 2000, undefined).then(() => clock.sleep(1000, undefined));
  const isAnswered = await Promise.race([answer.then(() => true), late.then(() => false)]);
  if (isAnswered) passed(world, CHECK);
  else
    violated(world, CHECK, "a store does not answer while its backup storage hangs", { nodes: [] });
}
