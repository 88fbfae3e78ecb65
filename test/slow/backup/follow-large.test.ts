/** Changes that exceed the memory and the files of a followed backup. */
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { BackupError } from "../../../backup/core/ports.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";
import { FILE_BYTES, withFollowed } from "../../rig/backup/followed.ts";

const test = suite("followed backup: large changes");

test("large commits are stored exactly and in small files, also as a backlog and after a failure", () =>
  withFollowed(async (followed) => {
    const { volume } = followed;
    const times: bigint[] = [];
    await followed.follow(async () => times.push(await followed.write(30, "live")));
    for (let i = 0; i < 20; i++) times.push(await followed.write(4 + (i % 2) * 20, `missed ${i}`));

    const files = volume.files("b/log").size;
    const { beforeChange } = volume;
    volume.beforeChange = () =>
      volume.files("b/log").size < files + 4
        ? followed.sleep(1)
        : Promise.reject(new BackupError("io", "full"));
    assert.match(await messageOf(followed.follow()), "full");
    assert.ok(volume.files("b/overflow").size > 0);
    volume.beforeChange = beforeChange;
    await followed.follow();

    assert.is(volume.files("b/overflow").size, 0);
    const { changes, inexact } = await followed.verify();
    assert.equal([changes, inexact], [30 + 10 * 4 + 10 * 24, []]);
    for (const time of [0, 1, 2, 11, 20]) assert.equal(...(await followed.compare(times[time]!)));
    for (const [name, bytes] of volume.files("b/log"))
      assert.ok(name.endsWith(".log") || bytes.length < 4 * FILE_BYTES, name);
  }));

test("the log passes a flashback, also one that closes a range which it has to read", () =>
  withFollowed(async (followed) => {
    const { cluster, backoff, txn } = followed;
    const version = await followed.write(20, "old");
    const range = { startKey: Key("k"), endKey: Key("l"), version };
    const problems: string[] = [];
    let startTs = 0n;
    const work = async (): Promise<void> => {
      await followed.write(20, "new");
      const mutations = [kv.Mutation.make({ key: Key("k0"), value: keyToBytes(Key("imported")) })];
      const commitVersion = await txn.timestamp();
      startTs = await txn.timestamp();
      await cluster.send(backoff, Key("k"), REPEATABLE, (context) => ({
        method: "KvImport",
        request: kv.ImportRequest.make({ context, mutations, commitVersion }),
      }));
      while (problems.length === 0) await followed.sleep(10);
      const commitTs = await txn.timestamp();
      await cluster.send(backoff, Key("k"), REPEATABLE, (context) => ({
        method: "KvFlashbackToVersion",
        request: kv.FlashbackToVersionRequest.make({ context, ...range, startTs, commitTs }),
      }));
    };
    // The flashback begins just before the first scan, which is that of the gap.
    await followed.follow();
    followed.beforeScan = async () => {
      followed.beforeScan = undefined;
      await cluster.send(backoff, Key("k"), REPEATABLE, (context) => ({
        method: "KvPrepareFlashbackToVersion",
        request: kv.PrepareFlashbackToVersionRequest.make({ context, ...range, startTs }),
      }));
    };
    await followed.follow(work, { onRetry: (problem) => problems.push(problem) });
    assert.match(problems[0]!, "flashback");
    const [restored, held] = await followed.compare((await followed.verify()).to);
    assert.equal(restored, held);
    assert.is(restored.filter((pair) => pair.endsWith("=old")).length, 20);
  }));

// Its client commits at an old timestamp, which the checker of feeds forbids.
test("a commit below the end of the log becomes a gap", () =>
  withFollowed(
    async (followed) => {
      const { cluster, backoff, txn } = followed;
      await followed.follow(async () => {
        const [key, startVersion] = [Key("late"), await txn.timestamp()];
        const commitVersion = await txn.timestamp();
        while ((await followed.verify()).to <= commitVersion) await followed.sleep(100);
        const mutations = [kv.Mutation.make({ key, value: keyToBytes(key) })];
        await cluster.send(backoff, key, REPEATABLE, (context) => ({
          method: "KvPrewrite",
          request: kv.PrewriteRequest.make({ context, mutations, primaryLock: key, startVersion }),
        }));
        await cluster.send(backoff, key, REPEATABLE, (context) => ({
          method: "KvCommit",
          request: kv.CommitRequest.make({ context, keys: [key], startVersion, commitVersion }),
        }));
      });
      const expected = ["late=late"];
      assert.equal(await followed.compare((await followed.verify()).to), [expected, expected]);
    },
    ["change feed"],
  ));

test.run();
