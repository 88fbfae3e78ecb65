/** Checkpoints and snapshots of a catalog of many chunks. */
import * as assert from "uvu/assert";
import { all } from "../../../engine/placement/catalog/registry.ts";
import { open } from "../../../engine/placement/index.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { verify } from "../../../cli/ctl/verify.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster, heartbeat } from "../../rig/placement/cluster.ts";
import { regionOf } from "../../rig/placement/region-kit.ts";

const test = suite("placement/catalog snapshots");

const REGIONS = Array.from({ length: 40 }, (_, i) =>
  regionOf({ id: 100 + i, start: `k${100 + i}`, end: `k${101 + i}`, version: 2 }),
);

const regionsAt = (cluster: Cluster, id: number): unknown[] =>
  Array.from(all(cluster.stateOf(id).catalog.regions), ({ region }) => region);

const filesAt = (cluster: Cluster, id: number): string[] =>
  cluster
    .node(id)
    .disk.list()
    .filter((file) => file.startsWith("catalog-"));

function writeEntries(cluster: Cluster): void {
  for (let i = 0; i < 30; i++)
    cluster.call("PutStore", { store: cluster.stateOf(cluster.leader()).catalog.stores[0] });
  cluster.run(500);
}

/** A follower has received the first chunks of a snapshot. */
function midTransfer(): { cluster: Cluster; leader: number; follower: number } {
  const cluster = bootstrapped(3, 1, { checkpointEntries: 10, chunkBytes: 100 });
  const leader = cluster.leader();
  const follower = (leader % 3) + 1;
  cluster.crash(follower);
  for (const region of REGIONS) heartbeat(cluster, { region });
  writeEntries(cluster);
  cluster.start(follower);
  cluster.until(() => cluster.stateOf(follower).snapshots.incoming?.file.chunks === 3);
  return { cluster, leader, follower };
}

for (const fault of ["a lost chunk", "a crash of the follower", "a crash of the leader"]) {
  test(`a snapshot completes after ${fault}, is durable, and leaves no file behind`, () => {
    const { cluster, leader, follower } = midTransfer();
    if (fault === "a lost chunk") {
      cluster.isolated.add(follower);
      cluster.run(100);
      cluster.isolated.clear();
    } else {
      const id = fault.endsWith("leader") ? leader : follower;
      cluster.crash(id);
      cluster.start(id);
    }
    cluster.until(() => regionsAt(cluster, follower).length > 1);
    for (const id of [1, 2, 3]) {
      cluster.crash(id);
      cluster.start(id);
      assert.equal(regionsAt(cluster, id), REGIONS);
    }
    writeEntries(cluster);
    cluster.until(() => [1, 2, 3].every((id) => filesAt(cluster, id).length === 1));
  });
}

for (const slow of ["link", "disk"]) {
  test(`a snapshot continues after its follower's ${slow} took ten election timeouts for a chunk`, () => {
    const { cluster, leader, follower } = midTransfer();
    const fileOf = () => cluster.stateOf(follower).snapshots.incoming?.file;
    const { number } = fileOf()!;
    cluster.holds = (_, { type }) => slow === "link" && type === "catalog_chunk";
    cluster.node(follower).isDiskStalled = slow === "disk";
    cluster.run(10 * cluster.config(leader).raft.electionMs);
    assert.ok(cluster.stateOf(leader).snapshots.outgoing[0]!.sequence >= 2);
    cluster.holds = () => false;
    cluster.node(follower).isDiskStalled = false;
    cluster.until(() => fileOf()?.chunks === 10);
    assert.is(fileOf()?.number, number);
    cluster.until(() => regionsAt(cluster, follower).length === REGIONS.length);
  });
}

test("both sides give a snapshot up when they do not hear from each other", () => {
  const { cluster, leader, follower } = midTransfer();
  cluster.isolated.add(follower);
  cluster.run(6 * cluster.config(leader).raft.electionMs);
  assert.equal(cluster.stateOf(leader).snapshots.outgoing, []);
  assert.is(cluster.stateOf(follower).snapshots.incoming, undefined);
});

test("a chunk is sent again half a second later for each MiB", () => {
  const { cluster, leader, follower } = midTransfer();
  cluster.isolated.add(follower);
  const resendMs = (bytes: number): number => {
    const state = cluster.stateOf(leader);
    const old = state.snapshots.outgoing[0]!;
    const lastSentMs = cluster.clock(cluster.node(leader)).monotonicMs;
    const chunk = { ...old.chunk, bytes: new Uint8Array(bytes) };
    const outgoing = [{ ...old, chunk, lastSentMs }];
    cluster.node(leader).state = { ...state, snapshots: { ...state.snapshots, outgoing } };
    const sentMs = (): number => cluster.stateOf(leader).snapshots.outgoing[0]!.lastSentMs;
    cluster.until(() => sentMs() > lastSentMs);
    return sentMs() - lastSentMs;
  };
  cluster.run(20);
  resendMs(100);
  assert.is(resendMs(2 << 20) - resendMs(100), 1000);
});

test("a damaged catalog file is refused by name", () => {
  const { cluster, leader } = midTransfer();
  const node = cluster.node(leader);
  const disk = node.disk.observer();
  const damaged: DiskReader = {
    ...disk,
    read(file, offset, length) {
      const read = disk.read(file, offset, length);
      if (!read.ok || !file.startsWith("catalog-")) return read;
      return { ok: true, bytes: read.bytes.map((byte, i) => (i === 700 ? byte ^ 1 : byte)) };
    },
  };
  const opened = open(damaged, cluster.config(leader), cluster.clock(node));
  assert.match(opened.ok ? "" : `${opened.reason} ${opened.file}`, "corrupt catalog-");
  assert.equal(findingsOf(damaged), [opened.ok ? "" : opened.file]);
});

function findingsOf(reader: DiskReader): string[] {
  const steps = verify(reader);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  assert.is(step.value.isMember, step.value.identity !== undefined);
  return step.value.findings.map(({ file }) => file);
}

test("ctl verify reports a truncated catalog file, but not one that is still being received", () => {
  const { cluster, leader, follower } = midTransfer();
  const check = (id: number): void => {
    const disk = cluster.node(id).disk.observer();
    assert.equal(findingsOf(disk), []);
    const truncated: DiskReader = {
      ...disk,
      read: (file, offset, length) =>
        disk.read(file, offset, file.startsWith("catalog-") ? length - 1 : length),
    };
    assert.match(findingsOf(truncated).join(), /^catalog-\d+$/);
  };
  check(leader);
  assert.equal(findingsOf(cluster.node(follower).disk.observer()), []);
  cluster.until(() => regionsAt(cluster, follower).length === REGIONS.length);
  check(follower);
});

test.run();
