/** A backup beside an ingestion is complete or fails. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import type { Chain, Stored } from "../../../backup/core/chain.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { send } from "../../../sim/workloads/calls.ts";
import { suite } from "../../harness.ts";
import { entry, messageOf } from "../../rig/backup/fixtures.ts";
import { type Followed, withFollowed } from "../../rig/backup/followed.ts";

const test = suite("backup: late ingestions");

/** Runs `change` after the range was copied. Without it, the backup is resumed. */
async function backUp(
  site: Followed,
  change?: (data: ClusterData, plan: Stored) => Promise<unknown>,
  verify: boolean = false,
): Promise<Chain> {
  const [run, own] = [site.run(), site.volume.directory("b")];
  let plan: Stored | undefined;
  const write: typeof own.write = async (name, content) => {
    if (name.endsWith(".data")) await change?.(new ClusterData(run, plan!), plan!);
    await own.write(name, content);
  };
  const onPlanned = async (planned: Stored): Promise<void> => void (plan = planned);
  const fields = { bases: [], resume: true, verify, mark: change ? 1n : 2n, onPlanned };
  return takeBackup(run, { ...fields, directory: { ...own, write } });
}

const keysOf = ([{ files }]: Chain): number => files.reduce((sum, { puts }) => sum + puts, 0);

test("an ingestion into the copied snapshot fails the backup, and --resume completes it", () =>
  withFollowed(async (site) => {
    await site.write(2, "v");
    const failing = backUp(site, (data, plan) => data.ingest([entry("late", "1")], plan.timestamp));
    assert.match(await messageOf(failing), /key "late" was ingested .* --resume/);
    assert.is(keysOf(await backUp(site)), 3);
  }));

test("a verification that finds an ingestion names that cause and --resume", () =>
  withFollowed(async (site) => {
    await site.write(2, "v");
    const failing = backUp(
      site,
      (data, plan) => data.ingest([entry("late", "1")], plan.timestamp),
      true,
    );
    assert.match(await messageOf(failing), /"late" is missing .* index build .* --resume/);
    assert.is(keysOf(await backUp(site, undefined, true)), 3);
  }));

test("a later ingestion and a range deletion leave the copied snapshot valid", () =>
  withFollowed(async (site) => {
    await site.write(2, "v");
    await site.sleep(1000);
    const chain = await backUp(site, async (data) => {
      await data.ingest([entry("late", "1")], await data.now());
      const range = { startKey: Key("k0"), endKey: Key("k1") };
      await send(site.cluster, range.startKey, "KvDeleteRange", range);
    });
    assert.is(keysOf(chain), 2);
  }));

test.run();
