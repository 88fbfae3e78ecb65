/** The subcommands of `rutile ctl` that talk to a running cluster. See docs/reference/ctl.md. */
import { Option } from "commander";
import type { Command } from "commander";
import { MAX_KEYSPACE_ID } from "../../../engine/base/keyspace.ts";
import { get, scan, ttl } from "../live/data.ts";
import { health } from "../live/health.ts";
import { createKeyspace, listKeyspaces, setKeyspaceState } from "../live/keyspaces.ts";
import type { SessionFlags } from "../live/session.ts";
import { exportKeys } from "../export/commands.ts";
import { importKeys } from "../export/import.ts";
import { parseTtl } from "../live/input.ts";
import { parseTimestamp } from "../../common/time.ts";
import { locks, versions } from "../live/mvcc.ts";
import { MAX_LIMIT, parseCursor } from "../live/paging.ts";
import { regions, stores } from "../live/topology.ts";
import { encodingOption } from "../../common/bytes.ts";
import { addConnectionFlags } from "../../common/connection.ts";
import { runCommand } from "../../common/failure.ts";
import { refuseUsage } from "../../common/serve.ts";
import { whole } from "../../common/numbers.ts";
import { watch } from "../live/watch.ts";
import { put, remove } from "../live/writes.ts";
import { collectionOption, repairOption } from "../../collections/option.ts";
import {
  DROP_FIELDS,
  examples,
  IMPORT_HELP,
  IMPORT_OPTIONS,
  INDEX,
  lazily,
  MIGRATE_HELP,
  MIGRATE_OPTIONS,
  orThrough,
} from "./collections.ts";

const GROUP = "On a running cluster:";
const COLLECTIONS_GROUP =
  "Collections (get, put, delete, scan, import and export take --collection):";
const KEYSPACE = new Option("--keyspace <name>", "the keyspace, in a cluster with API version 2");
const KEYS = [encodingOption(), KEYSPACE];
const RAW = new Option("--raw", "raw data instead of transactional data");
const CF = new Option("--cf <name>", "column family of raw data").choices([
  "default",
  "lock",
  "write",
]);
const AT = new Option("--at <timestamp>", "read as of a timestamp or an ISO 8601 time")
  .argParser(parseTimestamp)
  .conflicts("raw");
const DECODE = new Option("--decode <format>", "show values of this format as JSON")
  .choices(["json", "msgpack"])
  .conflicts(["binary", "keysOnly"]);
const RANGE = [
  new Option("--prefix <key>", "only keys that begin with this"),
  new Option("--start <key>", "lower bound, inclusive"),
  new Option("--end <key>", "upper bound, exclusive"),
];
const PAGE = [
  new Option("--limit <count>", "maximum rows").argParser(whole(1, MAX_LIMIT)).default(100),
  new Option("--cursor <cursor>", "continue a listing that was cut").argParser(parseCursor),
];
const EMBEDDED = new Option(
  "--data-dir <directory>",
  "a closed or shared embedded database, instead of a cluster",
).conflicts(["raw", "keyspace"]);
const COLLECTION = collectionOption().conflicts(["binary", "decode"]);
const STATUSES = `
Exit status: 0 success, 1 no, not found, degraded or not done in time, 2 wrong usage,
3 unavailable, 4 refused, 5 a write whose outcome is unknown.`;

type Adder = (
  name: string,
  description: string,
  action: (...values: never[]) => Promise<void>,
  options?: readonly Option[],
) => Command;

/** Adds commands that connect to a cluster to `parent`, under the heading `group` of its help. */
export const adderTo =
  (parent: Command, group: string = GROUP): Adder =>
  (name, description, action, options = []) => {
    const command = parent.command(name).description(description).helpGroup(group);
    for (const option of options) command.addOption(option);
    return addConnectionFlags(command.option("--json", "print one JSON object"))
      .addHelpText("after", STATUSES)
      .action((...values: unknown[]) => runCommand(() => action(...(values as never[]))));
  };

