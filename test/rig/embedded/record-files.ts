/** Imports files through collections into new embedded databases, and reads the values back. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as assert from "uvu/assert";
import type { Collection } from "../../../client/index.ts";
import { ctlWith } from "../cli/ctl-command.ts";
import { scratch, using } from "./databases.ts";

export interface Table {
  /** The file that declares it. */
  readonly module: string;
  /** Asserts that the import succeeds, and returns the values in the order of their keys. */
  readonly values: (file: string, flags?: string) => Promise<unknown[]>;
  /** Asserts that the import fails with such a message and writes nothing. */
  readonly refuses: (file: string, flags: string, message: RegExp) => Promise<string>;
}

const CLIENT = new URL("../../../bundle/client.js", import.meta.url).href;
const folder = scratch();
let files = 0;

export function saved(content: string | Buffer, extension: string = "txt"): string {
  const path = join(folder, `${files++}.${extension}`);
  writeFileSync(path, content);
  return path;
}

/** `options` is the source text of the declaration's fields. Each import gets `keyFlags`. */
export function table(options: string, keyFlags: string = " --key-fields id"): Table {
  const module = saved(
    `import { codecs, collection } from "${CLIENT}";
    import { z } from "${import.meta.resolve("zod")}";
    export const rows = collection("rows", { ${options} });`,
    "mjs",
  );
  const run = (path: string, file: string, flags: string): Promise<string> =>
    ctlWith(
      "--data-dir",
      path,
    )(`import ${file} --collection ${module}${keyFlags}${flags && ` ${flags}`}`);
  return {
    module,
    async values(file, flags = "") {
      const path = scratch();
      const said = await run(path, file, flags);
      assert.match(said, /^0 imported/, said);
      const { rows } = (await import(pathToFileURL(module).href)) as {
        rows: Collection<readonly unknown[], unknown, unknown>;
      };
      return using(path, async ({ client }) => {
        const values: unknown[] = [];
        for await (const { value } of rows.scan(client)) values.push(value);
        return values;
      });
    },
    async refuses(file, flags, message) {
      const said = await run(scratch(), file, flags);
      assert.match(said, message, said);
      assert.match(said, /^[24] .*nothing was imported\n$/s, said);
      return said;
    },
  };
}
