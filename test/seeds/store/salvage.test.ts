/** What is saved of transactions that were in progress, if a part of their records is lost. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { salvage } from "../../../engine/store/recovery/salvage.ts";
import { suite } from "../../harness.ts";
import { commitCall, contextOf, prewriteCall } from "../../rig/store/calls.ts";
import { Cluster } from "../../rig/store/harness.ts";

const test = suite("store/salvage");

/** "a" is the primary of "z", which has an older value. Each stage is flushed. */
function saved(ending: "committed" | "open" | "async", lostFamily?: string): readonly string[] {
  const cluster = new Cluster(1);
  cluster.run(8000);
  const { node, replica } = cluster.leaderAt("");
  const context = contextOf(replica);
  const flush = (): void => {
    node.state = { ...node.state!, disk: { ...node.state!.disk, loggedBytes: 1 << 20 } };
    cluster.run(50);
  };
  cluster.call(node, prewriteCall(context, "z", "old", 1n));
  cluster.call(node, commitCall(context, "z", 1n, 2n));
  flush();
  for (const key of ["a", "z"]) {
    const request = PrewriteRequest.make({
      ...(prewriteCall(context, key, "new", 3n).request as PrewriteRequest),
      primaryLock: Key("a"),
      useAsyncCommit: ending === "async",
      secondaries: ending === "async" && key === "a" ? [Key("z")] : [],
    });
    cluster.call(node, { method: "KvPrewrite", request });
  }
  if (ending === "committed") cluster.call(node, commitCall(context, "a", 3n, 4n));
  flush();
  const stack = stackOf(node.state!.storage);
  const lost = [...allTables(stack.version)].find(({ table }) => table.cf === lostFamily);
  if (lost !== undefined) node.disk.flip(tableFile(lost.table.number), 5, 1);
  const found: string[] = [];
  for (const pairs = salvage({ stack, disk: node.disk, incomplete: [] }, EVERYWHERE, 0); ;) {
    const { done, value } = pairs.next();
    if (done === true) return [...found, ...value.map(({ start, end }) => `lost ${start}-${end}`)];
    found.push(`${value.key}=${String.fromCharCode(...value.value)}`);
  }
}

test("a locked key has the value that its transaction's outcome gives it", () => {
  assert.equal(saved("committed"), ["a=new", "z=new"]);
  assert.equal(saved("async"), ["a=new", "z=new"]);
  assert.equal(saved("open"), ["z=old"]);
});

test("the older value is not saved if the lock, or the commit record of the primary, is lost", () => {
  assert.equal(saved("committed", "write"), ["lost a-a\0", "lost z-z\0"]);
  assert.equal(saved("committed", "lock"), ["a=new", "lost z-z\0"]);
});

test.run();
