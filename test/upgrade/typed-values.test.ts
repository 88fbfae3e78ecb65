/** This build and release 0.7.0 read and update each other's values of generated schemas. */
import { deepStrictEqual } from "node:assert/strict";
import { mock } from "node:test";
import { pathToFileURL } from "node:url";
import fc from "fast-check";
import { z } from "zod";
import { releasedCli } from "../../bench/released.ts";
import * as current from "../../runtime/client/index.ts";
import {
  anyCase,
  IN_PLACE,
  LIBRARIES,
  objectOf,
  observed,
  setCounter,
} from "../client/schema-shapes.ts";
import { clientOf, warningsOf } from "../client/schema-support.ts";
import { skip, suite } from "../harness.ts";

const test = suite("upgrade: typed values");

type Build = typeof current;

function loadRelease(): Promise<Build> {
  const cli = releasedCli("0.7.0") ?? skip("the git history lacks release 0.7.0");
  return import(new URL("client/index.js", pathToFileURL(cli)).href) as Promise<Build>;
}

const spaceOf = (
  build: Build,
  codec: "json" | "msgpack",
  schema: current.StandardSchema | undefined,
) =>
  build.subspace("any", {
    key: ["integer"],
    value: build.codecs[codec]<any>(schema),
    output: schema && z.unknown(),
  });

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: each build reads and puts back what the other has stored`, async () => {
    const released = await loadRelease();
    const anyCodec = fc.constantFrom("json", "msgpack");
    const property = fc.asyncProperty(anyCase, anyCodec, async ({ fields, input }, codec) => {
      const schema = objectOf(fields).build(library);
      const cell = { bytes: new Uint8Array(0) };
      const client = clientOf(cell);
      async function checkReads(expected: unknown): Promise<void> {
        mock.timers.tick(5000);
        const updates: unknown[] = [];
        for (const reader of [released, current]) {
          const [space, own] = [spaceOf(reader, codec, schema), clientOf({ ...cell })];
          const read = (await space.get(own, [1])) as object;
          deepStrictEqual(read, expected);
          setCounter(Date.now());
          const put = space.put(own, [1], { ...read });
          updates.push(
            await put.then(
              () => space.get(own, [1]),
              () => undefined,
            ),
          );
        }
        if (updates[0] !== undefined) deepStrictEqual(updates[1], updates[0]);
      }
      const outputs: unknown[] = [];
      for (const writer of [released, current]) {
        outputs.length = 0;
        await spaceOf(writer, codec, observed(schema, outputs)).putInput(client, [1], input);
        await checkReads(outputs[0]);
      }
      const withoutSchema: unknown[] = [];
      for (const writer of [released, current]) {
        await spaceOf(writer, codec, schema).putOutput(client, [1], outputs[0]);
        await checkReads(outputs[0]);
        withoutSchema.push(await spaceOf(released, codec, undefined).get(client, [1]));
      }
      deepStrictEqual(withoutSchema[1], withoutSchema[0]);
    });
    mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
    try {
      await warningsOf(() => fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 20) }));
    } finally {
      mock.timers.reset();
    }
  });

  test(`${name}: 0.7.0 reads the output of a transform that changes its argument`, async () => {
    const released = await loadRelease();
    const client = clientOf({});
    for (const codec of ["json", "msgpack"] as const) {
      for (const { input, convert } of IN_PLACE) {
        const schema = library.object({ field: library.transform(library.unknown(), convert) });
        const expected = { field: convert(input(3)) };
        await spaceOf(current, codec, schema).putInput(client, [1], { field: input(3) });
        deepStrictEqual(await spaceOf(released, codec, schema).get(client, [1]), expected);
        await spaceOf(current, codec, schema).putOutput(client, [1], expected);
        deepStrictEqual(await spaceOf(released, codec, schema).get(client, [1]), expected);
      }
    }
  });
}

test.run();
