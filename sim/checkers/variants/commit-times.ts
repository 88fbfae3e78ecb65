/**
 * A starting store finds its newest commit, and takes no raw key for one
 * (docs/design/placement.md#disaster-recovery).
 */
import { concatBytes, Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import { encodeWrite, rollbackWrite } from "../../../engine/mvcc/record/write.ts";
import { isRawOnly } from "../../../engine/raw/keys.ts";
import { storeMemtable } from "../../../engine/store/disk/io.ts";
import { loggedOracleMs } from "../../../engine/store/pd/directory-marks.ts";
import { recoverCommitTimes } from "../../../engine/store/timestamps/stored-commits.ts";
import { openTurn } from "../../../engine/store/working-copy.ts";
import { below, pick, type Random } from "../../base/random.ts";
import type { Trial } from "./refusals.ts";

/** Adds locks, commits and raw keys around the limit of 5 s, up to which a commit is confirmed. */
export function tryStart({ copy, now, tables, judge }: Trial, random: Random): void {
  const turn = openTurn(copy, now, tables, false);
  recoverCommitTimes(turn);
  const ends = [turn.pd.times.commitsEndMs, turn.pd.times.unconfirmedEndMs];
  for (let i = 0; i < 12; i++) {
    const aheadMs = 4900 + below(random, 120);
    const ts = composeTimestamp(loggedOracleMs(turn) + aheadMs, 0);
    const [user, write] = [Key(`~start ${i}`), encodeWrite(rollbackWrite(ts, false))];
    // A pessimistic lock with an empty primary key, and the start timestamp of that record.
    const lock = concatBytes([Uint8Array.of(0x53, 0), write.subarray(1), Uint8Array.of(0)]);
    const keys = [encodeKey(user), versionKey(encodeKey(user), ts), versionKey(user, ts)];
    const kind = below(random, 2);
    const [k, v] = [0, 1].map(() => pick(random, [kind, kind, 0, 1, 2])) as [number, number];
    const value = [lock, write, Uint8Array.of(0)][v]!;
    turn.data.perform({ type: "put", cf: kind ? "write" : "lock", key: keys[k]!, value });
    const at = Number(aheadMs > 5000);
    if (k === kind && v === kind && !isRawOnly(turn.regionConfig.raw))
      ends[at] = Math.max(ends[at]!, physicalOf(ts) + 1);
  }
  storeMemtable(turn);
  recoverCommitTimes(turn);
  const found = [turn.pd.times.commitsEndMs, turn.pd.times.unconfirmedEndMs].join();
  judge("a start", () => (found === ends.join() ? undefined : `report commits up to ${found}`));
}
