/** Functions of vectors. Distances round to single precision at each step, as TiDB's do. */
import { fitBytes } from "../evaluation/conversion.ts";
import type { Signature, Signatures } from "../expression/expression.ts";
import { binary, unary } from "../expression/signature.ts";
import { invalid } from "../types/errors.ts";
import { MysqlType, UNSPECIFIED } from "../types/field-type.ts";
import { formatReal } from "../types/real-text.ts";
import { dimensionsOf, elementsOf } from "../vector/float-vector.ts";
import type { FloatVector } from "../vector/float-vector.ts";

export const VECTOR_FUNCTIONS: Signatures = {
  VecDimsSig: unary("vector", "int", dimensionsOf),
  VecAsTextSig: unary("vector", "bytes", formatVector),
  VecL2NormSig: unary("vector", "real", (vector) =>
    Math.sqrt(elementsOf(vector).reduce((total, x) => total + x * x, 0)),
  ),
  VecL1DistanceSig: distance((a, b) => sum(a, b, (x, y) => Math.abs(x - y))),
  VecL2DistanceSig: distance((a, b) => Math.sqrt(sum(a, b, (x, y) => Math.fround(x - y) ** 2))),
  VecNegativeInnerProductSig: distance((a, b) => -innerProduct(a, b)),
  VecCosineDistanceSig: distance((a, b) => {
    const cosine = innerProduct(a, b) / Math.sqrt(innerProduct(a, a) * innerProduct(b, b));
    return 1 - Math.max(-1, Math.min(1, cosine));
  }),
  CastVectorFloat32AsString: unary("vector", "bytes", (vector, { context, type }) =>
    fitBytes(context, formatVector(vector), { ...type, tp: MysqlType.VarString }),
  ),
  CastVectorFloat32AsVectorFloat32: unary("vector", "vector", (vector, { type }) => {
    const dimensions = dimensionsOf(vector);
    if (type.flen === UNSPECIFIED || type.flen === dimensions) return vector;
    throw invalid(`vector has ${dimensions} dimensions, does not fit VECTOR(${type.flen})`);
  }),
};

function formatVector(vector: FloatVector): string {
  const elements = elementsOf(vector).map((x) => formatReal(x, 32));
  return `[${elements.join(",")}]`;
}

function distance(measure: (a: number[], b: number[]) => number): Signature {
  return binary("vector", "vector", "real", (left, right) => {
    const [a, b] = [elementsOf(left), elementsOf(right)];
    if (a.length !== b.length)
      throw invalid(`vectors have different dimensions: ${a.length} and ${b.length}`);
    const result = measure(a, b);
    return Number.isNaN(result) ? null : result;
  });
}

const innerProduct = (a: number[], b: number[]): number => sum(a, b, (x, y) => x * y);

const sum = (a: number[], b: number[], term: (x: number, y: number) => number): number =>
  a.reduce((total, x, i) => Math.fround(total + Math.fround(term(x, b[i]!))), 0);
