/**
 * `rutile ctl`, and its commands for the files of a stopped node. For those, status 1 says that
 * something is damaged, 2 that the question could not be asked.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import type { Command } from "commander";
import { dump, stringify } from "../dump.ts";
import { OneFile } from "../one-file.ts";
import { plural, sizeText } from "../../../runtime/text.ts";
import { isOurs, verify } from "../verify.ts";
import type { Finding, Progress, Report } from "../verify.ts";
import { escaped, keyToBytes } from "../../../engine/base/bytes.ts";
import { DirectoryReader } from "../../../runtime/files/reader.ts";
import { openUnused } from "../../../runtime/files/unused-directory.ts";
import { addCompletion } from "./completion.ts";
import { addLiveCtl } from "./live.ts";
import { addNodeCommands } from "./nodes.ts";
import { addPermissionCommands } from "./permissions.ts";
import { addSchedulingCommands } from "./scheduling.ts";
import { as } from "../../common/flags.ts";
import { addRecoverPd } from "./recover-pd.ts";
import { refuseUsage } from "../../common/serve.ts";
import { dirname, join } from "node:path";
import { encryptionUsage, usageLines } from "../encryption.ts";
import { decrypted, masterKeyOption } from "./master-key.ts";
import { readEncryptionHeader } from "../../../engine/storage/encryption/header.ts";
import { ProgressLine } from "../../../runtime/progress-line.ts";

const DAMAGED_STATUS = 1;

export const addCtl = (program: Command): void => addOtherCommands(addLiveCtl(program));

/** The commands that `addLiveCtl` leaves out. They import the code of whole nodes. */
export function addOtherCommands(ctl: Command): void {
  addNodeCommands(ctl);
  addSchedulingCommands(ctl);
  addPermissionCommands(ctl);
  ctl.commandsGroup("Offline and recovery:");
  addRecoverPd(ctl);
  ctl
    .command("verify")
    .description("check every checksum and every reference of a stopped store or member")
    .requiredOption("--data-dir <directory>", "data directory")
    .option("--json", "print one JSON object")
    .addOption(masterKeyOption())
    .action((options: DirectoryFlags) =>
      verifyDirectory(options.dataDir, options.json === true, options.masterKey),
    );
  ctl
    .command("encryption")
    .description("show how much of a node's data is plain or under an old key; it may be running")
    .requiredOption("--data-dir <directory>", "data directory")
    .option("--json", "print one JSON object for each store or member")
    .action((options: DirectoryFlags) => showEncryption(options.dataDir, options.json === true));
  ctl
    .command("dump")
    .description("print a log segment, a manifest or a table")
    .argument("<file>", "the path of the file")
    .option("--json", "one JSON object per line; keys and values in hexadecimal")
    .option("--keys-only", "without values and records")
    .option("--limit <count>", "maximum number of entries, batches or edits", as("count"))
    .addOption(masterKeyOption())
    .action((file: string, options: DumpFlags) => dumpFile(file, options));
  addCompletion(ctl);
}

interface DirectoryFlags {
  readonly dataDir: string;
  readonly json?: true;
  readonly masterKey?: string;
}

interface DumpFlags {
  readonly masterKey?: string;
  readonly json?: true;
  readonly keysOnly?: true;
  readonly limit?: number;
}

