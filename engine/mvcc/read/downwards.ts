/**
 * Finds a key's visible version in a reverse scan. The cursor meets the oldest version first, and
 * changing its direction is expensive. So it steps towards newer versions, and seeks only if there
 * are many.
 */
import type { Key } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { timestampOfVersion } from "../keys.ts";
import { isBehindFence, isChange } from "../record/write.ts";
import { NEAR_STEPS, type NearCursor } from "./near-cursor.ts";
import type { MvccReader } from "./reader.ts";
import { type Version, Versions } from "./versions.ts";

export interface FoundDownwards {
  readonly version: Version | undefined;
  /** The commit ts of a version above the read ts, if one was met. */
  readonly newerTs: Timestamp | undefined;
}

export class OldestFirst {
  private readonly reader: MvccReader;
  private readonly key: Key;
  private readonly cursor: NearCursor;

  /** `cursor` is at the oldest version of the encoded key `key`. */
  constructor(reader: MvccReader, key: Key, cursor: NearCursor) {
    this.reader = reader;
    this.key = key;
    this.cursor = cursor;
  }

  visibleAt(readTs: Timestamp): FoundDownwards {
    const { reader, cursor } = this;
    let candidate: Version | undefined;
    for (let steps = 0; steps < NEAR_STEPS; steps++) {
      const commitTs = steps === 0 ? timestampOfVersion(cursor.key) : this.here();
      if (commitTs === undefined || commitTs > readTs) {
        return { version: asSeen(candidate), newerTs: commitTs };
      }
      const write = reader.writeOf(cursor.key, cursor.value);
      if (write === undefined) return { version: undefined, newerTs: undefined };
      if (isBehindFence(write, readTs)) candidate = undefined;
      else if (isChange(write)) candidate = { commitTs, write };
      cursor.previous();
    }
    return this.seekVisibleAt(readTs);
  }

  /**
   * As `visibleAt`, but the cursor seeks and takes no step below the key, where many tombstones may
   * lie.
   */
  seekVisibleAt(readTs: Timestamp): FoundDownwards {
    const versions = new Versions(this.reader, this.key, this.cursor);
    const newest = versions.newest()?.commitTs;
    const newerTs = newest !== undefined && newest > readTs ? newest : undefined;
    return { version: versions.visibleAt(readTs, readTs), newerTs };
  }

  /** The commit ts at the cursor; undefined if the cursor has stepped below the key. */
  private here(): Timestamp | undefined {
    const { cursor, key } = this;
    if (!cursor.valid || cursor.key < key) return undefined;
    return timestampOfVersion(cursor.key);
  }
}

const asSeen = (candidate: Version | undefined): Version | undefined =>
  candidate?.write.type === "put" ? candidate : undefined;