/** Adds `ctl` with the commands of this file, and returns it. */
export function addLiveCtl(program: Command): Command {
  const ctl = program
    .command("ctl")
    .description("operate a running cluster, or inspect a stopped node");
  addConnectionFlags(ctl).hook("preAction", passOptions);
  addLiveCommands(ctl);
  return ctl;
}

/** Options before a command's name apply to it, unless it has them again. */
function passOptions(ctl: Command, command: Command): void {
  for (const [name, value] of Object.entries(ctl.opts())) {
    if (ctl.getOptionValueSource(name) !== "cli") continue;
    if (!command.options.some((option) => option.attributeName() === name)) {
      refuseUsage(`--${name} does not apply to ctl ${command.name()}, which reads files`);
    }
    if (command.getOptionValueSource(name) !== "cli") command.setOptionValue(name, value);
  }
}

function addLiveCommands(ctl: Command): void {
  const add = adderTo(ctl);
  add("get <key>", "print the value of a key", orThrough(get, "getRecord"), [
    COLLECTION,
    INDEX,
    RAW,
    AT,
    new Option("--binary", "write the value's bytes to a file or pipe").conflicts("json"),
    DECODE,
    ...KEYS,
    EMBEDDED,
  ]).addHelpText("after", examples(`get '["shop1",7]' --collection db.mjs#items`));
  add("put <key> [value]", "write a key", orThrough(put, "putRecord"), [
    COLLECTION,
    RAW,
    new Option("--ttl <duration>", "time after which the key expires").argParser(parseTtl),
    new Option("--value-file <file>", "take the value's bytes from a file; - is standard input"),
    ...KEYS,
    EMBEDDED,
  ])
    .addHelpText(
      "after",
      examples(`put '["shop1",7]' '{"name":"Chain","cents":350}' --collection db.mjs#items`),
    )
    .hook("preAction", refuseTwoTargets);
  add("delete [key]", "delete a key or a range", orThrough(remove, "deleteRecords"), [
    COLLECTION,
    new Option(
      "--damaged",
      "with --collection: delete a record that cannot be read, and repair the indexes",
    ).conflicts(["prefix", "start", "end"]),
    RAW,
    ...RANGE,
    ...KEYS,
    EMBEDDED,
  ])
    .alias("del")
    .addHelpText("after", examples(`delete --prefix '["shop1"]' --collection db.mjs#items`))
    .hook("preAction", refuseTwoTargets);
  add("scan", "list the keys and values of a range", orThrough(scan, "scanRecords"), [
    COLLECTION,
    INDEX,
    RAW,
    AT,
    ...RANGE,
    new Option("--reverse", "in descending order"),
    new Option("--keys-only", "one key per line, without values"),
    DECODE,
    ...PAGE,
    ...KEYS,
    EMBEDDED,
  ]).addHelpText(
    "after",
    examples(`scan --collection db.mjs#items --index byName --prefix '["Chain"]'`),
  );
  add("watch", "print the transactions that change a range", watch, [
    ...RANGE,
    new Option("--from <timestamp>", "begin after a timestamp or an ISO 8601 time").argParser(
      parseTimestamp,
    ),
    new Option("--snapshot", "first print the content of the range"),
    new Option("--count <n>", "end after so many events").argParser(whole(1)),
    DECODE,
    ...KEYS,
    EMBEDDED,
  ]);
  add("ttl <key>", "print the time until a key expires", ttl, [RAW, ...KEYS, EMBEDDED]);
  add("versions <key>", "list the versions and locks of a key", versions, [
    DECODE,
    ...PAGE,
    ...KEYS,
    EMBEDDED,
  ]);
  add("locks [key]", "list the locks of a key or a range, with their holders and waiters", locks, [
    ...RANGE,
    ...PAGE,
    ...KEYS,
    EMBEDDED,
  ]);
  add(
    "export <file>",
    "write keys or records as JSON lines; - is standard output",
    orThrough(exportKeys, "exportRecords"),
    [
      COLLECTION,
      INDEX,
      DROP_FIELDS,
      RAW,
      new Option(
        "--transactional",
        "only transactional keys, although there are raw ones",
      ).conflicts("raw"),
      CF,
      AT,
      ...RANGE,
      ...KEYS,
      EMBEDDED,
      new Option(
        "--skip-damaged",
        "with --data-dir: save what is readable, and name the lost ranges",
      ).conflicts(["at", "cf", "collection"]),
    ],
  ).addHelpText(
    "after",
    examples("export items.jsonl --collection db.mjs#items", "export all.jsonl"),
  );
  add(
    "import <file>",
    "read an export, or records from CSV or JSON lines; - is standard input",
    orThrough(importKeys, "importRecords"),
    [
      COLLECTION,
      ...IMPORT_OPTIONS,
      RAW,
      CF,
      new Option("--overwrite", "replace the values of keys that exist"),
      repairOption().conflicts("collection"),
      new Option(
        "--allow-unversioned",
        "accept stored records without a version, which programs take for old ones and migrate",
      ).conflicts(["raw", "collection"]),
      KEYSPACE,
      EMBEDDED,
    ],
  )
    .hook("preAction", refuseTwoTargets)
    .addHelpText("after", IMPORT_HELP);
  addKeyspaceCommands(ctl);
  add("stores", "list the stores", stores);
  add("regions [key]", "list regions, or find the region of a key", regions, [
    RAW,
    new Option("--id <id>", "only this region").argParser(whole(1)),
    new Option("--store <id>", "only regions with a replica on this store").argParser(whole(1)),
    new Option("--unhealthy", "only regions with a problem"),
    ...PAGE,
    ...KEYS,
  ]);
  add("health", "check members, stores and regions", health);
  addCollectionCommands(ctl);
}

