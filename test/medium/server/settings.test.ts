/**
 * Every key of the configuration files: that none stops a node, and what
 * `docs/reference/settings.md` says.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Context, RawPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { parseConfig } from "../../../server/config/file.ts";
import type { Schema } from "../../../server/config/file.ts";
import { PD_SCHEMA, pdSettings } from "../../../server/config/pd.ts";
import { TIKV_SCHEMA, tikvSettings } from "../../../server/config/tikv.ts";
import { PD_SETTINGS } from "../../../server/config/pd-schema.ts";
import { fieldValue, type Setting } from "../../../server/config/setting.ts";
import { storeProblem, storeSettings } from "../../../server/config/store.ts";
import { TIKV_SETTINGS } from "../../../server/config/tikv-schema.ts";
import { MAX_FRAME_BYTES } from "../../../runtime/network/frame.ts";
import { suite } from "../../harness.ts";
import { Cluster as PlacementCluster } from "../../rig/placement/cluster.ts";
import { Cluster } from "../../rig/store/harness.ts";

const test = suite("runtime/settings");

const SEEDS = { seed: 1, clusterIdSeed: 2n };
const ADDRESS = { host: "127.0.0.1", port: 20160 };
const EXTREMES = [0, 1, 10, 1000, 2 ** 30, Number.MAX_SAFE_INTEGER];
/** With these a store may refuse all writes, and says why. */
const REFUSING = ["storage.max-key-size", "storage.reserve-space"];

/** Every key that is a number, with each of the extremes. */
const extremesOf = (schema: Schema): readonly Readonly<Record<string, number>>[] =>
  Object.entries(schema)
    .filter(([, kind]) => kind === "size" || kind === "duration" || kind === "count")
    .flatMap(([key]) => EXTREMES.map((value) => ({ [key]: value })));

test("a store takes writes with every number that its configuration accepts", () => {
  const accepted = extremesOf(TIKV_SCHEMA).filter((file) => {
    const made = tikvSettings({}, file, 1);
    if (!made.ok) return false;
    const cluster = new Cluster(1, made.settings.store(ADDRESS, ADDRESS));
    const { electionMs } = cluster.nodes[0]!.config.region.raft;
    cluster.run(2 * electionMs + 1000);
    const { node, replica } = cluster.leaderAt("key");
    const { region, peer } = replica;
    const { regionEpoch, id: regionId } = region;
    const context = Context.make({ regionId, regionEpoch, peer });
    const value = Uint8Array.of(1);
    const request = RawPutRequest.make({ context, key: "key" as Key, value });
    const { response } = cluster.call(node, { method: "RawPut", request });
    const [key = ""] = Object.keys(file);
    const expected = REFUSING.includes(key) ? response : { error: "", regionError: undefined };
    assert.equal(response, expected, JSON.stringify(file));
    assert.equal(cluster.stopped, []);
    return true;
  });
  assert.ok(accepted.length > 100, `${accepted.length} accepted`);
});

test("a placement member serves with every number that its configuration accepts", () => {
  const accepted = extremesOf(PD_SCHEMA).filter((file) => {
    const made = pdSettings({}, file, SEEDS);
    if (!made.ok) return false;
    const { members: _, id: __, ...placement } = made.value.placement;
    const cluster = new PlacementCluster(1, 1, placement);
    cluster.run(2 * placement.raft.electionMs + 1000);
    assert.is(cluster.call("Tso", { count: 1, dcLocation: "" }).count, 1, JSON.stringify(file));
    return true;
  });
  assert.ok(accepted.length > 15, `${accepted.length} accepted`);
});

test("each declared field exists, has the type of its setting, and is its only default", () => {
  const member = pdSettings({}, {}, SEEDS);
  assert.ok(member.ok);
  const types: Record<string, string> = {
    flag: "boolean",
    text: "string",
    action: "string",
    texts: "object",
  };
  for (const [table, config] of [
    [TIKV_SETTINGS, storeSettings({})],
    [PD_SETTINGS, member.value],
  ] as const) {
    for (const [key, setting] of Object.entries<Setting>(table)) {
      if (setting.field === undefined) continue;
      assert.is(typeof fieldValue(config, setting), types[setting.kind] ?? "number", key);
      assert.is(setting.default, undefined, key);
    }
  }
});

