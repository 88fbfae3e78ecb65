import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, collection, subspace } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import type { Parcel } from "../../rig/client/collection-support.ts";

const test = suite("client: declarations of collections");

test("mistakes in a declaration are refused, also the indexes of a subspace", () => {
  const types = { key: ["integer"], value: codecs.json<Parcel>() };
  const of = () => undefined;
  const mistakes = [
    [{ index: {} }, /a field of a collection/],
    [{ output: z.any() }, /a field of a collection/],
    [{ version: 0 }, /version/],
    [{ indexes: [] }, /indexes/],
    [{ indexes: { a: { key: ["string"] } } }, /`of`/],
    [{ indexes: { a: { key: ["text"], of } } }, /type of a key element/],
    [{ indexes: { a: { key: ["string"], of, uniqe: true } } }, /a field of index a/],
  ] as const;
  for (const [mistake, text] of mistakes)
    assert.throws(() => collection("x", { ...types, ...mistake } as never), text);
  assert.throws(() => subspace("x", { ...types, indexes: {} } as never), /collection\(\)/);
});

test.run();
