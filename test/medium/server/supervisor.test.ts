import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import {
  tikvSettings,
  type TikvFile,
  type TikvFlags,
  type TikvSettings,
} from "../../../server/config/tikv.ts";
import { autoCount, layoutOf, missingStoresProblem } from "../../../server/supervisor/layout.ts";
import { joinMetrics } from "../../../server/supervisor/pages.ts";
import { suite } from "../../harness.ts";
import { capacityOf } from "../../../engine/store/disk/usage.ts";
import { SimulatedDisk } from "../../../sim/disk/disk.ts";

const test = suite("server/supervisor");
const GIB = 2 ** 30;
const dataDir = mkdtempSync(join(tmpdir(), "rutile-layout-"));
process.on("exit", () => rmSync(dataDir, { recursive: true }));

function settingsOf(flags: TikvFlags, file: TikvFile): TikvSettings {
  const made = tikvSettings({ dataDir, ...flags }, file, 1);
  if (!made.ok) throw new Error(made.detail);
  return made.settings;
}

function storesOf(count: number, flags: TikvFlags, file: TikvFile = {}): TikvSettings[] {
  const layout = layoutOf(count, flags, settingsOf(flags, file));
  if (!layout.ok) throw new Error(layout.detail);
  return layout.stores.map((store) => settingsOf(store.flags, store.file));
}

test("stores get consecutive ports, their own files, and a share of memory and capacity", () => {
  const [first, , , last] = storesOf(
    4,
    { addr: { host: "0.0.0.0", port: 20160 }, logFile: join(dataDir, "tikv.log") },
    {
      "server.advertise-addr": { host: "node1", port: 30160 },
      "server.advertise-status-addr": { host: "node1", port: 30180 },
      "server.labels": [{ key: "zone", value: "a" }],
      "memory-usage-limit": 16 * GIB,
      "storage.block-cache.capacity": 8 * GIB,
      "raftstore.capacity": 400 * GIB,
    },
  );
  assert.equal([first!.dataDir, first!.addr.port, first!.statusAddr.port], [dataDir, 20160, 20181]);
  assert.equal(
    [last!.dataDir, last!.logFile],
    [join(dataDir, "store-index-3"), join(dataDir, "tikv.store3.log")],
  );
  const config = last!.store(last!.addr, last!.statusAddr);
  assert.equal([config.address, config.statusAddress], ["node1:30163", "node1:30184"]);
  assert.equal(
    [config.throttle.memoryBytes, config.cacheBytes, config.capacityBytes],
    [4 * GIB, 2 * GIB, 100 * GIB],
  );
  assert.equal(
    config.labels.map(({ key, value }) => `${key}=${value}`),
    ["zone=a", "rutile-node=node1:30160", "rutile-index=3"],
  );
});

test("without settings, stores divide the machine's memory and their file system", () => {
  const configOf = (one: TikvSettings): ReturnType<TikvSettings["store"]> =>
    one.store(one.addr, one.statusAddr);
  const whole = configOf(settingsOf({}, {}));
  const half = configOf(storesOf(2, {})[1]!);
  const disk = Object.assign(new SimulatedDisk(), { capacity: () => 8 * GIB });
  assert.equal([capacityOf(whole, disk), capacityOf(half, disk)], [8 * GIB, 4 * GIB]);
  assert.is(half.throttle.memoryBytes, Math.ceil(whole.throttle.memoryBytes / 2));
  assert.is(half.storesOnDisk, 2);
});

test("a layout that cannot work is refused", () => {
  const at = (port: number): TikvFlags => ({ addr: { host: "127.0.0.1", port } });
  assert.throws(() => storesOf(21, {}), /20160 to 20180 and the status ports 20180 to 20201/);
  assert.throws(() => storesOf(2, at(20182)), /overlap/);
  assert.throws(() => storesOf(2, at(0)), /fixed port/);
  assert.throws(() => storesOf(2, at(65_535)), /above 65535/);
  assert.throws(
    () => storesOf(8, {}, { "memory-usage-limit": 64 << 20 }),
    /among 8 stores.*at least 16MiB/,
  );
  assert.throws(
    () => storesOf(2, { labels: [{ key: "rutile-node", value: "x" }] }),
    /sets the label/,
  );
});

test("a store that has data cannot be left out", () => {
  const last = join(dataDir, "store-index-2");
  mkdirSync(join(last, "lost+found"), { recursive: true });
  assert.is(missingStoresProblem(dataDir, 1), undefined);
  writeFileSync(join(last, "data"), "");
  assert.throws(() => storesOf(2, {}), /has the data of 3 stores: pass --stores 3/);
  assert.is(storesOf(4, {}).length, 4);
});

test("auto follows cores and memory, and keeps the stores that exist", () => {
  assert.equal(
    [
      autoCount(8, 48 * GIB, 1),
      autoCount(8, 3 * GIB, 1),
      autoCount(0, GIB / 2, 1),
      autoCount(96, 512 * GIB, 1),
      autoCount(2, 48 * GIB, 4),
    ],
    [8, 3, 1, 16, 4],
  );
});

test("joined metrics have each family once, with the index of each sample's store", () => {
  const head = (name: string): string => `# HELP ${name} Text\n# TYPE ${name} gauge\n`;
  const page = `${head("a")}a 1\n\n${head("b")}b{type="x y"} 2\n`;
  assert.is(
    joinMetrics([page, "", page]),
    `${head("a")}a{store_index="0"} 1\na{store_index="2"} 1\n\n` +
      `${head("b")}b{store_index="0",type="x y"} 2\nb{store_index="2",type="x y"} 2\n`,
  );
});

test.run();
