/** Deletes, range deletions and GC come between incremental backups. The restore must be exact. */
import { type Key, keyAfter, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import type { Directory } from "../../../backup/core/ports.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { Volume } from "../../workloads/backup/directory.ts";
import { markOf, simulatedRun } from "../../workloads/backup/host.ts";
import { commit, rawClusterOf, send, valuesOf } from "../../workloads/calls.ts";
import type { Story } from "../transactions/story.ts";
import { collectGarbage, prefixOf, textOf } from "./lost-answers.ts";
import { clientOf, keysOf } from "./transactions.ts";

export async function backupChain(story: Story): Promise<void> {
  const { world, connection, random } = story;
  const prefix = prefixOf(story);
  const mode = story.oneOf(["raw", "transactional", "transactional"]);
  const txn = clientOf(story);
  const raw = new RawClient(rawClusterOf(world, connection.ports));
  const [volume, keys] = [new Volume(), keysOf(story, 8)];
  const run = () => simulatedRun(world, connection.ports, volume, random, 60, "final");
  let count = 100;
  /** Values are long, and differ only at their end. */
  const put = async (some: readonly Key[]): Promise<void> => {
    const pairs = some.map((key) => [key, String(count++).padStart(300)] as const);
    await (mode === "raw" ? raw.batchPut(pairs) : commit(txn, pairs));
  };
  // The restore leaves out the keys from this one on.
  const end = story.oneOf([prefixEnd(prefix), keys.at(-2)!]);
  const contents = async (under: string, last: string): Promise<string> => {
    const values = await valuesOf(
      (mode === "raw" ? raw : txn).scan({ start: under, end: last }),
      under.length,
    );
    return [...values].map(([key, value]) => `${key}=${textOf(value).trim()}`).join();
  };
  const remove = async (key: Key): Promise<unknown> => {
    if (mode === "raw") return raw.delete(key);
    if (story.oneIn(3))
      return send(connection.cluster, key, "KvDeleteRange", {
        startKey: key,
        endKey: keyAfter(key),
      });
    await txn.delete(key);
    if (story.oneIn(2)) await collectGarbage(story);
    return story.oneIn(2) && story.split(key);
  };
  const range = { start: prefix, end: prefixEnd(prefix) };
  const bases: Directory[] = [];
  await put(keys);
  for (let left: number = story.oneOf([2, 3]); ; left--) {
    const expected = await contents(prefix, end);
    const timestamp = mode === "raw" ? undefined : Timestamp(await story.timestamp());
    if (timestamp !== undefined && story.oneIn(2)) await put(story.someOf(keys));
    const directory = volume.directory(`backup ${left}`);
    const request = { directory, mode, range, timestamp, bases: [...bases], mark: markOf(world) };
    const chain = await takeBackup(run(), { ...request, resume: false, verify: false });
    bases.unshift(directory);
    if (left === 1) {
      const addPrefix = `restored${story.id}/` as Key;
      await restoreBackup(run(), {
        chain,
        addPrefix,
        range: { ...range, end },
        resume: false,
        verify: false,
      });
      const restored = await contents(addPrefix + prefix, addPrefix + range.end);
      return story.expect(`a restored ${mode} chain`, restored, expected);
    }
    await put(story.someOf(keys, 2));
    await remove(story.oneOf(keys));
  }
}
