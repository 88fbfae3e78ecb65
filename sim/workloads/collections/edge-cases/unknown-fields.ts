/** Edge cases of a program whose schema lacks the field `stamp`, which its writes must keep. */
import { type Key, keyFromBytes, keyToBytes } from "../../../../engine/base/bytes.ts";
import type { Layout } from "../../../../client/core/collections/layout.ts";
import type {
  Completion,
  EncodedRecord,
  ReplacedRecord,
} from "../../../../client/core/collections/schema.ts";
import { type Parcel, parseValue } from "../../../checkers/collections/model.ts";
import { encoded, layoutOf, type ReleaseName, RELEASES } from "../releases.ts";
import type { EdgeCase, Story } from "./edge-case.ts";

const parcelOf = (bytes: Uint8Array): Parcel => parseValue(keyFromBytes(bytes)).parcel;

function withoutStamps(e: EdgeCase, release: ReleaseName): Layout {
  const layout = layoutOf(e.name, RELEASES[release]);
  Object.assign(layout.codec, {
    encodeForPut(key: Key, value: unknown): EncodedRecord {
      const bytes = layout.codec.encode(key, value);
      const complete: Completion = (old, _, isOldWhole) =>
        old && isOldWhole !== true
          ? encoded(1, { ...parcelOf(bytes), stamp: parcelOf(old).stamp })
          : bytes;
      return { bytes, complete };
    },
    decodeReplaced: (key: Key, bytes: Uint8Array): ReplacedRecord => ({
      value: layout.codec.decode(key, bytes),
      isWhole: parcelOf(bytes).stamp === "",
    }),
  });
  return layout;
}

async function expectStored(e: EdgeCase, id: string, wanted: readonly string[]): Promise<void> {
  const bytes = await e.rival.get(keyToBytes(e.key(id)));
  const found = bytes === undefined ? [] : [parcelOf(bytes).stamp, parcelOf(bytes).depot];
  e.expectEqual(`the stamp and the depot of record ${id}`, found, wanted);
}

const keepsStamps =
  (release: ReleaseName, pessimistic: boolean): Story =>
  async (e) => {
    const [older, newer] = [withoutStamps(e, release), e.release(release)];
    for (const id of "ab") await e.write(e.rival, id, { stamp: id }, newer);
    // The rival changes the unknown field after the first attempt has read the record.
    let isDue = !pessimistic;
    e.intercept(
      ({ method }) => isDue && method === "KvPrewrite",
      () => {
        isDue = false;
        return e.write(e.rival, "a", { stamp: "changed" }, newer);
      },
    );
    await e.txn.transaction(
      (t) => Promise.all(["a", "c"].map((id) => e.write(t, id, { depot: "west" }, older))),
      { pessimistic },
    );
    await e.delete(older, "b");
    await expectStored(e, "a", [pessimistic ? "a" : "changed", "west"]);
    await expectStored(e, "b", []);
    await expectStored(e, "c", ["", "west"]);
  };

export const UNKNOWN_FIELDS: readonly Story[] = [
  keepsStamps("no indexes", false),
  keepsStamps("two indexes", false),
  keepsStamps("two indexes", true),
];
