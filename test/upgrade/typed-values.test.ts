/**
 * This build and earlier releases read and update each other's values, unless those have a version.
 */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { mock } from "node:test";
import { pathToFileURL } from "node:url";
import fc from "fast-check";
import { z } from "zod";
import { type Release, releasedCli } from "../../bench/released.ts";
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

function loadRelease(release: Release = "0.7.0"): Promise<Build> {
  const cli = releasedCli(release) ?? skip(`the git history lacks release ${release}`);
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

for (const release of ["0.7.0", "0.9.0"] as const) {
  test(`a migration converts a value of ${release}, which refuses the result`, async () => {
    const released = await loadRelease(release);
    const form = z.object({ price: z.number().transform((euros) => euros * 100), at: z.date() });
    const client = clientOf({});
    for (const codec of ["json", "msgpack"] as const) {
      await spaceOf(released, codec, form).putInput(client, [1], { price: 3, at: new Date(5) });
      const space = current.subspace("any", {
        key: ["integer"],
        value: current.codecs[codec](),
        version: 1,
        migrations: { 1: (old) => ({ ...old, ms: old.at.getTime() }) },
      });
      const read = await space.get(client, [1]);
      deepStrictEqual(read, { price: 300, at: new Date(5), ms: 5 });
      await space.put(client, [1], read);
      for (const schema of [undefined, z.unknown()])
        await rejects(spaceOf(released, codec, schema).get(client, [1]), { reason: "misuse" });
    }
  });
}

test.run();