/** A node with `--stores`, and a playground, have their directories one level down. */
function showEncryption(top: string, json: boolean): void {
  let found = 0;
  try {
    const below = readdirSync(top, { withFileTypes: true })
      .filter((entry) => !entry.isFile() && entry.name !== "lost+found")
      .map(({ name }) => join(top, name))
      .filter((path) => statSync(path, { throwIfNoEntry: false })?.isDirectory());
    for (const directory of [top, ...below]) {
      const reader = new DirectoryReader(directory);
      if (!reader.list().some(isOurs)) continue;
      found += 1;
      const usage = encryptionUsage(reader);
      reader.close();
      if (typeof usage === "string") refuseUsage(`${directory}: ${usage}`);
      say(
        json ? stringify({ directory, ...usage }) : [directory, ...usageLines(usage)].join("\n  "),
      );
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    refuseUsage((error as Error).message);
  }
  if (found === 0) refuseUsage(`${top} holds no files of a store or member`);
}

function verifyDirectory(directory: string, json: boolean, masterKey: string | undefined): void {
  if (!existsSync(directory) || !statSync(directory).isDirectory()) {
    refuseUsage(`there is no directory ${directory}`);
  }
  const unused = openUnused(directory);
  if (typeof unused === "string") refuseUsage(unused);
  const { reader } = unused;
  const refuse = (detail: string): never => refuseUsage(unused.change() ?? detail);
  const begun = performance.now();
  try {
    if (!reader.list().some(isOurs)) refuse(`${directory} holds no files of a store or member`);
    const files = decrypted(reader, masterKey);
    const steps = verify(typeof files === "string" ? refuse(`${directory}: ${files}`) : files);
    let step = steps.next();
    while (step.done !== true) {
      sayProgress(step.value);
      step = steps.next();
    }
    progressLine.erase();
    const change = unused.change();
    if (change !== undefined) refuseUsage(change);
    const seconds = (performance.now() - begun) / 1000;
    if (json) say(stringify({ directory, ...jsonOf(step.value), seconds }));
    else sayReport(step.value, seconds);
    if (step.value.findings.length > 0) process.exitCode = DAMAGED_STATUS;
  } catch (error) {
    // A file that cannot be opened now may be sound.
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    refuse((error as Error).message);
  }
  unused.close();
}

const say = (line: string): void => void process.stdout.write(`${line}\n`);

const progressLine = new ProgressLine();

function sayProgress({ file, done, total }: Progress): void {
  const percent = total === 0 ? 100 : Math.floor((100 * done) / total);
  progressLine.show(`${percent} % of ${sizeText(total)}: ${file}`);
}

function sayReport(report: Report, seconds: number): void {
  const { identity, findings, quarantined, undescribed, leftovers } = report;
  const whose =
    identity === undefined
      ? "a node whose id cannot be read"
      : report.isMember
        ? `placement member ${identity.store}`
        : `node ${identity.store} of cluster ${identity.cluster}`;
  say(
    `${whose}: ${plural(report.logs, "log segment")}, ${plural(report.tables, "table")}, ` +
      `${sizeText(report.bytes)} in ${seconds.toFixed(1)} s`,
  );
  for (const finding of findings) say(findingText(finding));
  if (quarantined.length > 0) {
    say(`quarantined, waiting for a snapshot: regions ${quarantined.join(" ")}`);
  }
  if (undescribed.length > 0) {
    say(`not checked against the manifest: ${undescribed.join(" ")}`);
  }
  if (leftovers.length > 0) {
    say(`obsolete files, removed at the next start: ${leftovers.join(" ")}`);
  }
  say(findings.length === 0 ? "no damage" : plural(findings.length, "corruption"));
}

function findingText({ file, offset, reason, detail, keys }: Finding): string {
  const place = `${file} at byte ${offset}: ${reason}: ${detail}`;
  if (keys === undefined) return place;
  const end = keys.end === "" ? "the end" : escaped(keys.end);
  return `${place} (unreadable keys: ${keys.cf} from ${escaped(keys.start)} to ${end})`;
}

const jsonOf = (report: Report): object => ({
  ...report,
  findings: report.findings.map(({ keys, ...finding }) =>
    keys === undefined
      ? finding
      : {
          ...finding,
          keys: {
            cf: keys.cf,
            start: keyToBytes(keys.start).toHex(),
            end: keyToBytes(keys.end).toHex(),
          },
        },
  ),
});

function dumpFile(path: string, flags: DumpFlags): void {
  const file = openFile(path);
  // The key dictionary lies beside the file.
  const isEncrypted = typeof readEncryptionHeader(file, "") !== "string";
  const beside = new DirectoryReader(dirname(path));
  const files = isEncrypted ? decrypted(file, flags.masterKey, beside) : file;
  beside.close();
  if (typeof files === "string") refuseUsage(`${path}: ${files}`);
  if (isEncrypted && (files === file || !files.read("", 0, 0).ok))
    refuseUsage(`${path} is encrypted, and its directory has no key.dict with its data key`);
  const lines = dump(files, {
    json: flags.json === true,
    keysOnly: flags.keysOnly === true,
    limit: flags.limit ?? Number.POSITIVE_INFINITY,
  });
  if (lines === undefined) refuseUsage(`${path} is not a log segment, manifest or table`);
  for (const { text, isDamage } of lines) {
    say(text);
    if (isDamage) process.exitCode = DAMAGED_STATUS;
  }
  file.close();
}

function openFile(path: string): OneFile {
  try {
    return new OneFile(path);
  } catch (error) {
    return refuseUsage(`cannot read ${path}: ${(error as Error).message}`);
  }
}
