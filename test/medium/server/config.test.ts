/** Configuration files and flags: what is refused, and by which words. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { DEFAULT_LSM, type LsmConfig } from "../../../engine/storage/lsm/config.ts";
import { formatAddress, parseAddress } from "../../../runtime/network/address.ts";
import { loadFile, parseConfig } from "../../../server/config/file.ts";
import { READERS } from "../../../server/config/kinds.ts";
import { memberId } from "../../../server/config/member-id.ts";
import { PD_SCHEMA, pdSettings } from "../../../server/config/pd.ts";
import { TIKV_SCHEMA, tikvSettings } from "../../../server/config/tikv.ts";
import { NO_UPSTREAM } from "../../../server/config/upstream.ts";
import { formatLine } from "../../../runtime/log.ts";
import { suite } from "../../harness.ts";

const test = suite("server/config");

const SEEDS = { seed: 1, clusterIdSeed: 2n };

const refusal = (text: string): string => {
  const loaded = parseConfig(text, "tikv.toml", TIKV_SCHEMA);
  return loaded.ok ? "accepted" : loaded.detail;
};

test("every kind of value is read from TiKV's spellings", () => {
  const loaded = parseConfig(
    `
log-level = "debug"
[server]
addr = "127.0.0.1:20160"
labels = { zone = "a", host = "b" }
[storage]
data-dir = "/data"
enable-ttl = true
[pd]
endpoints = ["127.0.0.1:2379", "127.0.0.1:2381"]
[raftstore]
capacity = "1.5GiB"
raft-base-tick-interval = "1m30s"
raft-heartbeat-ticks = 3
`,
    "tikv.toml",
    TIKV_SCHEMA,
  );
  assert.ok(loaded.ok);
  assert.equal(loaded.ok ? loaded.values : {}, {
    "log-level": "debug",
    "server.addr": { host: "127.0.0.1", port: 20160 },
    "server.labels": [
      { key: "zone", value: "a" },
      { key: "host", value: "b" },
    ],
    "storage.data-dir": "/data",
    "storage.enable-ttl": true,
    "pd.endpoints": ["127.0.0.1:2379", "127.0.0.1:2381"],
    "raftstore.capacity": 1.5 * 2 ** 30,
    "raftstore.raft-base-tick-interval": 90_000,
    "raftstore.raft-heartbeat-ticks": 3,
  });
});

const settingsOf = (text: string): ReturnType<typeof tikvSettings> => {
  const loaded = parseConfig(text, "tikv.toml", TIKV_SCHEMA);
  if (!loaded.ok) throw new Error(loaded.detail);
  return tikvSettings({}, loaded.values, 1);
};

const lsmOf = (text: string): LsmConfig | undefined => {
  const made = settingsOf(text);
  const address = { host: "127.0.0.1", port: 1 };
  return made.ok ? made.settings.store(address, address).storage.lsm : undefined;
};

test("the tree is kept as TiKV's names for it say, and as by default without them", () => {
  const small = '[rocksdb.defaultcf]\nwrite-buffer-size = "16MiB"\n';
  assert.equal(lsmOf(small), { ...DEFAULT_LSM, levelBytes: 64 << 20, debtBytes: 64 << 20 });
  const text = `
[rocksdb]
max-background-jobs = 2
rate-bytes-per-sec = "10MiB"
[rocksdb.defaultcf]
block-size = "4KiB"
bloom-filter-bits-per-key = 0
compression-per-level = ["no", "no", "lz4", "lz4", "lz4", "lz4", "lz4"]
target-file-size-base = "16MiB"
level0-file-num-compaction-trigger = 8
max-bytes-for-level-base = "1GiB"
max-bytes-for-level-multiplier = 5
`;
  assert.equal(lsmOf(text), {
    ...DEFAULT_LSM,
    table: { ...DEFAULT_LSM.table, blockBytes: 4096, filterBits: 0 },
    compactions: 2,
    bytesPerSecond: 10 << 20,
    codecs: ["none", "none", "lz4", "lz4", "lz4", "lz4", "lz4"],
    tableBytes: 16 << 20,
    levelZeroTables: 8,
    levelBytes: 1 << 30,
    debtBytes: 1 << 30,
    levelGrowth: 5,
  });
});

test("regions are split at TiKV's sizes, which follow from the size of a part", () => {
  const splitOf = (text: string): object | string => {
    const made = settingsOf(text);
    const address = { host: "127.0.0.1", port: 1 };
    return made.ok ? made.settings.store(address, address).split : made.detail;
  };
  assert.equal(splitOf(""), {
    checkMs: 10_000,
    bytes: { target: 256 << 20, max: 384 << 20 },
    keys: { target: 2_560_000, max: 3_840_000 },
    atOnce: 10,
  });
  assert.equal(splitOf('[coprocessor]\nregion-split-size = "20MiB"\nregion-max-keys = 700000'), {
    checkMs: 10_000,
    bytes: { target: 20 << 20, max: 30 << 20 },
    keys: { target: 200_000, max: 700_000 },
    atOnce: 10,
  });
  const refused = [
    'region-max-size = "100MiB"',
    "region-max-keys = 1000",
    "region-split-size = 0",
    "region-split-keys = 0",
    "batch-split-limit = 0",
  ];
  for (const line of refused) {
    const said = splitOf(`[coprocessor]\n${line}`);
    const [key] = line.split(" ");
    assert.ok(typeof said === "string" && said.startsWith(`coprocessor.${key} must`), line);
  }
});

test("a memory limit is divided between cache and memtables, unless those are set too", () => {
  const partsOf = (text: string): readonly number[] => {
    const made = settingsOf(text);
    if (!made.ok) throw new Error(made.detail);
    const address = { host: "127.0.0.1", port: 1 };
    const { cacheBytes, memtableBytes, throttle } = made.settings.store(address, address);
    return [throttle.memoryBytes, cacheBytes, memtableBytes].map((bytes) => bytes / (1 << 20));
  };
  assert.equal(partsOf('memory-usage-limit = "256MiB"'), [256, 48, 8]);
  assert.equal(partsOf('memory-usage-limit = "64GiB"'), [65536, 24576, 128]);
  const text = `memory-usage-limit = "256MiB"
[storage.block-cache]
capacity = "8MiB"
[rocksdb.defaultcf]
write-buffer-size = "4MiB"
`;
  assert.equal(partsOf(text), [256, 8, 4]);
  const [limit, cache, memtable] = partsOf("");
  assert.ok(limit! > cache! + 5 * memtable!);
  const crowded = settingsOf(text.replace('"4MiB"', '"60MiB"'));
  assert.match(crowded.ok ? "accepted" : crowded.detail, /memory-usage-limit must hold/);
});

test("a setting that would make a tree that cannot work is refused by its name", () => {
  const said = (text: string): string => {
    const made = settingsOf(`[rocksdb.defaultcf]\n${text}`);
    return made.ok ? "accepted" : made.detail;
  };
  const prefix = "rocksdb.defaultcf.";
  assert.is(said('block-size = "2MiB"'), `${prefix}block-size must be from 1KiB to 1MiB`);
  assert.match(said("max-bytes-for-level-multiplier = 1"), `${prefix}max-bytes-for-level-mult`);
  for (const codecs of ['["no"]', '["lz5","no","no","no","no","no","no"]', '["zstd"]']) {
    assert.match(said(`compression-per-level = ${codecs}`), `${prefix}compression-per-level must`);
  }
});

test("each codec means what it says, and RocksDB's others select the nearest", () => {
  const tikv = 'compression-per-level = ["no","no","lz4","lz4","lz4","zstd","zstd"]';
  const last = (name: string): string => `bottommost-level-compression = "${name}"`;
  for (const [text, codecs] of [
    ["", "none none none zstd zstd zstd zstd"],
    [last("lz4"), "none none none lz4 lz4 lz4 lz4"],
    [last("disable"), "none none none none none none none"],
    [last("no"), "none none none none none none none"],
    [tikv, "none none lz4 lz4 lz4 zstd zstd"],
    [`${tikv}\n${last("disable")}`, "none none lz4 lz4 lz4 zstd zstd"],
    [`${tikv}\n${last("no")}`, "none none lz4 lz4 lz4 zstd none"],
    [
      'compression-per-level = ["lz4hc","no","snappy","zlib","bz2","no","no"]',
      "lz4 none lz4 zstd zstd none none",
    ],
  ])
    assert.is(lsmOf(`[rocksdb.defaultcf]\n${text}`)?.codecs.join(" "), codecs, text);
});

test("an unknown key is refused by its name and line", () => {
  assert.is(
    refusal(`[server]\naddr = "127.0.0.1:1"\nadr = "x"\n`),
    "tikv.toml:3: unknown configuration key server.adr (did you mean server.addr?)",
  );
  assert.is(
    refusal(`[server]\nmemory-usage-limit = "1GiB"\n`),
    "tikv.toml:2: unknown configuration key server.memory-usage-limit (move memory-usage-limit above the first [table])",
  );
  assert.is(
    refusal(`[nothing]\nx = 1\n`),
    "tikv.toml:1: unknown configuration key nothing (correct or remove it)",
  );
  assert.is(refusal(`a = 1\n`), "tikv.toml:1: unknown configuration key a (correct or remove it)");
});

test("a value of another kind is refused by its key and line", () => {
  assert.is(
    refusal(`\n[raftstore]\ncapacity = "much"\n`),
    'tikv.toml:3: raftstore.capacity must be a size such as "8MiB"',
  );
  assert.is(
    refusal(`server.addr = 20160\n`),
    'tikv.toml:1: server.addr must be an address as "host:port"',
  );
  assert.is(refusal(`server = 1\n`), "tikv.toml:1: server must be a table");
});

test("text that is no TOML is refused by its line", () => {
  assert.match(refusal(`[server]\naddr = \n`), /^tikv\.toml:2: /);
});

test("flags win over the file", () => {
  const made = tikvSettings(
    { addr: { host: "127.0.0.1", port: 1 } },
    { "server.addr": { host: "127.0.0.1", port: 2 }, "storage.data-dir": "d" },
    7,
  );
  assert.ok(made.ok);
  if (!made.ok) return;
  assert.is(made.settings.addr.port, 1);
  assert.is(made.settings.dataDir, "d");
  const config = made.settings.store({ host: "h", port: 1 }, { host: "h", port: 2 });
  assert.is(config.address, "h:1");
  assert.is(config.seed, 7);
});

test("a store's lease is shorter than its election timeout", () => {
  const { leaseMs, electionMs } = (() => {
    const made = tikvSettings({}, {}, 1);
    if (!made.ok) throw new Error(made.detail);
    return made.settings.store({ host: "h", port: 1 }, { host: "h", port: 2 }).region.raft;
  })();
  assert.ok(leaseMs <= electionMs * 0.8);
  const made = tikvSettings({}, { "raftstore.raft-store-max-leader-lease": 850 }, 1);
  assert.match(made.ok ? "" : made.detail, /^raftstore\.raft-store-max-leader-lease must be/);
});

test("an entry must fit into a message between stores", () => {
  const made = tikvSettings({}, { "raftstore.raft-entry-max-size": 64 << 20 }, 1);
  assert.match(
    made.ok ? "" : made.detail,
    /^raftstore\.raft-entry-max-size must be from 1MiB to 32MiB/,
  );
});

test("a log segment can be read in one piece", () => {
  const refused = tikvSettings({}, { "raft-engine.target-file-size": 2 ** 31 }, 1);
  assert.is(
    refused.ok ? "" : refused.detail,
    "raft-engine.target-file-size must be from 64KiB to 1GiB",
  );
});

test("a timestamp's drift must be greater than what passes between two looks at the oracle", () => {
  const made = tikvSettings({}, { "storage.max-ts.max-drift": 15_000 }, 1);
  assert.is(
    made.ok ? "" : made.detail,
    "storage.max-ts.max-drift must be greater than storage.max-ts.cache-sync-interval",
  );
});

test("a limit that slows writes down must be below the one that refuses them", () => {
  const problemOf = (text: string): string => {
    const made = settingsOf(`[storage.flow-control]\n${text}`);
    return made.ok ? "accepted" : made.detail;
  };
  const [soft, hard] = ["soft", "hard"].map((kind) => `${kind}-pending-compaction-bytes-limit`);
  assert.match(problemOf(`${soft} = "192GB"`), /hard.* must be greater than .*soft/);
  assert.match(problemOf(`${hard} = "256MiB"`), /hard.* must be greater than .*soft/);
  assert.is(problemOf(`${soft} = "192GB"\n${hard} = "1TB"`), "accepted");
});

test("an address that nobody else can reach must be advertised as another", () => {
  const made = tikvSettings({ addr: { host: "0.0.0.0", port: 20160 } }, {}, 1);
  assert.match(made.ok ? "" : made.detail, /--advertise-addr is needed/);
  const pd = pdSettings({ clientUrls: ["http://0.0.0.0:2379"] }, {}, SEEDS);
  assert.match(pd.ok ? "" : pd.detail, /--advertise-client-urls is needed/);
});

test("the placement driver's endpoints are addresses, with a scheme or without", () => {
  const made = tikvSettings({ pdEndpoints: ["http://pd-1:2379", "pd-2:2379"] }, {}, 1);
  assert.ok(made.ok);
  assert.equal(made.settings.pdEndpoints, ["pd-1:2379", "pd-2:2379"]);
  const refused = tikvSettings({ pdEndpoints: ["pd-1"] }, {}, 1);
  assert.is(
    refused.ok ? "" : refused.detail,
    "--pd-endpoints must have the form host:port,..., not pd-1",
  );
});

test("the members of a placement driver are the same on each, in order of id", () => {
  const initialCluster =
    "a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3,a=http://[::1]:1";
  const of = (name: string): readonly unknown[] => {
    const made = pdSettings({ name, initialCluster }, {}, SEEDS);
    if (!made.ok) throw new Error(made.detail);
    return made.value.placement.members.map(({ id, peerUrls }) => [id, peerUrls]);
  };
  assert.equal(of("a"), of("b"));
  assert.is(of("a").length, 3);
  const ids = ["a", "b", "c"].map(memberId).sort((x, y) => x - y);
  assert.equal(
    of("a").map((member) => (member as readonly unknown[])[0]),
    ids,
  );
});

test("a window of timestamps that is shorter than a tick or two is refused", () => {
  const said = (windowMs: number): string => {
    const made = pdSettings({}, { "tso-save-interval": windowMs }, SEEDS);
    return made.ok ? `${made.value.placement.windowMs}` : made.detail;
  };
  assert.is(said(200), "200");
  assert.is(said(199), "tso-save-interval must be from 200ms to 1m");
});

test("a malformed member list is refused in words", () => {
  const detail = (flags: Parameters<typeof pdSettings>[0]): string => {
    const made = pdSettings(flags, {}, SEEDS);
    return made.ok ? "accepted" : made.detail;
  };
  assert.match(
    detail({ initialCluster: "pd" }),
    /must have the form name=http:\/\/host:port,..., not pd/,
  );
  assert.match(detail({ initialCluster: "x=http://127.0.0.1:1" }), /does not name this member, pd/);
  assert.match(detail({ clientUrls: ["127.0.0.1:1"] }), /^--client-urls must be a URL/);
  assert.ok(parseConfig(`name = "a"\n`, "pd.toml", PD_SCHEMA).ok);
  assert.match(detail({ name: "alpha one" }), /^--name must have no space/);
});

test("bytes that are not UTF-8 are refused in a value, and accepted in a comment", () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-config-"));
  const load = (text: string, encoding: BufferEncoding): string | undefined => {
    writeFileSync(join(directory, "pd.toml"), text, encoding);
    const loaded = loadFile(join(directory, "pd.toml"), PD_SCHEMA, NO_UPSTREAM);
    return loaded.ok ? loaded.values["data-dir"] : loaded.detail;
  };
  try {
    assert.match(load('# a\ndata-dir = "données"', "latin1")!, "pd.toml:2: data-dir is not UTF-8");
    assert.is(load('# données\ndata-dir = "a"', "latin1"), "a");
    assert.is(load('data-dir = "données"', "utf8"), "données");
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("addresses are read and written alike", () => {
  for (const text of ["127.0.0.1:1", "[::1]:65535", "host.name:0"]) {
    const address = parseAddress(text);
    assert.is(address === undefined ? "" : formatAddress(address), text);
  }
  for (const text of ["host", "host:", ":1", "host:65536", "host:1/x", "::1:2", "1.2.3.300:1"]) {
    assert.is(parseAddress(text), undefined, text);
  }
});

test("labels come as text and as a table", () => {
  const expected = { ok: true, value: [{ key: "zone", value: "a" }] };
  assert.equal(READERS.labels("zone=a"), expected);
  assert.equal(READERS.labels({ zone: "a" }), expected);
  assert.not.ok(READERS.labels("zone").ok);
});

test("a line of the log is one line in TiKV's format", () => {
  const line = formatLine(new Date(2026, 0, 31, 13, 5, 9, 7), "warn", "a peer\nis lost", {
    peer: 3,
    reason: "no route",
    left_out: undefined,
  });
  const [time = "", ...rest] = line.split("] ");
  assert.match(time, /^\[2026\/01\/31 13:05:09\.007 [+-]\d\d:\d\d$/);
  assert.is(rest.join("] "), '[WARN] ["a peer\\nis lost"] [peer=3] [reason="no route"]\n');
});

test("a syntax error names a character that only looks like a space or a quote", () => {
  const detailOf = (line: string): string => {
    const loaded = parseConfig(`[log]\n${line}\n`, "a.toml", TIKV_SCHEMA);
    return loaded.ok ? "" : loaded.detail;
  };
  assert.match(detailOf('level =\u00a0"info"'), /^a\.toml:2: .*no-break space \(U\+00A0\)/);
  assert.match(detailOf('\u200blevel = "info"'), "invisible character (U+200B)");
  assert.match(detailOf("level = \u201cinfo\u201d"), "typographic quote (U+201C)");
  assert.not.match(detailOf('level = "\u00a0" x # \u00a0'), "replace");
});

test.run();
