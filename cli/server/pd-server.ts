/** `rutile pd-server`: one member of the placement driver. Flags are those of pd-server. */
import { randomBytes, randomInt } from "node:crypto";
import type { Command } from "commander";
import { PD_SCHEMA, pdSettings } from "../../server/config/pd.ts";
import type { PdFlags } from "../../server/config/pd.ts";
import { PD_UPSTREAM } from "../../server/config/upstream.ts";
import { startPdServer } from "../../server/node/pd-server.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { as, loadConfig, reportCheck, withoutEmpty } from "../common/flags.ts";
import type { ConfigFlags } from "../common/flags.ts";
import { type InsecureFlag, insecureOption, openPortProblem } from "./open-ports.ts";
import { refuseUsage, serve } from "../common/serve.ts";

type Options = PdFlags & ConfigFlags & InsecureFlag & { readonly forceNewCluster?: true };

export function addPdServer(program: Command): void {
  program
    .command("pd-server")
    .description("run one member of the placement driver")
    .option("--name <name>", "name of this member (default pd)")
    .option("--data-dir <directory>", "data directory (default default.NAME)")
    .option(
      "--client-urls <list>",
      "where to listen for clients (default http://127.0.0.1:2379)",
      as("texts"),
    )
    .option("--advertise-client-urls <list>", "where clients reach this member", as("texts"))
    .option(
      "--peer-urls <list>",
      "where to listen for other members (default http://127.0.0.1:2380)",
      as("texts"),
    )
    .option("--advertise-peer-urls <list>", "where other members reach this one", as("texts"))
    .option("--join <list>", "client URLs of a running cluster to join", as("texts"))
    .option("--initial-cluster <list>", "all members, as name=http://host:port,...")
    .option("--log-file <file>", "log file (default: standard error)")
    .option("-L, --log-level <level>", "debug, info, warn or error (default info)", as("level"))
    .option("--config <file>", "a TOML file with PD's keys; flags override it")
    .option("--cacert <file>", "PEM file of the certificate authority")
    .option("--cert <file>", "PEM file of this member's certificate")
    .option("--key <file>", "PEM file of its private key")
    .option("--force-new-cluster", "not supported")
    .addOption(insecureOption())
    .option("--config-check", "check the configuration and exit")
    .option("--metrics-addr <address>", "has no effect: metrics are not pushed, scrape /metrics")
    .version(`rutile ${RUTILE_VERSION}`, "-V, --version", "print the version")
    .action((options: Options) => run(withoutEmpty(options)));
}

async function run(options: Options): Promise<void> {
  if (options.forceNewCluster === true) {
    refuseUsage(
      "--force-new-cluster is not supported: one member may lack committed entries, and would issue timestamps and ids twice; restart a majority of the members",
    );
  }
  const seeds = { seed: randomInt(2 ** 32), clusterIdSeed: randomBytes(8).readBigUInt64BE() };
  const { made, ignored } = loadConfig(options, PD_SCHEMA, PD_UPSTREAM, (file) =>
    pdSettings(options, file, seeds),
  );
  const settings = made.value;
  const open = openPortProblem(
    [...settings.clientListen, ...settings.peerListen],
    settings.tls,
    options,
  );
  if (open !== undefined) refuseUsage(open);
  if (options.configCheck === true) return reportCheck(ignored, settings);
  return serve("the placement member", settings, ignored, (logger, failed) =>
    startPdServer(settings, logger, failed),
  );
}
