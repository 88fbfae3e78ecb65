/**
 * Programs with schemas: generated ones, and fixed ones across restarts and changes of a schema.
 */
import { z } from "zod";
import type { StandardSchema, Subspace } from "../../runtime/client/index.ts";
import type { Program } from "./build.ts";
import { generatedSchemas, shown } from "./generated-schemas.ts";
import { anyMigration } from "./migrations.ts";
import { failureOf } from "./recording-client.ts";
import { REFUSED } from "./transcript.ts";

type Space = Subspace<readonly [number], any, any>;

/** Each case has one key. */
interface Tools {
  /** A new subspace remembers nothing, as after a restart. */
  readonly space: (schema: StandardSchema, output?: StandardSchema) => Space;
  readonly get: (from: Space) => Promise<any>;
  readonly put: (to: Space, value: unknown) => Promise<void>;
  /** Uses `put` in the releases that have no `putInput`. */
  readonly putInput: (to: Space, value: unknown) => Promise<void>;
  /** Later calls use the client of another database. */
  readonly switchClient: () => void;
}

interface FixedCase {
  readonly call: string;
  readonly promised?: string;
  readonly run: (tools: Tools) => Promise<unknown>;
}

type Convert = (text: string) => unknown;

const CONVERSIONS: Readonly<Record<string, Convert>> = {
  path: (text) => `/images/${text}`,
  checkbox: (text) => text === "a &b",
  words: (text) => text.split(" "),
  escape: (text) => text.replaceAll("&", "&amp;"),
};

const form = z.object({ name: z.string(), field: z.string() });
const inField = (convert: Convert) => form.extend({ field: z.string().transform(convert) });

const PLACES: Readonly<Record<string, (convert: Convert) => StandardSchema>> = {
  "a field": inField,
  "an object": (convert) => form.transform((one) => ({ ...one, field: convert(one.field) })),
  preprocess: (convert) => z.preprocess((one) => one, inField(convert)),
  "a transform of unknown": (convert) =>
    z.unknown().transform((one) => inField(convert).parse(one)),
  "another library": (convert) => ({
    "~standard": { version: 1, validate: inField(convert)["~standard"].validate },
  }),
};

const RENAMINGS: readonly FixedCase[] = Object.entries(PLACES).flatMap(([place, schemaOf]) =>
  Object.entries(CONVERSIONS).flatMap(([name, convert]) =>
    ["after a restart", "with another client", "with an output schema"].map((how): FixedCase => ({
      call: `rename ${how}, ${name} in ${place}`,
      promised: shown({ name: "band", field: convert("a &b") }),
      async run({ space, get, put, putInput, switchClient }) {
        const output = how === "with an output schema" ? z.looseObject({}) : undefined;
        await putInput(space(schemaOf(convert), output), { name: "ring", field: "a &b" });
        const items = space(schemaOf(convert), output);
        const item = await get(items);
        if (how === "with another client") switchClient();
        await put(items, { ...item, name: "band" });
        return get(items);
      },
    })),
  ),
);

/** Writes `input` with the `writer`'s schema and `output`, and reads it with the `reader`'s. */
const roundTrip =
  (input: () => unknown, writer: Parameters<Tools["space"]>, reader = writer): FixedCase["run"] =>
  async ({ space, get, putInput }) => {
    await putInput(space(...writer), input());
    return get(space(...reader));
  };

function invoicesAt(percent: number): Parameters<Tools["space"]> {
  const output = z.object({ net: z.number(), tax: z.number() });
  const taxed = z
    .object({ net: z.number() })
    .transform(({ net }) => ({ net, tax: (net * percent) / 100 }));
  return [taxed.pipe(output), output];
}

function tasksWith(more: z.ZodRawShape): Parameters<Tools["space"]> {
  const priority = z.enum(["low", "high"]).transform((text) => text.length);
  return [z.object({ priority, ...more }), z.object({ priority: z.number(), ...more })];
}

class Money {
  readonly cents = 250;
}

const nextDay = z.date().transform((day) => {
  day.setUTCDate(day.getUTCDate() + 1);
  return day;
});

