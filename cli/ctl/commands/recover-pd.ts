/** `rutile ctl recover-pd`: gives an empty placement driver the state that the stores imply. */
import { type Command, InvalidArgumentError } from "commander";
import { Timestamp, composeTimestamp, physicalOf } from "../../../engine/base/timestamp.ts";
import { notEmpty } from "../../../engine/placement/catalog/recovery.ts";
import {
  type Consent,
  expiryProblem,
  identityProblem,
  missingConsent,
  skippedMs,
} from "../../../engine/placement/recovery/consent.ts";
import {
  type Survey,
  firstTimeMs,
  heldAtLevel,
  joinPages,
  rebuildCatalog,
  surveyOf,
} from "../../../engine/placement/recovery/rebuild.ts";
import { RebuiltCatalog } from "../../../engine/protocol/gen/recoverypb.ts";
import { RECORDS_START, REPLICAS_START } from "../../../engine/store/inventory.ts";
import { pdRequest, reachCluster } from "../../common/pd-http.ts";
import { type ConnectionFlags, addConnectionFlags, connectionOf } from "../../common/connection.ts";
import { CommandError, EXIT, runCommand } from "../../common/failure.ts";
import { as } from "../../common/flags.ts";
import { printableJson } from "../../../runtime/printable.ts";
import { runningStore, stoppedStore, readInventory } from "./store-inventories.ts";
import { masterKeyOption } from "./master-key.ts";

interface RecoverFlags extends ConnectionFlags, Consent {
  readonly stores?: readonly string[];
  readonly dataDir?: readonly string[];
  readonly masterKey?: string;
  readonly allocId?: bigint;
  readonly minTimestamp?: bigint;
  readonly allowEarlyExpiry?: true;
  readonly dryRun?: true;
  readonly json?: true;
}

const PATH = "/pd/api/v1/admin/recover-pd";
const WARN_AHEAD_MS = 5000;

export function addRecoverPd(ctl: Command): void {
  addConnectionFlags(ctl.command("recover-pd"))
    .description("rebuild a placement driver that has lost its data from the stores")
    .option("--stores <list>", "status addresses of the running stores", as("texts"))
    .option("--data-dir <directories...>", "data directories of stopped stores")
    .addOption(masterKeyOption())
    .option("--allow-missing-stores", "continue although stores with replicas are not named")
    .option(
      "--raise-feature-level",
      "accept a higher feature level than the stores had; older releases cannot join afterwards",
    )
    .option("--allow-early-expiry", "accept that values expire early if timestamps start ahead")
    .option("--alloc-id <id>", "issue only ids above this one", below(52))
    .option("--min-timestamp <ts>", "issue only timestamps above this one", below(62))
    .option("--dry-run", "print the result, and change nothing")
    .option("--json", "print one JSON object")
    .action((flags: RecoverFlags) => runCommand(() => recoverPd(flags)));
}

const below =
  (bits: number) =>
  (text: string): bigint => {
    if (/^\d{1,20}$/.test(text) && BigInt(text) < 1n << BigInt(bits)) return BigInt(text);
    throw new InvalidArgumentError(`expected a whole number below 2^${bits}`);
  };

