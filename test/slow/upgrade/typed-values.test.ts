/** Each form of a typed value that a release has stored reads whole, never as another value. */
import { deepStrictEqual, match, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { codecs, subspace } from "../../../client/index.ts";
import { clientOf } from "../../rig/client/schema-support.ts";
import { suite } from "../../harness.ts";
import { FIXTURE, PROGRAMS, type StoredForm } from "../../rig/upgrade/typed-values.ts";

const test = suite("upgrade: typed values");

const FORMS = JSON.parse(readFileSync(FIXTURE, "utf8")) as StoredForm[];

for (const [name, program] of Object.entries(PROGRAMS)) {
  test(name, async () => {
    const { expected, upgraded } = program;
    const forms = FORMS.filter((form) => form.program === name);
    ok(forms.length >= 2, "run make-typed-values.ts");
    for (const { codec, releases, bytes } of forms) {
      const title = `${codec} of ${releases.join(", ")}`;
      const client = clientOf({ bytes: new Uint8Array(Buffer.from(bytes, "latin1")) });
      const value = codecs[codec](program.laterSchema ?? program.schema);
      const spaceOf = (fields: object | undefined) =>
        subspace("any", { key: [], value, ...fields });
      // Migrations say themselves what a value without a version is.
      if (upgraded !== undefined && !("migrations" in (program.fields ?? {}))) {
        const before = async (): Promise<unknown> => await spaceOf(program.fields).get(client, []);
        await before().then(
          (read) => deepStrictEqual(read, expected, title),
          (error: Error) => match(error.message, /version|migrations/, title),
        );
      }
      const space = spaceOf(upgraded ?? program.fields);
      const read = await space.get(client, []);
      deepStrictEqual(read, expected, title);
      if (program.isReadOnly === true) continue;
      await space.putOutput(client, [], read);
      deepStrictEqual(await space.get(client, []), expected, title);
    }
  });
}

test.run();
