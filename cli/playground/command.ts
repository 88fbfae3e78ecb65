/**
 * `rutile playground`: a whole cluster on this machine, which checks itself and serves until
 * Ctrl-C.
 */
import { relative } from "node:path";
import type { Command } from "commander";
import { runCheck } from "./check.ts";
import {
  Playground,
  PlaygroundFailure,
  portsFrom,
  USUAL_PORTS,
} from "../../playground/playground.ts";
import type { PlaygroundPlan } from "../../playground/playground.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { whole } from "../common/numbers.ts";
import { problemOf } from "../../runtime/problem.ts";
import { refuseUsage } from "../common/serve.ts";
import { painted, type Style, wantsColour } from "../common/tint.ts";
import { checkTidb, planTidb, type TidbPlan } from "../../playground/tidb.ts";
import { preAllocProblem } from "../../server/config/keyspaces.ts";
import { ADMIN, certificatesIn, pathsOf } from "../../playground/secure.ts";
import { exportCommand, shellWord } from "../../runtime/system.ts";

interface Options {
  readonly once?: true;
  readonly dataDir: string;
  readonly stores: number;
  readonly portBase?: number;
  readonly tidb?: string;
  readonly secure?: true;
  readonly keyspace?: readonly string[];
}

const MAX_STORES = 16;

export function addPlayground(program: Command): void {
  program
    .command("playground")
    .description("run a placement driver and three stores here, and check that they work")
    .option("--once", "stop after the check, with status 0, or 1 if it failed")
    .option(
      "--data-dir <directory>",
      "directory for data and logs, kept between runs",
      "rutile-data",
    )
    .option("--stores <count>", "how many stores", whole(1, MAX_STORES), 3)
    .option(
      "--port-base <port>",
      "use the ports from this one on",
      whole(1, 65535 - 2 * MAX_STORES),
    )
    .option(
      "--keyspace <names>",
      "use API version 2, and create these keyspaces (separated by commas)",
      (names: string, earlier: readonly string[] | undefined) => [
        ...(earlier ?? []),
        ...names.split(","),
      ],
    )
    .option("--secure", "use TLS, permissions and encryption at rest; keys in the data directory")
    .option("--tidb <path>", "also run this tidb-server binary on the cluster")
    .action(async (options: Options) => {
      process.exitCode = await run(options);
    });
}

/** Colours only where a person looks on. */
const isColourful = wantsColour(process.stdout);
const paint = (style: Style, text: string): string => (isColourful ? painted(style, text) : text);
const say = (line: string): void => void process.stdout.write(`${line}\n`);
const sayEntry = (name: string, value: string): void =>
  say(`  ${paint("dim", name.padEnd(11))} ${value}`);
const saySuccess = (step: string, milliseconds: number): void =>
  say(`  ${paint("green", "✓")} ${step} ${paint("dim", `(${milliseconds.toFixed(1)} ms)`)}`);
const sayFailure = (what: string): void => say(`  ${paint("red", "✗")} ${what}`);

/** The exit status of the process. */
async function run(options: Options): Promise<number> {
  const { once, dataDir, stores, portBase, tidb: binary, keyspace: keyspaces, secure } = options;
  const ports = portBase === undefined ? USUAL_PORTS : portsFrom(portBase, stores);
  const tidbPort = portBase === undefined ? undefined : ports.status + stores;
  const tidb = binary === undefined ? undefined : planTidb(binary, tidbPort);
  const problem = preAllocProblem(keyspaces, "--keyspace") ?? (tidb && (await checkTidb(tidb)));
  if (problem !== undefined) refuseUsage(problem);
  const playground = openPlayground({ directory: dataDir, stores, ports, keyspaces, secure });
  const interrupted = new Promise<"interrupted">((resolve) => {
    const stop = (): void => resolve("interrupted");
    process.once("SIGINT", stop);
    process.once("SIGTERM", stop);
  });
  say(`${paint("bold", "Rutile")} ${RUTILE_VERSION} playground`);
  sayPlan(playground);
  const outcome = await Promise.race([bringUp(playground, tidb, interrupted), interrupted]);
  if (outcome === "good" && once === undefined) {
    const allEnded = reportLosses(playground);
    say("");
    say(`Serving. Point any TiKV client at ${paint("bold", playground.pdAddress)}; Ctrl-C stops.`);
    if (playground.scheme === "https") sayAccess(dataDir);
    if (tidb !== undefined) {
      say(`For SQL: ${paint("bold", `mysql --comments -h 127.0.0.1 -P ${tidb.port} -u root`)}`);
    }
    if ((await Promise.race([interrupted, allEnded])) !== "interrupted") {
      sayFailure(`all nodes have ended; see their logs in ${dataDir}`);
      return 1;
    }
  }
  const clean = await playground.stop();
  if (!clean && outcome !== "bad") sayFailure("a node did not shut down cleanly; see its log");
  if (outcome !== "bad") say(clean ? "Stopped." : "");
  return outcome === "bad" || !clean ? 1 : 0;
}

