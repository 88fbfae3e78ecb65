/** Functions as JavaScript's own integers, doubles and strings define them. */
/* oxlint-disable no-restricted-properties -- results of `Math` are compared with a tolerance */
export type Result = string | number | bigint;

const int = (n: bigint): Result => (BigInt.asIntN(64, n) === n ? n : "error 1690");
const real = (x: number): Result => (Number.isFinite(x) ? x : "error 1690");

/** An argument of the domain `Int` is a bigint. */
export const DEFINITIONS: Readonly<Record<string, (...args: never[]) => Result>> = {
  PlusInt: (a: bigint, b: bigint) => int(a + b),
  MinusInt: (a: bigint, b: bigint) => int(a - b),
  MultiplyInt: (a: bigint, b: bigint) => int(a * b),
  IntDivideInt: (a: bigint, b: bigint) => (b === 0n ? "NULL !1365" : int(a / b)),
  ModIntSignedSigned: (a: bigint, b: bigint) => (b === 0n ? "NULL !1365" : a % b),
  UnaryMinusInt: (a: bigint) => int(-a),
  AbsInt: (a: bigint) => int(a < 0n ? -a : a),
  MultiplyReal: (x: number, y: number) => real(x * y),
  DivideReal: (x: number, y: number) => (y === 0 ? "NULL !1365" : real(x / y)),
  ModReal: (x: number, y: number) => (y === 0 ? "NULL !1365" : x % y),
  Sqrt: (x: number) => (x < 0 ? "NULL" : Math.sqrt(x)),
  Exp: (x: number) => real(Math.exp(x)),
  Log10: (x: number) => (x > 0 ? Math.log10(x) : "NULL !3020"),
  Cos: Math.cos,
  Acos: (x: number) => (Math.abs(x) > 1 ? "NULL" : Math.acos(x)),
  Pow: (x: number, y: number) => real(x ** y),
  Log1Arg: (x: number) => (x > 0 ? Math.log(x) : "NULL !3020"),
  Sin: Math.sin,
  Asin: (x: number) => (Math.abs(x) > 1 ? "NULL" : Math.asin(x)),
  Atan2Args: Math.atan2,
  RightUTF8: (s: string, count: number) => (count > 0 ? Array.from(s).slice(-count).join("") : ""),
  Replace: (s: string, old: string, to: string) => (old === "" ? s : s.replaceAll(old, to)),
  Substring3ArgsUTF8(s: string, at: number, length: number) {
    const rest =
      at === 0 || -at > Array.from(s).length ? [] : Array.from(s).slice(at > 0 ? at - 1 : at);
    return rest.filter((_, i) => i < length).join("");
  },
  LikeSig: (s: string, pattern: string) =>
    Number(new RegExp(`^${pattern.replaceAll("%", ".*").replaceAll("_", ".")}$`, "u").test(s)),
};
