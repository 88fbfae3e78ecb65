/** Floating-point numbers as TiDB prints and rounds them. */

/** The fewest digits that identify the value among those of `bits` bits, without an exponent. */
export function formatReal(value: number, bits: 32 | 64 = 64): string {
  const x = bits === 32 ? shortestFloat(Math.fround(value)) : value;
  if (x === Infinity || x === -Infinity) return x > 0 ? "+Inf" : "-Inf";
  if (x < 0 || Object.is(x, -0)) return `-${formatReal(-x)}`;
  const [mantissa = "", power] = String(x).split("e");
  if (power === undefined) return mantissa;
  const [digits, exponent] = [mantissa.replace(".", ""), Number(power)];
  return exponent > 0
    ? digits.padEnd(exponent + 1, "0")
    : `0.${"0".repeat(-exponent - 1)}${digits}`;
}

export function roundHalfEven(x: number): number {
  const rounded = Math.round(x);
  return rounded - x === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

function shortestFloat(x: number): number {
  if (x === 0) return x;
  for (let digits = 1; digits <= 9; digits++) {
    // `toPrecision` rounds a tie away from zero; TiDB rounds it to the even digit.
    const longer = x.toExponential(digits);
    const tie = Number(longer) === x && /[02468]\.?5e/.test(longer);
    const candidate = Number(tie ? longer.replace("5e", "e") : x.toPrecision(digits));
    if (Math.fround(candidate) === x) return candidate;
  }
  return x;
}