test("the older names of the log's keys override the newer ones", () => {
  const older = { "log-level": "warn", "log-file": "a" } as const;
  const made = tikvSettings({}, { ...older, "log.level": "debug", "log.file.filename": "b" }, 1);
  assert.ok(made.ok);
  assert.equal([made.settings.logLevel, made.settings.logFile], ["warn", "a"]);
});

test("entries and appends may take at most half of a frame between stores", () => {
  for (const key of ["raftstore.raft-entry-max-size", "raftstore.raft-max-size-per-msg"])
    assert.match(storeProblem({ [key]: MAX_FRAME_BYTES / 2 + 1 }) ?? "", `${key} must be`);
});

/** The rows of the page that begin with a key: its keys and the column of defaults. */
const rowsOf = (section: string): readonly (readonly [keys: readonly string[], said: string])[] =>
  section
    .split("\n")
    .map((line) => line.split(" | "))
    .filter(([first = ""]) => first.startsWith("| `"))
    .map(([first = "", said = ""]) => [
      [...first.matchAll(/`([^`]+)`/g)].map(([, key]) => key!),
      said,
    ]);

/** What stands as code in the column of defaults, as a line of the file. */
const lineOf = (key: string, kind: string, said: string): string => {
  const text = said.slice(1, -1);
  return `${key} = ${/^(count|flag|ratio)$/.test(kind) ? text : JSON.stringify(text)}`;
};

const PERMISSIONS_MODE = "security.permissions.mode";

test("docs/reference/settings.md lists all keys there are, with their defaults", () => {
  const file = fileURLToPath(new URL("../../../../docs/reference/settings.md", import.meta.url));
  const tables = readFileSync(file, "utf8").split("\n\n");
  const [stores = "", members = "", both = ""] = ["`tikv-server`", "`pd-server`", "both"].map(
    (server) => tables.filter((table) => table.startsWith(`| key of ${server}`)).join("\n"),
  );
  const made = [
    [stores, TIKV_SCHEMA, (values: object) => tikvSettings({}, values, 1)],
    [members, PD_SCHEMA, (values: object) => pdSettings({}, values, SEEDS)],
  ] as const;
  for (const [section, schema, settingsOf] of made) {
    const rows = rowsOf(`${section}\n${both}`);
    assert.equal(rows.flatMap(([keys]) => keys).sort(), Object.keys(schema).sort());
    const usual = shown(settingsOf({}));
    let checked = 0;
    for (const [[key = ""], said] of rows) {
      if (!said.startsWith("`")) continue;
      const kind = (schema as Schema)[key] ?? "text";
      const loaded = parseConfig(lineOf(key, kind, said), "defaults", schema as Schema);
      if (!loaded.ok) throw new Error(loaded.detail);
      // A key of permissions is refused without a mode, even if it has its default.
      const mode = key.startsWith("security.permissions.") && { [PERMISSIONS_MODE]: "off" };
      assert.equal(shown(settingsOf({ ...mode, ...loaded.values })), usual, `${key}: ${said}`);
      checked += 1;
    }
    assert.ok(checked > rows.length / 2);
  }
});

/** Settings as they can be compared: a store's are complete once its addresses are known. */
function shown(made: ReturnType<typeof tikvSettings> | ReturnType<typeof pdSettings>): object {
  if (!made.ok) return made;
  // A key of permissions gets a warning while they are off, even if it has its default.
  if ("value" in made) return { ...made.value, warnings: made.value.warnings.filter(isOther) };
  const { store, file: _, warnings, ...settings } = made.settings;
  return { ...settings, ...store(ADDRESS, ADDRESS), warnings: warnings.filter(isOther) };
}

const isOther = (warning: string): boolean => !warning.endsWith(".max-policy-age");

test.run();
