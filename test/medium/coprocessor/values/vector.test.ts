import * as assert from "uvu/assert";
import { MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import {
  compareFloatVectors,
  floatVectorSize,
} from "../../../../engine/coprocessor/vector/float-vector.ts";
import { suite } from "../../../harness.ts";
import { type Argument, check, constant } from "../../../rig/coprocessor/values/calls.ts";

const test = suite("coprocessor/vector");

/** Not aligned, like a vector within a row. */
function encode(...elements: number[]): Uint8Array {
  const bytes = Buffer.alloc(5 + 4 * elements.length).subarray(1);
  bytes.writeUInt32LE(elements.length);
  elements.forEach((x, i) => bytes.writeFloatLE(x, 4 + 4 * i));
  return bytes;
}
const vector = (...elements: number[]): Argument =>
  constant(MysqlType.VectorFloat32, encode(...elements));

test("vectors sort by their elements and print in single precision", () => {
  assert.is(floatVectorSize(encode(1, 2), 0), 12);
  assert.is(compareFloatVectors(encode(-1, 5), encode(1)), -1);
  assert.is(compareFloatVectors(encode(1, 0), encode(1)), 1);
  check("VecAsTextSig", [vector(0.1, -2, 1e10)], "[0.1,-2,10000000000]");
});

test("distances are summed in single precision", () => {
  check("VecL2DistanceSig", [vector(1, 1), vector(4, 5)], "5");
  check("VecL1DistanceSig", [vector(2 ** 24, 1), vector(0, 0)], "16777216");
  check("VecNegativeInnerProductSig", [vector(1, 2), vector(3, 4)], "-11");
  check("VecCosineDistanceSig", [vector(1, 2), vector(-1, -2)], "2");
  check("VecCosineDistanceSig", [vector(1, 2), vector(0, 0)], "NULL");
});

test("dimensions must match", () => {
  check("VecL2DistanceSig", [vector(1), vector(1, 2)], "error 1105");
  check("CastVectorFloat32AsVectorFloat32", [vector(1)], "error 1105", { flen: 2 });
});

test.run();
