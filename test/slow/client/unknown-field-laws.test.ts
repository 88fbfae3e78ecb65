/** The two laws of unknown fields, for generated programs and migrations. */
import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import * as fc from "fast-check";
import { z } from "zod";
import { collection, migrate, subspace, type TxnClient } from "rutile/client";
import { suite } from "../../harness.ts";
import * as model from "../../rig/client/record-programs.ts";
import type { Program, Thing } from "../../rig/client/record-programs.ts";
import { key, KINDS, releases, withClient } from "../../rig/client/unknown-field-support.ts";

const test = suite("client: the laws of unknown fields");

const thing = z.object({ id: z.int(), name: z.string() });
const board = thing.extend({ owner: thing, todo: z.array(thing), done: z.array(thing) });
const RUNS = 400;

interface Outcome {
  readonly refusal: Error | undefined;
  readonly stored: readonly (Thing | undefined)[];
}

/** Resolves to the error of a refused call. */
const refusalOf = (call: Promise<unknown>, reason: string): Promise<Error | undefined> =>
  call.then(
    () => undefined,
    (error: Error & { reason?: string }) => (equal(error.reason, reason, error.message), error),
  );

async function execute(client: TxnClient, kind: string, program: Program): Promise<Outcome> {
  const [older, newer] = releases(board, KINDS[kind]);
  const before = model.recordsOf(program);
  await client.transaction((t) => Promise.all(before.map((one, id) => newer.put(t, [id], one))));
  const { deletes, target } = program;
  const call = client.transaction(async (t) => {
    const value = model.run(program, await older.batchGet(t, [[0], [1]]), structuredClone);
    if (deletes !== "nothing") await older.delete(t, [deletes === "source" ? 0 : target]);
    await older.put(t, [target], value);
  });
  const refusal = await refusalOf(call, "misuse");
  const stored = await newer.batchGet(client, [[0], [1], [2]]);
  if (refusal !== undefined) deepStrictEqual(stored, [...before, undefined]);
  return { refusal, stored };
}

/** Checks `law` for each program, of which a fair share must be accepted, and refused. */
const forPrograms = (law: (program: Program, outcome: Outcome) => void): Promise<void> =>
  withClient(async (client) => {
    let accepted = 0;
    const kinds = fc.constantFrom(...Object.keys(KINDS));
    const property = fc.asyncProperty(kinds, model.programs, async (kind, program) => {
      const outcome = await execute(client, kind, program);
      if (outcome.refusal === undefined) accepted += 1;
      law(program, outcome);
    });
    await fc.assert(property, { numRuns: RUNS });
    ok(accepted > RUNS / 5 && accepted < RUNS * 0.8, `${accepted} programs were accepted`);
  });

test("unknown fields never leave their key, and a program that stays there meets no refusal", () =>
  forPrograms((program, { refusal, stored }) => {
    const isForeign = (id: number) => (value: string) => !value.startsWith(`${id}/`);
    for (const [id, record] of stored.entries())
      deepStrictEqual(record ? model.hiddenValuesIn(record).filter(isForeign(id)) : [], []);
    if (model.hiddenValuesIn(model.intended(program)).some(isForeign(program.target)))
      match(refusal?.message ?? "accepted", /never go to another key/);
    if (model.staysHome(program)) equal(refusal, undefined);
  }));

test("unknown fields vanish only with their own object, and no other object gets them", () =>
  forPrograms((program, { refusal, stored }) => {
    if (refusal !== undefined) return;
    const [record, intended] = [stored[program.target]!, model.intended(program)];
    deepStrictEqual(model.withoutHidden(record), model.withoutHidden(intended));
    deepStrictEqual(new Set(model.hiddenValuesIn(record)), new Set(model.hiddenValuesIn(intended)));
    // A browser's second copy of an object is a new one, which has no fields.
    for (const [i, one] of model.thingsIn(record).entries())
      if (!program.browser || Object.keys(model.hiddenOf(one)).length > 0)
        deepStrictEqual(model.hiddenOf(one), model.hiddenOf(model.thingsIn(intended)[i]!));
  }));