function addCollectionCommands(ctl: Command): void {
  const add = adderTo(ctl, COLLECTIONS_GROUP);
  add(
    "collections",
    "list the collections, and the state of each index",
    lazily("listCollections"),
    [
      new Option(
        "--prefix <tuple>",
        `only those whose prefix begins with this, such as '["shop"]'`,
      ),
      ...PAGE,
      KEYSPACE,
      EMBEDDED,
    ],
  );
  add("count", "count the records of a collection", lazily("countRecords"), [
    collectionOption().makeOptionMandatory(),
    INDEX,
    AT,
    ...RANGE,
    KEYSPACE,
    EMBEDDED,
  ]).addHelpText(
    "after",
    examples(
      `count --collection db.mjs#items --prefix '["shop1"]'`,
      `count --collection db.mjs#items --index byName --prefix '["Chain"]'`,
    ),
  );
  add(
    "migrate <file>",
    "build and repair the indexes of a file's collections, and rewrite old records",
    lazily("migrateFile"),
    [...MIGRATE_OPTIONS, KEYSPACE, EMBEDDED],
  )
    .addHelpText("after", MIGRATE_HELP)
    .hook("preAction", refuseTwoTargets);
}

/** A command that replaces data must not ignore the cluster that it was given. */
function refuseTwoTargets(command: Command): void {
  const { overwrite, dataDir } = command.opts();
  const isGiven = [command, command.parent].some(
    (one) => one?.getOptionValueSource("pd") === "cli",
  );
  if (dataDir === undefined || !isGiven) return;
  if (command.name() !== "import")
    command.error("error: --data-dir would ignore --pd: give one target");
  if (overwrite === true)
    command.error("error: --overwrite with --data-dir would ignore --pd: give one target");
}

function addKeyspaceCommands(ctl: Command): void {
  const add = adderTo(ctl.command("keyspace").description("manage keyspaces").helpGroup(GROUP));
  add("list", "list the keyspaces", listKeyspaces);
  add("create <name>", "create a keyspace", createKeyspace, [
    new Option("--id <id>", "instead of a hash of the name").argParser(whole(1, MAX_KEYSPACE_ID)),
  ]);
  add("disable <name>", "refuse new clients; the data stays", (name: string, flags: SessionFlags) =>
    setKeyspaceState(name, "disabled", flags),
  );
  add("enable <name>", "admit new clients again", (name: string, flags: SessionFlags) =>
    setKeyspaceState(name, "enabled", flags),
  );
}
