import { createRequire } from "node:module";
import * as assert from "uvu/assert";
import { open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { RutileLevel } from "../../rig/embedded/level-adapter.ts";

const test = suite("abstract-level");
const require = createRequire(import.meta.url);

test("the published suite of abstract-level passes on an embedded database", async () => {
  const { client, close } = await open(":memory:");
  try {
    const tape = require("tape").createHarness();
    const failed: string[] = [];
    let [databases, passed, title] = [0, 0, ""];
    const onRow = (row: { type: string; name: string; ok: boolean }): void => {
      if (row.type === "test") title = row.name;
      if (row.type !== "assert") return;
      if (row.ok) passed += 1;
      else failed.push(`${title}: ${row.name}`);
    };
    tape.createStream({ objectMode: true }).on("data", onRow);
    const factory = (options?: object) => new RutileLevel(client, `${databases++}/`, options);
    require("abstract-level/test")({ test: tape, factory });
    await new Promise((resolve) => tape.onFinish(resolve));
    assert.equal(failed, []);
    assert.is(passed, 4664);
  } finally {
    await close();
  }
});

test.run();
