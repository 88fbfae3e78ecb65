/** An error in a user's module names its line and a remedy. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { importUserModule } from "../../../cli/common/user-module.ts";
import { suite } from "../../harness.ts";

const test = suite("modules of users");

test("an error in TypeScript has its true line, also in an imported file", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rutile-module-"));
  try {
    writeFileSync(join(folder, "types.mts"), "export interface Order { total: number }");
    for (const [name, line, expected] of [
      ["type", 'import { Order } from "./types.mts";', /^line 3: .*'Order'.*"import type"/],
      ["outer", 'import "./type.mts";', /^line 3 of .*type\.mts: .*"import type"/],
      ["alias", 'import { a } from "@/lib/a";', /^line 3: .*path alias, install tsx/],
      ["short", 'import { a } from "./types";', /^line 3: .*whole name/],
      ["enum", "enum Colour { red }", /^line 3: .*install tsx/],
      ["decorator", "@sealed class Order {}", /^line 3: .*decorators, install tsx/],
      ["thrown", 'JSON.parse("{");', /^line 3: [^;]*$/],
    ] as const) {
      const path = join(folder, `${name}.mts`);
      writeFileSync(path, `export const first: string = "";\n\n${line}\n`);
      const message = await importUserModule(path).then(String, (error: Error) => error.message);
      assert.match(message, expected, message);
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test.run();
