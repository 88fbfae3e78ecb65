/** A followed backup notices that the cluster does not continue its log. */
import * as assert from "uvu/assert";
import { isBackupMark } from "../../../engine/protocol/request-source.ts";
import type { DataFileRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { sha256 } from "../../../backup/node/directory.ts";
import { addUndoneCommit } from "../../../sim/workloads/backup/other-history.ts";
import { suite } from "../../harness.ts";
import { withFollowed } from "../../rig/backup/followed.ts";

const test = suite("followed backup: history");

const withMarkFields = (call: TikvCall, fields: Partial<DataFileRequest>): TikvCall =>
  call.method === "KvScan" && isBackupMark(call)
    ? { ...call, request: { ...call.request, file: { ...call.request.file!, ...fields } } }
    : call;

for (const hasMarks of [true, false]) {
  test(`a start ${hasMarks ? "with" : "without"} marks has a gap only after an undone commit`, () =>
    withFollowed(async (followed) => {
      // As for a user who is no administrator.
      if (!hasMarks) followed.edit = (call) => withMarkFields(call, { mark: 0n });
      let [scans, warnings] = [0, 0];
      await followed.follow(() => followed.write(20, "kept"));
      followed.beforeScan = () => Promise.resolve(void (scans += 1));
      await followed.write(3, "missed");
      await followed.follow(undefined, { onUnmarked: () => void (warnings += 1) });
      assert.equal([scans > 0, warnings > 0], [!hasMarks, !hasMarks]);
      assert.equal((await followed.verify()).inexact, []);

      const undoneAt = await addUndoneCommit(followed.volume, "b", sha256);
      const inGap = await followed.write(2, "later");
      await followed.follow();
      const { to, inexact } = await followed.verify();
      assert.equal(...(await followed.compare(to)));
      assert.equal(
        inexact.map(({ cause, after, start }) => [cause, after, start]),
        [["history", undoneAt, "\xff undone"]],
      );
      assert.is((await followed.compare(inGap))[0][0], "history");
      assert.is(followed.volume.files("b/overflow").size, 0);
    }));
}

test("a running log whose mark is gone has a gap from its last segment on", () =>
  withFollowed(async (followed) => {
    let storedTs: bigint | undefined;
    await followed.follow(async () => {
      await followed.write(3, "before");
      followed.edit = (call) => {
        if (call.method !== "KvScan" || !isBackupMark(call) || storedTs !== undefined) return call;
        storedTs = call.request.file!.baseVersion;
        // The region's mark is now older than the one that is asked for, as in an older copy.
        return withMarkFields(call, { baseVersion: storedTs + 1n });
      };
    });
    const { to, inexact } = await followed.verify();
    assert.equal(
      inexact.map(({ cause, after, start, end }) => [cause, after, start, end]),
      [["history", storedTs, "", ""]],
    );
    assert.equal(...(await followed.compare(to)));
  }));

test.run();
