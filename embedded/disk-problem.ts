/** What stops an embedded store. A server would wait for a restart, or for another replica. */
import { join } from "node:path";
import { describeFailure } from "../engine/storage/disk.ts";
import * as store from "../engine/store/index.ts";
import type { StoreHost } from "../server/node/store-host.ts";
import { shellWord } from "../runtime/system.ts";
import { STORE_DIRECTORY } from "./directory.ts";

export function diskProblem({ driver, files }: StoreHost, directory: string): string | undefined {
  const failure = store.diskFailure(driver.state);
  if (failure !== undefined) {
    const file = join(STORE_DIRECTORY, failure.file);
    return files.finish() ?? `cannot write ${file}: ${describeFailure(failure.reason)}`;
  }
  const [damage] = store.damage(driver.state);
  if (damage === undefined) return undefined;
  // If the directory was removed, a read of a table can fail before the periodic check runs.
  const lost = files.finish();
  if (lost !== undefined) return lost;
  const place = damage.file && ` in ${join(STORE_DIRECTORY, damage.file)}`;
  const retry = damage.cause === undefined ? "" : "It opens again once that file is readable. ";
  const command = `rutile ctl export FILE --data-dir ${shellWord(directory)} --skip-damaged`;
  return `its data is corrupt${place}: ${damage.detail}. ${retry}To save the readable keys, run: ${command}`;
}
