/** The playground's TiDB server: its checks and its command line. */
import { accessSync, constants, statSync } from "node:fs";
import { createServer } from "node:net";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { problemOf } from "../runtime/problem.ts";

export interface TidbPlan {
  readonly binary: string;
  readonly port: number;
  readonly statusPort: number;
}

export const TIDB_SUPERVISOR: string = fileURLToPath(
  new URL("tidb-supervisor.js", import.meta.url),
);

/** Some releases of TiDB report their use to its makers by default. */
export const TIDB_SETTINGS = "enable-telemetry = false";

/** TiDB's usual ports, or the two from `firstPort` on. */
export const planTidb = (binary: string, firstPort: number | undefined): TidbPlan => ({
  binary: resolve(binary),
  port: firstPort ?? 4000,
  statusPort: firstPort === undefined ? 10080 : firstPort + 1,
});

/** Why TiDB cannot start. Another server on its ports would be taken for it. */
export const checkTidb = async (plan: TidbPlan): Promise<string | undefined> =>
  checkTidbBinary(plan.binary) ?? (await checkPort(plan.port)) ?? checkPort(plan.statusPort);

/** Why the value of `--tidb` cannot be run. */
export function checkTidbBinary(binary: string): string | undefined {
  const remedy = "Pass the path of the program tidb-server";
  try {
    accessSync(binary, constants.X_OK);
    return statSync(binary).isFile() ? undefined : `--tidb: ${binary} is not a file. ${remedy}`;
  } catch (error) {
    return `--tidb: cannot run ${binary}: ${problemOf(error)}. ${remedy}`;
  }
}

/** The arguments of the supervisor. TiDB runs in `directory`. */
export const tidbArguments = (plan: TidbPlan, directory: string, pd: string): readonly string[] => [
  directory,
  plan.binary,
  "-store=tikv",
  `-path=${pd}`,
  "-host=127.0.0.1",
  "-status-host=127.0.0.1",
  "-advertise-address=127.0.0.1",
  `-P=${plan.port}`,
  `-status=${plan.statusPort}`,
  "-socket=tidb.sock",
  `-temp-dir=${resolve(directory)}`,
  `-log-file=${resolve(directory)}.log`,
];

async function checkPort(port: number): Promise<string | undefined> {
  try {
    await new Promise((done, failed) => {
      const server = createServer().once("error", failed);
      server.listen(port, "127.0.0.1", () => server.close(done));
    });
    return undefined;
  } catch (error) {
    return `TiDB cannot use port ${port}: ${problemOf(error)}; pass another --port-base`;
  }
}
