/** Files that were written for TiKV and PD, and the settings printed back under their keys. */
import { stringify } from "smol-toml";
import * as assert from "uvu/assert";
import type { StoreConfig } from "../../../engine/store/index.ts";
import { sampleConfig } from "../../../cli/server/config-output.ts";
import { effectiveValues } from "../../../server/config/effective.ts";
import { nested } from "../../../server/config/setting.ts";
import { parseConfig } from "../../../server/config/file.ts";
import { READERS } from "../../../server/config/kinds.ts";
import { PD_SCHEMA } from "../../../server/config/pd.ts";
import { TIKV_SCHEMA, tikvSettings } from "../../../server/config/tikv.ts";
import type { TikvSettings } from "../../../server/config/tikv.ts";
import { PD_UPSTREAM, TIKV_UPSTREAM } from "../../../server/config/upstream.ts";
import { suite } from "../../harness.ts";

const test = suite("server/config: TiKV's and PD's files");

function settingsOf(text: string): readonly [TikvSettings, StoreConfig] {
  const loaded = parseConfig(text, "f", TIKV_SCHEMA, TIKV_UPSTREAM);
  const made = loaded.ok ? tikvSettings({}, loaded.values, 1) : loaded;
  if (!made.ok) throw new Error(made.detail);
  const { settings } = made;
  return [settings, settings.store(settings.addr, settings.statusAddr)];
}

test("keys without effect are listed, and written defaults set nothing", () => {
  const text = `memory-usage-limit = "0B"
server.advertise-addr = ""
log.file.filename = ""
pd.endpoints = []
storage.api-version = 1
raftdb.max-open-files = 9223372036854775807
rocksdb.titan.enabled = false
[quota]`;
  const ignored = ["raftdb.max-open-files", "rocksdb.titan.enabled"];
  assert.equal(parseConfig(text, "f", TIKV_SCHEMA, TIKV_UPSTREAM), {
    ok: true,
    values: { "storage.api-version": 1 },
    ignored,
  });
  const pd =
    'initial-cluster = ""\nadvertise-client-urls = ""\nkeyspace.pre-alloc = []\n[dashboard]\n[keyspaces]';
  assert.equal(parseConfig(pd, "f", PD_SCHEMA, PD_UPSTREAM), { ok: true, values: {}, ignored: [] });
});

test("a key in the schema is neither ignored nor refused", () => {
  const loaded = parseConfig(
    'lease = 3\njoin = "a"',
    "f",
    { lease: "count", join: "text" },
    PD_UPSTREAM,
  );
  assert.equal(loaded, { ok: true, values: { lease: 3, join: "a" }, ignored: [] });
});

test("misspellings, wrong values and unsupported features are refused together", () => {
  const text = `constructor = 1
raftdb.max_open_files = 1
server.labels = ["zone=a"]
security.redact-info-log = "yes"
dfs = { prefix = "a" }`;
  const loaded = parseConfig(text, "f", TIKV_SCHEMA, TIKV_UPSTREAM);
  const detail = loaded.ok ? "" : loaded.detail;
  assert.match(detail, /^f:1: unknown.*\nf:2: .*mean raftdb.max-open-files.*\nf:3: server.labels/);
  assert.match(
    detail,
    /\nf:4: .*must be true, false, "digest" or "marker".*\nf:5: .*on the local disk only$/,
  );
});

test("sizes, durations, levels and lists are read as TiKV and PD write them", () => {
  for (const [kind, text, value] of [
    ["size", "1G", 2 ** 30],
    ["size", "64K", 65_536],
    ["size", "1PB", 2 ** 50],
    ["size", "0.5 mib", 2 ** 19],
    ["duration", "500000us", 500],
    ["duration", "1h 1m1ms", 3_660_001],
    ["duration", "1us", 1],
    ["level", "INFO", "info"],
    ["level", "warning", "warn"],
    ["level", "fatal", "error"],
    ["texts", "zone, host", ["zone", "host"]],
  ] as const) {
    assert.equal(READERS[kind](text), { ok: true, value });
  }
  for (const text of ["1,5G", "-1s", "1min", "1iB"])
    assert.not.ok(READERS.size(text).ok || READERS.duration(text).ok, text);
});

test("pipelined = false alone makes pessimistic locks durable", () => {
  assert.is(settingsOf("")[1].pessimistic.inMemory, true);
  assert.is(settingsOf("pessimistic-txn.pipelined = false")[1].pessimistic.inMemory, false);
});

test("printed settings read back as the same configuration", () => {
  assert.equal(settingsOf(sampleConfig())[1], settingsOf("")[1]);
  const [settings, config] = settingsOf(
    'memory-usage-limit = "300M"\nserver.labels = { "a.b" = "c" }\nraftstore.raft-base-tick-interval = "1s"',
  );
  assert.equal(settingsOf(stringify(nested(effectiveValues(settings, config))))[1], config);
});

test("the settings of load-based splits are reported when the file omits them", () => {
  const values = Object.entries(effectiveValues(...settingsOf("")));
  assert.equal(Object.fromEntries(values.filter(([key]) => /^split\.|inspect/.test(key))), {
    "split.qps-threshold": 3000,
    "split.byte-threshold": "30MiB",
    "split.detect-times": 10,
    "split.split-balance-score": 0.25,
    "raftstore.inspect-interval": "100ms",
  });
});

test.run();
