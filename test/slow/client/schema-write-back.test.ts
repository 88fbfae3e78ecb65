/** A value that was read can be written back. */
import { deepStrictEqual } from "node:assert/strict";
import { type } from "arktype";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { codecs, subspace, type SubspaceOptions } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { clientOf, warningsOf } from "../../rig/client/schema-support.ts";

const test = suite("client: values that are written back");

const CODECS = [codecs.json, codecs.msgpack];
const spaceOf = (value: any, options: SubspaceOptions = {}) =>
  subspace<["integer"], any>("any", { key: ["integer"], value, ...options });
const modesOf = (output: any): SubspaceOptions[] => [{}, { output }, { output, version: 1 }];

const REQUIRED: any[] = [
  ...[z.unknown(), z.any(), z.undefined(), z.number().or(z.undefined())].map((payload) =>
    z.object({ tries: z.int(), payload }),
  ),
  ...[v.any(), v.undefinedable(v.number())].map((payload) =>
    v.object({ tries: v.number(), payload }),
  ),
  ...["number | undefined", "unknown"].map((payload) => type.raw({ tries: "number", payload })),
];
const job = { tries: 0, payload: undefined };

test("a required field that is undefined is read back, and can be written again", async () => {
  const [inner] = REQUIRED;
  const cases: [any, unknown][] = [
    ...REQUIRED.map((schema): [any, unknown] => [schema, job]),
    [z.object({ at: z.date(), jobs: z.array(inner) }), { at: new Date(5), jobs: [job, job] }],
    [z.object({ job: z.union([inner, z.object({ a: z.string() })]) }), { job }],
    [z.union([inner, z.object({})]), job],
    [z.map(z.string(), inner), new Map([["a", job]])],
    [
      z3.object({ payload: z3.unknown() }).refine((one) => "payload" in one),
      { payload: undefined },
    ],
  ];
  const warnings = await warningsOf(async () => {
    for (const [schema, value] of cases)
      for (const codec of CODECS)
        for (const options of modesOf(schema))
          for (const put of ["put", "putInput", "putOutput"] as const) {
            const client = clientOf({});
            const space = spaceOf(codec(schema), options);
            await space[put](client, [1], value);
            await space[put](client, [1], await space.get(client, [1]));
            deepStrictEqual(await space.get(client, [1]), value);
          }
  });
  assert.equal(warnings, []);
});

test("a read restores such a field in a value of release 0.11.0, but no removed one", async () => {
  const bytes = Buffer.from('[ "rutile/output",{"tries":0},{"derived":[["payload"]]}]');
  for (const schema of REQUIRED) {
    const client = clientOf({ bytes });
    await spaceOf(schema).put(client, [1], await spaceOf(schema).get(client, [1]));
    deepStrictEqual(await spaceOf(schema).get(client, [1]), job);
  }
  const removing = REQUIRED[0].transform(({ tries }: any) => ({ tries }));
  deepStrictEqual(await spaceOf(removing).get(clientOf({ bytes }), [1]), { tries: 0 });
});

test.run();
