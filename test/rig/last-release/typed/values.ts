/** The stored bytes, results, errors and warnings of generated values and schemas. */
import * as fc from "fast-check";
import type { Program } from "../build.ts";
import { latin1, observe, shown } from "./observing.ts";
import { anyValue, LIBRARIES, schemaOf } from "./fields.ts";
import { anyRow } from "./schemas.ts";

const SCHEMAS = 400;
const VALUES = 300;
const ENVELOPE = /^.{2,4}rutile\/output/s;

const anyCodec = fc.constantFrom("json", "json", "msgpack");
const anyHeader = fc
  .tuple(fc.constantFrom("rutile/v", "rutile/"), fc.stringMatching(/^[0-9]{0,11}[ x]?$/))
  .map((parts) => parts.join(""));

/** A client of one key. */
function cellOf(): any {
  const cell = {
    bytes: undefined as Uint8Array | undefined,
    get: () => cell.bytes?.slice(),
    put: (_key: Uint8Array, bytes: Uint8Array) => void (cell.bytes = bytes),
  };
  return cell;
}

export const values: Program = async (build, begin, size) => {
  const { codecs, subspace } = await build.client();
  // A process notes the keys whose values have unknown fields, so each case has its own key.
  let cases = 0;
  const spaceOf = (options: any): any => subspace(`rows ${cases}`, { key: [], ...options });

  for (let i = 0; i < VALUES * size; i++) {
    const { draw, observed } = begin(`value ${i}`);
    cases += 1;
    const [codec, version] = [draw(anyCodec), draw(fc.constantFrom(undefined, 1, 999_999_999))];
    const space = spaceOf({ value: codecs[codec](), version });
    const cell = cellOf();
    const [first, second] = [draw(anyValue)(), draw(anyValue)()];
    const value = draw(fc.constantFrom(first, [first, second], { first, second }));
    await observe(observed, `put ${shown(value)} as ${codec}`, async () => {
      await space.put(cell, [], value);
      return [latin1(cell.bytes), await space.get(cell, [])];
    });
    cell.bytes = new TextEncoder().encode(`${draw(anyHeader)}1`);
    await observe(observed, `get ${latin1(cell.bytes)}`, () => space.get(cell, []));
  }

  for (let i = 0; i < SCHEMAS * size; i++) {
    const { draw, observed } = begin(`schema ${i}`);
    cases += 1;
    const [row, next] = [draw(anyRow), draw(anyRow)];
    const [library, codec] = [draw(fc.constantFrom(...LIBRARIES)), draw(anyCodec)];
    const mode = draw(fc.constantFrom("plain", "plain", "output", "version"));
    const declare = (shape: typeof row, version: number): any => {
      const schema = schemaOf(shape, library);
      return spaceOf({
        value: codecs[codec](schema),
        ...(mode !== "plain" && { output: schema }),
        ...(mode === "version" && { version, migrations: { [version]: (old: unknown) => old } }),
      });
    };
    let [space, changed]: any[] = [];
    // ArkType refuses some of the schemas.
    const isDeclared = await observe(observed, `${library} ${codec} ${mode} ${row.name}`, () => {
      space = declare(row, 1);
      changed = declare(next, 2);
    });
    if (!isDeclared) continue;
    const cell = cellOf();
    // Releases may differ in the notes of an envelope without a version, but not in its value. In
    // MessagePack, its dates may also be native or text. The next read checks both.
    const stored = (): unknown =>
      ENVELOPE.test(latin1(cell.bytes)!)
        ? { inEnvelope: codec === "json" && codecs.json().decode(cell.bytes) }
        : latin1(cell.bytes);
    const write = (method: string, value: unknown): Promise<boolean> =>
      observe(observed, `${method} ${shown(value)}`, async () => {
        await space[method](cell, [], value);
        return { stored: stored(), value };
      });
    for (const method of ["put", "putInput", "putOutput"]) {
      if (!(await write(method, draw(row.input)()))) continue;
      let read: unknown;
      await observe(observed, "get", async () => (read = await space.get(cell, [])));
      await write(draw(fc.constantFrom("put", "putOutput")), read);
      await observe(observed, `get with ${next.name}`, () => changed.get(cell, []));
    }
    // As another program has stored it: without the defaults, and with unknown fields.
    const unchecked = spaceOf({ value: codecs[codec]() });
    await observe(observed, "update a value that no schema has checked", async () => {
      await unchecked.put(cell, [], draw(row.input)());
      const read: unknown = await space.get(cell, []);
      await space.put(cell, [], read);
      return [read, stored()];
    });
  }
};