const signup = z.object({ name: z.string(), terms: z.literal(true) });

const FIXED: readonly FixedCase[] = [
  {
    call: "migrate by removal beside a field for new inputs",
    promised: shown({ name: "Ada", plan: "legacy" }),
    run: roundTrip(
      () => ({ name: "Ada", terms: true }),
      [signup, signup],
      [
        signup.transform(({ name }) => ({ name, plan: "trial" })),
        z.object({ name: z.string(), plan: z.string().default("legacy") }),
      ],
    ),
  },
  ...RENAMINGS,
  {
    call: "read after a change of the tax rate",
    promised: shown({ net: 1000, tax: 190 }),
    run: roundTrip(() => ({ net: 1000 }), invoicesAt(19), invoicesAt(21)),
  },
  {
    call: "read after a change that adds a default",
    promised: shown({ priority: 4, note: "" }),
    run: roundTrip(
      () => ({ priority: "high" }),
      tasksWith({}),
      tasksWith({ note: z.string().default("") }),
    ),
  },
  {
    call: "transform in place a date",
    promised: shown({ due: new Date("1970-01-02") }),
    run: roundTrip(() => ({ due: new Date(0) }), [z.object({ due: nextDay })]),
  },
  ...[z.object({ name: z.string() }), z.never()].map((output) => ({
    call: `write a value that does not match the output schema ${output.type}`,
    run: roundTrip(() => ({ name: "ring", field: "gold" }), [form, output]),
  })),
  ...[new Money(), Float32Array.of(1, 2)].flatMap((field) => [
    {
      call: `demand an instance of ${field.constructor.name}`,
      promised: REFUSED,
      run: roundTrip(
        () => ({ field }),
        [z.object({ field: z.instanceof(field.constructor as never) })],
      ),
    },
    {
      call: `pass on an instance of ${field.constructor.name}`,
      run: roundTrip(() => ({ field }), [z.object({ field: z.unknown() })]),
    },
  ]),
];

const MIGRATIONS = 100;

/** Reads a value after a change of its schemas, and again after a backfill. */
const migrations: Program = async (build, begin, size) => {
  const { codecs, subspace } = await build.client();
  const { client, close } = await (await build.embedded()).open(":memory:");
  try {
    for (let i = 0; i < MIGRATIONS * size; i++) {
      const { draw, observed } = begin(`migration ${i}`);
      const { title, codec, before, after, input, expected } = draw(anyMigration);
      const spaceOf = ([schema, output]: typeof before): Space =>
        subspace("items", { key: ["integer"], value: codecs[codec](schema), output });
      const [old, items] = [spaceOf(before), spaceOf(after)];
      const migrate = async (): Promise<unknown> => {
        await old["putInput" in old ? "putInput" : "put"](client, [i], input);
        const read: unknown = await items.get(client, [i]);
        await items["putOutput" in items ? "putOutput" : "put"](client, [i], read);
        return [read, await items.get(client, [i])];
      };
      const result = await migrate().then(shown, failureOf);
      observed.push({ call: title, result, promised: shown([expected, expected]) });
    }
  } finally {
    await close();
  }
};

export const schemas: Program = async (build, begin, size) => {
  await generatedSchemas(build, begin, size);
  await migrations(build, begin, size);
  const { codecs, subspace } = await build.client();
  const { open } = await build.embedded();
  const [first, second] = [await open(":memory:"), await open(":memory:")];
  try {
    for (const codec of ["json", "msgpack"] as const) {
      for (const { call: title, promised, run } of FIXED) {
        const call = `${title} (${codec})`;
        let { client } = first;
        const result = await run({
          space: (schema, output) =>
            subspace(call, { key: ["integer"], value: codecs[codec](schema), output }),
          get: (from) => from.get(client, [0]),
          put: (to, value) => to.put(client, [0], value),
          putInput: (to, value) => to["putInput" in to ? "putInput" : "put"](client, [0], value),
          switchClient: () => void (client = second.client),
        }).then(shown, failureOf);
        begin(call).observed.push({ call, result, promised });
      }
    }
  } finally {
    await Promise.all([first.close(), second.close()]);
  }
};
