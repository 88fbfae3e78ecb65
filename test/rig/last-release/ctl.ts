/** Scripts of `rutile ctl` commands, with their exit statuses and JSON results. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { constantFrom } from "fast-check";
import { Nodes } from "../../../bench/cluster/nodes.ts";
import { answersOk, waitFor } from "../../../bench/cluster/processes.ts";
import type { Build, Case, Program } from "./build.ts";
import { isRecord } from "./transcript.ts";

/** In a line, `{a|b}` is a random choice, `STORE` an address and `RULES-N` a file. */
interface Topic {
  readonly lines: readonly string[];
  /** Shows the effect of a line. */
  readonly query: string;
  /** Restore the state with which each script begins. */
  readonly undo: readonly string[];
}

const PATIENCE_MS = 120_000;
const KEYS = ["ctl/a", "ctl/b", "ctl/\\x00"];
const KEY = `{${KEYS.join("|")}}`;
const SCHEDULER = "balance-leader-scheduler";

const dataTopic = (mode: string): Topic => ({
  lines: [
    `put ${KEY} {1|two|\\xff}`,
    `put ${KEY} 3 {--encoding=hex|--ttl=never|--encoding=escaped}`,
    `{get|delete|ttl} ${KEY}`,
    "scan --prefix ctl/ {--reverse|--keys-only|--limit=1|--limit=0|--start=ctl/b}",
  ].map((line) => line + mode),
  query: `scan --prefix ctl/${mode}`,
  undo: KEYS.map((key) => `delete ${key}${mode}`),
});

const TOPICS: Readonly<Record<string, Topic>> = {
  data: dataTopic(""),
  "raw data": dataTopic(" --raw"),
  replication: {
    lines: [
      "config set max-replicas {1|2}",
      "config set {replication.|}max-replicas {4|5}",
      "config set max-replicas {3|0|many}",
      "config set isolation-level zone",
      "config set location-labels {zone|zone,rack}",
    ],
    query: "config show replication",
    undo: [
      "config set isolation-level ",
      "config set location-labels zone",
      "config set max-replicas 3",
    ],
  },
  settings: {
    lines: ["config set leader-schedule-limit {0|9|1.5|x}", "config {show|set} unknown"],
    query: "config show leader-schedule-limit",
    undo: ["config set leader-schedule-limit 4"],
  },
  rules: {
    lines: ["rule set RULES-{1|2}", "rule set RULES-{3|4}", "rule remove {q|q r|pd none}"],
    query: "rule show q",
    undo: ["rule remove q --force"],
  },
  labels: {
    lines: ["region-label set a {k=v|k} --start {6100000000000000f8|61}", "region-label remove a"],
    query: "region-label list",
    undo: ["region-label remove a"],
  },
  schedulers: {
    lines: [
      `scheduler {add|remove|resume} ${SCHEDULER}`,
      "scheduler add {none|evict-leader-scheduler}",
    ],
    query: "scheduler list",
    undo: [`scheduler add ${SCHEDULER}`],
  },
  nodes: {
    lines: [
      "store {remove|cancel-removal} {STORE|9999}",
      "store label STORE {rack=a|rack}",
      "store weight STORE 1 {1|x}",
      "store remove-tombstones",
      "member remove {pd1|none}",
      "may-stop {pd1|none|STORE}",
      "{members|regions|feature-level|safe-point list|operator list}",
    ],
    query: "stores",
    undo: ["store label STORE rack="],
  },
};

/** Other results have ids, times or sentences, so only the names of their fields are compared. */
const EXACT = /^(get|scan|ttl|config show|rule show|region-label list|scheduler list)/;
const TIMED_FIELDS = new Set(["readTs", "commitTs", "cursor", "create_timestamp", "version"]);

function outputOf(line: string, stdout: string): unknown {
  const json: unknown = JSON.parse(stdout || "null", (name, value: unknown) =>
    TIMED_FIELDS.has(name) ? typeof value : value,
  );
  if (EXACT.test(line) || !isRecord(json)) return json;
  return Object.fromEntries(Object.keys(json).map((name) => [name, "(present)"]));
}

const MAY_ASK = /^(config set|rule (set|remove)|member remove|store (remove|label)) /;
const consents = new WeakMap<Build, readonly string[]>();

/** Releases up to 0.13.0 lack `--yes`, and act as if a script had passed it. */
async function consentFor(build: Build): Promise<readonly string[]> {
  if (!consents.has(build)) {
    const { status } = await build.command("ctl config set halt-scheduling true --yes".split(" "));
    consents.set(build, status === 0 ? ["--yes"] : []);
  }
  return consents.get(build)!;
}

async function run(build: Build, line: string, one?: Case): Promise<number> {
  const { stores } = await build.cluster();
  const args = line.split(" ").map((word) => {
    if (word === "STORE") return stores[0]!.address;
    return word.startsWith("RULES-") ? join(build.directory, word) : word;
  });
  if (MAY_ASK.test(line)) args.push(...(await consentFor(build)));
  const { status, stdout } = await build.command(["ctl", ...args]);
  one?.observed.push({ call: `ctl ${line}`, result: { status, output: outputOf(line, stdout) } });
  return status;
}

async function script(
  build: Build,
  { lines, query, undo }: Topic,
  first: string,
  one: Case,
): Promise<void> {
  for (const line of [first, one.draw(constantFrom(...lines)), one.draw(constantFrom(...lines))]) {
    const choose = (_: string, all: string): string => one.draw(constantFrom(...all.split("|")));
    await run(build, line.replaceAll(/\{(.*?)\}/g, choose), one);
    await run(build, query, one);
  }
  for (const line of undo) await run(build, line);
}

/** The cluster's endpoint serves no more afterwards. */
async function replaceMember(build: Build, one: Case): Promise<void> {
  const member = await new Nodes(build.directory).member("pd2");
  member.args.push(`--join=http://${(await build.cluster()).endpoints}`);
  try {
    await member.start(build.cli);
    // Only a voter can lead.
    const leads = async (): Promise<boolean> =>
      (await run(build, "member transfer-leader pd2")) === 0;
    await waitFor("the new member leads", PATIENCE_MS, leads);
    await run(build, "member remove pd1 --wait=1m", one);
  } finally {
    await member.kill();
  }
}

export const ctl: Program = async (build, begin, size) => {
  for (const count of [1, 2, 3, 4]) {
    const group = {
      group_id: "q",
      group_override: true,
      rules: [{ id: "r", role: "voter", count }],
    };
    writeFileSync(join(build.directory, `RULES-${count}`), JSON.stringify(group));
  }
  // No replica moves, so the checks of later commands do not depend on timing.
  for (const line of ["config set halt-scheduling true", "config set location-labels zone"])
    if ((await run(build, line)) !== 0) throw new Error(`ctl ${line} fails`);
  const starts = (await build.cluster()).stores.slice(1).map(async (store) => {
    await store.start(build.cli);
    const url = new URL("ready", store.statusUrl).href;
    await waitFor(`${store.name} is ready`, PATIENCE_MS, () => answersOk(url));
  });
  await Promise.all(starts);
  for (const [name, topic] of Object.entries(TOPICS)) {
    // Each line begins a script, whatever the seed.
    for (let i = 0; i < topic.lines.length * size; i++)
      await script(build, topic, topic.lines[i % topic.lines.length]!, begin(`${name} ${i}`));
  }
  await replaceMember(build, begin("members"));
};
