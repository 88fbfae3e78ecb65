/** Writes raw keys once, backs them up and restores them. Each call continues the last one. */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../engine/client/backup/backup.ts";
import type { Chain } from "../../../engine/client/backup/chain.ts";
import type { Directory, Run } from "../../../engine/client/backup/ports.ts";
import { restoreBackup } from "../../../engine/client/backup/restore.ts";
import { RawClient } from "../../../engine/client/raw-client.ts";
import { PATIENCE } from "../library.ts";
import { keysLeftOut } from "../../../engine/client/backup/left-out.ts";

const KEYS = 12;
const COPY = Key("raw-restored/");

/** The returned function gives the difference between the copy and the original, if any. */
export function rawRoundTrip(
  directory: Directory,
  checksLeftOut: boolean,
): (run: Run) => Promise<string | undefined> {
  const start = Key(`raw-backup/${directory.path}/`);
  const range = { start, end: prefixEnd(start) };
  const pairs = Array.from(
    { length: KEYS },
    (_, i) => [start + (10 + i), "v".repeat(20 * i)] as const,
  );
  let chain: Chain | undefined;
  return async (run) => {
    const client = new RawClient(run.connect("raw", undefined));
    const options = { timeoutMs: PATIENCE.timeoutMs };
    const flags = { resume: true, verify: false };
    if (chain === undefined) await client.batchPut(pairs, options);
    chain ??= await takeBackup(run, { directory, mode: "raw", range, bases: [], ...flags });
    if (checksLeftOut) {
      const leftOut = await keysLeftOut(run, { ...chain[0], mode: "transactional" });
      if (!leftOut.some((text) => text.startsWith("raw keys")))
        return `a transactional backup of ${start} would not mention its raw keys`;
    }
    await restoreBackup(run, { chain, addPrefix: COPY, ...flags });
    const found: string[] = [];
    for await (const { key, value } of client.scan({ prefix: COPY + start, ...options })) {
      found.push(keyFromBytes(key.subarray(COPY.length)), keyFromBytes(value));
    }
    const isEqual = found.join() === pairs.flat().join();
    return isEqual
      ? undefined
      : `the restore of raw backup ${directory.path} holds ${found.join()}`;
  };
}
