import * as assert from "uvu/assert";
import { Key } from "../../../../engine/base/bytes.ts";
import { hidden } from "../../../../engine/storage/lsm/hidden.ts";
import { versionOf } from "../../../../engine/storage/lsm/version.ts";
import type { TableMeta } from "../../../../engine/storage/table/types.ts";
import { suite } from "../../../harness.ts";
import { meta } from "../../../rig/storage/records.ts";

const test = suite("tables under range tombstones");

test("in no column family is a table dropped for an older range tombstone", () => {
  const rangeTombstones = [{ start: Key("c"), end: Key("f") }];
  for (const cf of ["default", "lock", "write"] as const) {
    const clear = meta(5, "a", "z", { cf, rangeTombstones });
    const inside = meta(4, "d", "e", { cf });
    const dropped = (...newestFirst: TableMeta[]): number[] =>
      hidden(versionOf({ [cf]: [newestFirst] }), cf, new Set()).map(({ number }) => number);
    assert.equal([cf, dropped(clear, inside), dropped(inside, clear)], [cf, [4], []]);
  }
});

test.run();
