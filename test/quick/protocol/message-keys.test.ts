import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { KEY_FIELDS } from "../../../engine/protocol/message-keys.ts";
import { suite } from "../../harness.ts";

const test = suite("protocol/message keys");

test("the keyspace codec knows every key field of the stores' messages", () => {
  for (const file of ["kvrpcpb", "coprocessor", "deadlock"]) {
    const source = readFileSync(
      new URL(`../../../../engine/protocol/gen/${file}.messages.ts`, import.meta.url),
      "utf8",
    );
    const names = Array.from(
      source.matchAll(/readonly (\w+): (?:readonly )?Key\b/g),
      ([, name]) => name!,
    );
    assert.ok(names.length > 0);
    assert.equal(
      names.filter((name) => !KEY_FIELDS.has(name.replace(/^end/, "start"))),
      [],
    );
  }
});

test.run();