const MIGRATIONS: Readonly<Record<string, (old: Thing) => Thing>> = {
  spread: (old) => ({ ...old }),
  pick: ({ name, items }) => ({ name, items }),
  rest: ({ secret: _secret, ...rest }) => rest,
  rename: ({ secret, ...rest }) => ({ ...rest, hash: secret }),
  copy: (old) => ({ ...old, hash: old["secret"] }),
  clean: ({ name, items }) => ({ name, items: items.map(({ id }: Thing) => ({ id })) }),
};

const oldRecord = fc.record(
  {
    name: fc.constant("Ada"),
    secret: fc.constant("s"),
    items: fc.array(
      fc.record({ id: fc.nat(9), note: fc.constant("n") }, { requiredKeys: ["id"] }),
      { maxLength: 2 },
    ),
  },
  { requiredKeys: ["name", "items"] },
);

/** What the function returns beyond the schema's fields. */
const strippedFrom = (converted: Thing): string[] => [
  ...(converted["secret"] ? ["secret"] : []),
  ...(converted["items"].some(({ note }: Thing) => note) ? ["items.*.note"] : []),
];

test("a field that a migration returns vanishes only on request", () =>
  withClient(async (client) => {
    const value = z.object({
      name: z.string(),
      hash: z.string().optional(),
      items: z.array(z.object({ id: z.int() })),
    });
    const plain = (json: unknown): unknown => JSON.parse(JSON.stringify(json));
    let count = 0;
    const property = fc.asyncProperty(
      fc.array(oldRecord, { minLength: 1, maxLength: 3 }),
      fc.constantFrom(...Object.keys(MIGRATIONS)),
      fc.constantFrom("update", "form", "move", "subspace", "migrate", "drop"),
      async (given, name, action) => {
        const [prefix, convert] = [`migrated ${++count}`, MIGRATIONS[name]!];
        const olds = plain(given) as Thing[];
        const declared = { key, value, version: 2, migrations: { 2: convert } };
        const first = collection(prefix, { key, value: z.unknown() });
        const second = collection(prefix, declared);
        const records: any =
          action === "subspace" ? subspace(prefix, { ...declared, output: value }) : second;
        await client.transaction((t) =>
          Promise.all(olds.map((old, id) => first.put(t, [id], old))),
        );
        const stripped = olds.map((old) => strippedFrom(convert(old)));
        const isPut = action !== "migrate" && action !== "drop";
        const put = (): Promise<void> =>
          client.transaction(async (t) => {
            const read = await records.get(t, [0]);
            if (action === "move") await records.delete(t, [0]);
            await records.put(
              t,
              [action === "move" ? 9 : 0],
              action === "form" ? plain(read) : { ...read },
            );
          });
        const call = isPut
          ? put()
          : migrate(client, [second], action === "drop" ? { dropFields: true } : {});
        const refusal = await refusalOf(call, isPut ? "misuse" : "refused");
        const atRisk = action === "drop" ? [] : isPut ? stripped[0]! : stripped.flat();
        equal(refusal !== undefined, atRisk.length > 0);
        if (refusal !== undefined) {
          deepStrictEqual(
            await first.batchGet(
              client,
              olds.map((_, id) => [id] as const),
            ),
            olds,
          );
          if (action !== "move")
            match(
              refusal.message,
              action === "subspace" ? /migration's function/ : /drop-?fields/i,
            );
          for (const field of isPut ? [] : atRisk) {
            const times = atRisk.filter((one) => one === field).length;
            ok(refusal.message.includes(`"${field}" in ${times} record`), refusal.message);
          }
          return;
        }
        const whole = collection(prefix, { ...declared, value: z.unknown() });
        const now = await whole.get(client, [action === "move" ? 9 : 0]);
        deepStrictEqual(plain(now), plain(value.parse(convert(olds[0]!))));
      },
    );
    await fc.assert(property, { numRuns: RUNS / 4 });
  }));

test.run();
