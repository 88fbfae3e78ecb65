/** Packs generated keys, and unpacks them whole and damaged. */
import * as fc from "fast-check";
import { anyElement, anyTypes, ELEMENTS, withDamage } from "../../client/tuple-keys.ts";
import type { Program } from "../build.ts";
import { latin1, observe, shown } from "./observing.ts";
import { anyValue } from "./fields.ts";

const CASES = 400;

export const keys: Program = async (build, begin, size) => {
  const { codecs, subspace } = await build.client();
  const anyWrong = anyValue.map((make) => make());
  for (let i = 0; i < CASES * size; i++) {
    const { draw, observed } = begin(`key ${i}`);
    const orWrong = (right: fc.Arbitrary<unknown>): any =>
      draw(fc.oneof({ weight: 20, arbitrary: right }, anyElement, anyWrong));
    const types = draw(anyTypes);
    const prefix = Array.from({ length: draw(fc.constantFrom(1, 2)) }, () => orWrong(anyElement));
    const key = orWrong(fc.constant(types.map((type) => orWrong(ELEMENTS[type]))));
    await observe(observed, `${shown(key)} as ${shown(types)} in ${shown(prefix)}`, () => {
      const space = subspace(prefix, { key: types, value: codecs.none });
      const packed = space.pack(key);
      const damaged = draw(fc.array(withDamage(packed), { minLength: 5, maxLength: 5 }));
      const unpacked = [packed, ...damaged, draw(anyWrong)].map((one: any) => space.unpack(one));
      return [latin1(packed), packed.constructor.name, packed.buffer.byteLength, unpacked];
    });
  }
};
