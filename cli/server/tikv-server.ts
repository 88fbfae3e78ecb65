/** `rutile tikv-server`: one store, or a supervisor of several. Flags are those of tikv-server. */
import { InvalidArgumentError, Option } from "commander";
import type { Command } from "commander";
import { storeLabelProblem } from "../../engine/placement/policy/settings.ts";
import { TIKV_SCHEMA, tikvSettings } from "../../server/config/tikv.ts";
import type { TikvFlags } from "../../server/config/tikv.ts";
import { TIKV_UPSTREAM } from "../../server/config/upstream.ts";
import {
  layoutOf,
  MAX_STORES,
  missingStoresProblem,
  type StoreCount,
} from "../../server/supervisor/layout.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { configInfo, sampleConfig } from "./config-output.ts";
import { as, loadConfig, reportCheck, withoutEmpty } from "../common/flags.ts";
import type { ConfigFlags } from "../common/flags.ts";
import { type InsecureFlag, insecureOption, openPortProblem } from "./open-ports.ts";
import { refuseUsage, serve } from "../common/serve.ts";
import { launchStore } from "./store-launch.ts";

interface Options extends TikvFlags, ConfigFlags, InsecureFlag {
  readonly pd?: readonly string[];
  readonly pdEndpoint?: readonly string[];
  readonly configInfo?: "json";
  readonly printSampleConfig?: true;
  readonly stores?: StoreCount;
  readonly store?: string;
  readonly log?: TikvFlags["logLevel"];
  readonly label?: TikvFlags["labels"];
}

export function addTikvServer(program: Command): void {
  program
    .command("tikv-server")
    .description("run one store, or one for each core")
    .option("--pd-endpoints <list>", "client addresses of the placement driver", as("texts"))
    .option("--pd <list>", "the same as --pd-endpoints", as("texts"))
    .option("-A, --addr <address>", "where to listen (default 127.0.0.1:20160)", as("address"))
    .option("--advertise-addr <address>", "where others reach this store", as("address"))
    .option(
      "--status-addr <address>",
      "where to serve /status and /metrics (default 127.0.0.1:20180)",
      as("address"),
    )
    .option(
      "--advertise-status-addr <address>",
      "where others reach the status port",
      as("address"),
    )
    .option("-s, --data-dir <directory>", "data directory (default ./)")
    .option(
      "--stores <n>",
      "run n stores on consecutive ports, each in its own process; or auto",
      storeCount,
    )
    .option("--capacity <size>", "capacity reported to PD (default: the whole disk)", as("size"))
    .option("--labels <labels>", 'location labels, such as "zone=a,host=b"', as("labels"))
    .option("-f, --log-file <file>", "log file (default: standard error)")
    .option("-L, --log-level <level>", "debug, info, warn or error (default info)", as("level"))
    .option("-C, --config <file>", "a TOML file with TiKV's keys; flags override it")
    .option("--pd-endpoint <list>", "the same as --pd-endpoints", as("texts"))
    .option("--store <directory>", "the same as --data-dir")
    .option("--log <level>", "the same as --log-level", as("level"))
    .option("--label <labels>", "the same as --labels", as("labels"))
    .addOption(insecureOption())
    .option("--config-check", "check the configuration and exit")
    .addOption(
      new Option("--config-info <format>", "print each key with its default and exit").choices([
        "json",
      ]),
    )
    .option("--print-sample-config", "print a configuration file with the defaults and exit")
    .option("--metrics-addr <address>", "has no effect: metrics are not pushed, scrape /metrics")
    .version(`rutile ${RUTILE_VERSION}`, "-V, --version", "print the version")
    .action((options: Options) => run(withAliases(withoutEmpty(options))));
}

function storeCount(text: string): StoreCount | "" {
  if (text === "auto" || text === "") return text;
  if (/^[1-9]\d*$/.test(text) && Number(text) <= MAX_STORES) return Number(text);
  throw new InvalidArgumentError(`It must be "auto" or a number from 1 to ${MAX_STORES}.`);
}

function withAliases(options: Options): Options {
  const { pd, pdEndpoint: pdEndpoints = pd, store, log, label } = options;
  return {
    ...(pdEndpoints !== undefined && { pdEndpoints }),
    ...(store !== undefined && { dataDir: store }),
    ...(log !== undefined && { logLevel: log }),
    ...(label !== undefined && { labels: label }),
    ...options,
  };
}

/** TiKV and PD's HTTP API refuse the same labels. */
function checkLabels(labels: NonNullable<TikvFlags["labels"]>): void {
  const [problem] = labels.flatMap((label) => storeLabelProblem(label) ?? []);
  if (problem !== undefined)
    refuseUsage(
      `${problem}: use only letters, digits and -_./, and begin and end its key with a letter or digit`,
    );
}

async function run(options: Options): Promise<void> {
  if (options.printSampleConfig === true) return void process.stdout.write(sampleConfig());
  const { made, ignored } = loadConfig(options, TIKV_SCHEMA, TIKV_UPSTREAM, (file) =>
    tikvSettings(options, file, 0),
  );
  const { settings } = made;
  checkLabels(options.labels ?? settings.file["server.labels"] ?? []);
  if (options.configInfo !== undefined) return void process.stdout.write(configInfo(settings));
  const open = openPortProblem([settings.addr, settings.statusAddr], settings.tls, options);
  if (open !== undefined) refuseUsage(open);
  if (options.stores === undefined) {
    const problem = missingStoresProblem(settings.dataDir, 1);
    if (problem !== undefined) refuseUsage(problem);
    if (options.configCheck === true) return reportCheck(ignored, settings);
    return launchStore({ flags: options, file: settings.file, ignored });
  }
  const layout = layoutOf(options.stores, options, settings);
  if (!layout.ok) return refuseUsage(layout.detail);
  if (options.configCheck === true) return reportCheck(ignored, settings);
  const { startSupervisor } = await import("../../server/supervisor/supervisor.ts");
  return serve("the node", settings, ignored, (logger, failed) =>
    startSupervisor(settings, layout.stores, logger, failed),
  );
}
