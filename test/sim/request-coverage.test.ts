/** Compares the requests of real runs with what is served. */
import { readdirSync, readFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import * as assert from "uvu/assert";
import { methodOfPath } from "../../engine/placement/methods.ts";
import { IMPORT_SST_SERVICE } from "../../engine/protocol/gen/import_sstpb.ts";
import { backups } from "../../scenarios/backups.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../sim/build.ts";
import { runSeed } from "../../sim/run.ts";
import { suite } from "../harness.ts";
import { UNREAD_FIELDS } from "./unread-fields.ts";

const test = suite("sim/request coverage");

const ROOT = new URL("../../../", import.meta.url);
const NAMES =
  /^(protocol-.*|coprocessor|plugins|flashbacks|ingestion|keyspaces|backups|br|permissions|etcd-watches|old-copies|unsafe-recovery|isolation)$/;
/** Seeds are run until everything is covered. */
const MAX_SEEDS = 10;

/** Under faults, few seeds of `backups` reach a restore that uploads. */
const RESTORES: typeof backups = {
  ...backups,
  cluster: { stores: [1], members: [1], replicas: [1] },
  faults: [],
  network: "calm",
  settings: "usual",
};

/** From `docs/reference/rpcs.md`, which `served-calls.test.ts` compares with the servers. */
function servedMethods(): string[] {
  const sections = readFileSync(new URL("docs/reference/rpcs.md", ROOT), "utf8").split(/^## /m);
  const listed = sections.flatMap((section) =>
    Array.from(section.matchAll(/^\| `(\w+)` \| (?:alone|stream)/gm), ([, method]) =>
      methodOfPath(`/${section.split("\n")[0]}/${method}`),
    ),
  );
  return [...listed, ...Object.keys(IMPORT_SST_SERVICE.methods)];
}

/** A field whose name the servers' code lacks cannot have an effect. */
function namesInServers(): Set<string> {
  const text = readdirSync(new URL("engine", ROOT), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts") && !/^(client|protocol)/.test(file))
    .map((file) => readFileSync(new URL(`engine/${file}`, ROOT), "utf8"))
    .join("");
  return new Set(text.replace(/\/\*[^]*?\*\/|\/\/.*/g, "").match(/\w+/g));
}

const isSet = (value: unknown): boolean =>
  Boolean(value) && (value as { length?: number }).length !== 0;

test("every served RPC, and every request field that a server reads, is in a workload", async () => {
  const names = namesInServers();
  const used = new Map(servedMethods().map((method) => [method, false]));
  assert.ok(used.size > 100);
  const noteFields = (owner: string, message: object): void => {
    for (const [field, value] of Object.entries(message)) {
      const key = `${owner}.${field}`;
      if (field === "context" || field === "header") noteFields(field, (value as object) ?? {});
      else if (names.has(field) && used.get(key) !== true) used.set(key, isSet(value));
    }
  };
  const onCall = (call: unknown, called: Set<string>): void => {
    const { method, request } = call as { method: string; request: object };
    if (!used.has(method)) return;
    called.add(method);
    used.set(method, true);
    noteFields(method, request);
  };
  const missing = (): string[] =>
    [...used.keys()].filter((key) => used.get(key) === false && !UNREAD_FIELDS.includes(key));
  const calledBy = new Map(
    [RESTORES, ...SCENARIOS.filter(({ name }) => NAMES.test(name))]
      .toReversed()
      .map((one) => [one, new Set<string>()]),
  );
  /** A scenario runs again only for a field of a method that it calls, or for an unseen method. */
  const mayCover = (called: ReadonlySet<string>, key: string): boolean => {
    const method = key.split(".")[0]!;
    return called.size === 0 || called.has(method) || used.get(method) !== true;
  };
  for (let seed = 1; seed <= MAX_SEEDS; seed++) {
    for (const [scenario, called] of calledBy) {
      if (!missing().some((key) => mayCover(called, key))) continue;
      const run = await runSeed(scenario, String(seed), setImmediate, {
        ...DEFAULT_OPTIONS,
        onCall: (call) => onCall(call, called),
      });
      assert.is(run.violation?.text, undefined, `${scenario.name} ${seed}`);
    }
  }
  assert.is(missing().join(" "), "");
});

test.run();
