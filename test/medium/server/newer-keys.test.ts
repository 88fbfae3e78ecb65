/** Keys of TiKV and PD that this release does not know, or does not use. */
import * as assert from "uvu/assert";
import { parseConfig } from "../../../server/config/file.ts";
import { PD_SCHEMA } from "../../../server/config/pd.ts";
import { TIKV_SCHEMA } from "../../../server/config/tikv.ts";
import { PD_UPSTREAM, TIKV_UPSTREAM } from "../../../server/config/upstream.ts";
import { suite } from "../../harness.ts";

const test = suite("server/newer keys");

test("a newer key has no effect in a table of which nothing is used, and is refused in any other", () => {
  const read = (text: string) => parseConfig(text, "f", TIKV_SCHEMA, TIKV_UPSTREAM);
  const used = Object.keys(TIKV_SCHEMA);
  const tables = new Set(
    [...TIKV_UPSTREAM.keys, ...used].map((key) => key.replace(/\.?[^.]*$/, "")),
  );
  const accepting = [...tables].filter((table) => read(`[${table}]\nadded-later = 1`).ok);
  for (const table of ["resource-metering", "quota", "readpool.storage"]) {
    assert.ok(accepting.includes(table), table);
    const ignored = [`${table}.added-later`];
    assert.equal(read(`[${table}.added-later]\nx = 1`), { ok: true, values: {}, ignored });
  }
  assert.equal(
    accepting.filter(
      (table) => !table.endsWith("master-key") && used.some((key) => key.startsWith(`${table}.`)),
    ),
    [],
  );
  assert.match(
    JSON.stringify(read('[resource-metering]\nmemory-usage-limit = "1GiB"')),
    "move memory",
  );
  const old = '[[label-property.reject-leader]]\nkey = "zone"\nvalue = "c"';
  assert.match(JSON.stringify(parseConfig(old, "f", PD_SCHEMA, PD_UPSTREAM)), "the role follower");
});

test.run();
