/** A followed backup notices missing files, and gives up GC when it keeps failing. */
import * as assert from "uvu/assert";
import { takeBackup } from "../../../backup/core/backup.ts";
import { BackupError } from "../../../backup/core/ports.ts";
import { suite } from "../../harness.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";
import { withFollowed } from "../../rig/backup/followed.ts";

const test = suite("followed backup: health");

test("a file that a restore needs is missed before the first report, and while the log runs", () =>
  withFollowed(async (followed) => {
    const { volume } = followed;
    const base = volume.directory("base");
    await takeBackup(followed.run(), { directory: base, bases: [], resume: false, verify: false });
    await followed.follow(() => followed.write(30, "large"), { bases: [base] });
    await followed.follow(() => followed.write(1, "small"));
    const part = [...volume.files("b/log").keys()].find((name) => name.endsWith(".data"))!;
    const onStatus = (): void => assert.unreachable("it reports health");
    for (const [path, name] of [
      ["base", "000001.data"],
      ["b", "000001.data"],
      ["b/log", "0000000001.log"],
      ["b/log", part],
    ] as const) {
      const [files, expected] = [volume.files(path), `${path}/${name} is missing`];
      const bytes = files.get(name)!;
      const remove = (): Promise<void> => (files.delete(name), followed.sleep(5000));
      assert.match(await messageOf(followed.follow(remove)), expected);
      assert.match(await messageOf(followed.follow(undefined, { onStatus })), expected);
      files.set(name, bytes);
    }
    const removeAll = (): Promise<void> => {
      for (const path of ["b", "b/log"]) volume.files(path).clear();
      return followed.sleep(5000);
    };
    assert.match(await messageOf(followed.follow(removeAll)), "manifest.json is missing");
  }));

test("a directory that is removed during a write is reported as missing, not as a failed write", () =>
  withFollowed(async (followed) => {
    const { volume } = followed;
    const removeAtNextWrite = (): Promise<void> => {
      volume.beforeChange = () => {
        for (const path of ["b", "b/log"]) volume.files(path).clear();
        return Promise.reject(new BackupError("io", "no such file or directory"));
      };
      return followed.sleep(5000);
    };
    assert.match(await messageOf(followed.follow(removeAtNextWrite)), "manifest.json is missing");
  }));

test("a later run moves the barrier that the first run has set", () =>
  withFollowed(async (followed) => {
    const { cluster, backoff } = followed;
    let written = 0n;
    await followed.follow(async () => (written = await followed.write(1, "first")));
    await followed.follow();
    const now = await cluster.placement.timestamp(backoff);
    const reached = await cluster.placement.advanceTransactions(backoff, now);
    assert.ok(written < reached && reached < now, `GC reaches ${reached}`);
  }));

test("a command that fails at every start gives up its barrier, and later goes on with a gap", () =>
  withFollowed(async (followed) => {
    const { volume } = followed;
    followed.gcTtlSeconds = 2;
    await followed.follow();
    await followed.write(30, "missed");
    const { beforeChange } = volume;
    volume.beforeChange = () => Promise.reject(new BackupError("io", "full"));
    let starts = 0;
    do {
      assert.ok((starts += 1) < 20, "the barrier is still renewed");
      assert.match(await messageOf(followed.follow()), "full");
      await followed.sleep(300);
    } while (!(await followed.collect()));
    assert.ok(starts > 1, "the barrier outlives the first failure");

    volume.beforeChange = beforeChange;
    // The store learns of the safe point.
    await followed.sleep(3000);
    await followed.follow(() => followed.write(20, "later"));
    const { to, inexact } = await followed.verify();
    assert.equal(
      inexact.map(({ cause }) => cause),
      ["expired"],
    );
    assert.equal(...(await followed.compare(to)));
  }));

test.run();