/** Names each node that ends. Resolves once none is left. */
function reportLosses(playground: Playground): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let reported = Promise.resolve();
  playground.onLoss = (node) => {
    const isLast = !playground.isRunning;
    reported = reported.then(async () => {
      sayFailure(`${await playground.describe(node)} ${node.ended() ?? ""}`);
      if (isLast) resolve();
    });
  };
  return promise;
}

function openPlayground(plan: PlaygroundPlan): Playground {
  try {
    return new Playground(plan);
  } catch (error) {
    if (error instanceof PlaygroundFailure) return refuseUsage(error.message);
    return refuseUsage(`cannot use ${plan.directory}: ${problemOf(error)}`);
  }
}

function sayPlan(playground: Playground): void {
  const { directory, stores } = playground.plan;
  const shown = relative(".", directory);
  sayEntry("data, logs", `${shown}${playground.kept ? " (existing data)" : ""}`);
  sayEntry("placement", `${playground.scheme}://${playground.pdAddress}`);
  sayEntry("dashboard", `${playground.scheme}://${playground.pdAddress}/dashboard`);
  if (playground.keyspaces !== undefined)
    sayEntry("API V2", `keyspace ${playground.keyspaces.join(", ")}`);
  sayEntry(stores === 1 ? "store" : "stores", playground.storeAddresses.join("  "));
  sayEntry(
    "status",
    playground.statusAddresses.map((a) => `${playground.scheme}://${a}/status`).join("  "),
  );
  say("");
}

function sayAccess(directory: string): void {
  const { ca, cert, key } = pathsOf(directory, ADMIN);
  say("Clients need a certificate and a role. To act as the administrator, and to add a user:");
  say(`  ${exportCommand({ RUTILE_CACERT: ca, RUTILE_CERT: cert, RUTILE_KEY: key })}`);
  say(`  rutile cert client alice --dir ${shellWord(certificatesIn(directory))}`);
  say("  rutile ctl user add alice");
}

/** Says what went wrong, unless that is because the playground is being stopped. */
async function bringUp(
  playground: Playground,
  tidb: TidbPlan | undefined,
  interrupted: Promise<unknown>,
): Promise<"good" | "bad"> {
  const failure = await failureOf(playground, tidb, interrupted);
  if (failure === undefined) return "good";
  if (!playground.stopping) sayFailure(failure);
  return "bad";
}

async function failureOf(
  playground: Playground,
  tidb: TidbPlan | undefined,
  interrupted: Promise<unknown>,
): Promise<string | undefined> {
  const start = performance.now();
  try {
    await playground.start();
    const regions = await playground.replicated();
    const [first] = regions;
    const replicas = `${first?.voters.length ?? 0} replica${first?.voters.length === 1 ? "" : "s"}`;
    const what = regions.length === 1 ? "the region has" : `all ${regions.length} regions have`;
    saySuccess(`${what} ${replicas}`, performance.now() - start);
    const failure = await runCheck(
      playground.pdAddress,
      saySuccess,
      interrupted,
      playground.keyspaces?.[0],
      playground.tls,
    );
    if (failure !== undefined || tidb === undefined) return failure;
    const tidbStart = performance.now();
    await playground.startTidb(tidb);
    saySuccess("TiDB serves", performance.now() - tidbStart);
    return undefined;
  } catch (error) {
    if (!(error instanceof PlaygroundFailure)) throw error;
    return error.message;
  }
}