async function recoverPd(flags: RecoverFlags): Promise<void> {
  const given = connectionOf(flags);
  const sources = Array.from(flags.stores ?? [], (address) => runningStore(given, address));
  if (sources.length === 0 && flags.dataDir === undefined)
    throw new CommandError(
      EXIT.usage,
      "name every store of the cluster with --stores or --data-dir",
    );
  const connection = await reachCluster(given);
  const target = await pdRequest<{ bootstrapped: boolean; cluster_id: string }>(connection, PATH);
  if (target.bootstrapped) refuse(notEmpty(target.cluster_id));
  try {
    for (const directory of flags.dataDir ?? [])
      sources.push(stoppedStore(directory, flags.masterKey));
    let inventories = await Promise.all(
      sources.map((source) => readInventory(source, REPLICAS_START)),
    );
    const mismatch = identityProblem(sources, inventories);
    if (mismatch !== undefined) refuse(mismatch);
    const survey = surveyOf(inventories);
    const { level } = await pdRequest<{ level: number }>(connection, "/pd/api/v1/feature-level");
    const risk = missingConsent(flags, inventories, survey, level);
    if (risk !== undefined) refuse(risk);
    const floor = {
      id: Number(flags.allocId ?? 0n) + 1,
      ms: physicalOf(Timestamp(flags.minTimestamp ?? 0n)),
    };
    const checksExpiry = flags.allowEarlyExpiry !== true;
    const skips = skippedMs(inventories, firstTimeMs(inventories, floor.ms), Date.now()) > 0;
    if (!survey.isSynced || (checksExpiry && skips)) {
      if (!survey.isSynced)
        process.stderr.write("scanning the stores for their newest timestamps\n");
      inventories = await Promise.all(
        inventories.map(async (known, i) =>
          joinPages(known, await readInventory(sources[i]!, RECORDS_START)),
        ),
      );
    }
    const firstMs = firstTimeMs(inventories, floor.ms);
    const loss = checksExpiry ? expiryProblem(inventories, firstMs, Date.now()) : undefined;
    if (loss !== undefined) refuse(loss);
    const rebuilt = heldAtLevel(rebuildCatalog(inventories, survey, floor), level);
    const body = { catalog: RebuiltCatalog.encode(rebuilt).toBase64() };
    if (flags.dryRun !== true) await pdRequest(connection, PATH, { method: "POST", body });
    print(flags, rebuilt, survey, given.options.tls !== undefined);
  } finally {
    for (const source of sources) source.close();
  }
}

function print(
  flags: RecoverFlags,
  rebuilt: RebuiltCatalog,
  survey: Survey,
  hasTls: boolean,
): void {
  const { policy } = rebuilt;
  const result = {
    cluster_id: rebuilt.clusterId,
    stores: rebuilt.stores.map(({ id }) => id).sort((a, b) => a - b),
    missing_stores: survey.missingStores,
    regions: survey.regions.length,
    missing_ranges: survey.missingRanges.length,
    next_id: rebuilt.nextId,
    first_timestamp: composeTimestamp(rebuilt.windowEnd, 0),
    txn_safe_point: rebuilt.txnSafePoint,
    ...(policy && { users: policy.users.length, roles: policy.roles.length }),
  };
  const aheadMs = rebuilt.windowEnd - Date.now();
  const [seconds, minutes] = [Math.round(aheadMs / 1000), Math.round(aheadMs / 60_000)];
  const ahead = seconds < 120 ? `${seconds} s` : `${minutes} minutes`;
  const warnings = [
    "placement rules, online settings, GC barriers, etcd keys and the list of keyspaces are not recovered",
    "the barrier recover-pd holds garbage collection for 24 hours",
    ...(policy === undefined
      ? []
      : ["users and roles are as a store last had them: check that they include the last change"]),
    ...(policy === undefined && hasTls
      ? [
          "no running store has users or roles: where permissions are enforced, only admin-cn is admitted until you add them again",
        ]
      : []),
    ...(survey.isSynced
      ? []
      : [
          "the old safe point is unknown, so reads at timestamps from before the recovery are refused",
        ]),
    ...(aheadMs > WARN_AHEAD_MS ? [`timestamps start ${ahead} ahead of this machine's clock`] : []),
  ];
  const recovered = flags.dryRun !== true;
  const lines = [
    ...Object.entries(result).map(
      ([name, value]) => `${name.replaceAll("_", " ").padEnd(17)}${String(value) || "none"}`,
    ),
    ...warnings.map((warning) => `warning: ${warning}`),
    recovered ? "the placement driver is recovered" : "dry run: nothing was changed",
  ];
  process.stdout.write(
    `${flags.json === true ? printableJson({ recovered, ...result, warnings }) : lines.join("\n")}\n`,
  );
}

function refuse(message: string): never {
  throw new CommandError(EXIT.refused, message);
}
