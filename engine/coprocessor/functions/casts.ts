/** Casts among integers, reals, decimals and strings. */
import { warn } from "../evaluation/context.ts";
import {
  bytesToDecimal,
  bytesToReal,
  decimalToInt,
  fitBytes,
  fitDecimal,
  fitReal,
  parseInteger,
  realToDecimal,
  realToInt,
} from "../evaluation/conversion.ts";
import type { Call, Signatures } from "../expression/expression.ts";
import { argumentType, prepared, unary } from "../expression/signature.ts";
import { trimWhiteSpace } from "../text/utf8.ts";
import { decimalToReal, formatDecimal } from "../types/decimal-text.ts";
import { DECIMAL_ZERO, decimal } from "../types/decimal.ts";
import { ErrorCode } from "../types/errors.ts";
import { MysqlType, isHybrid, isUnsigned } from "../types/field-type.ts";
import { INT64_MAX, asSigned, asUnsigned, clampInt64, fitsInt64 } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import { formatReal } from "../types/real-text.ts";
import type { Bytes } from "../types/value.ts";

export const CASTS: Signatures = {
  CastIntAsInt: unary("int", "int", (n, call) => (dropsNegative(call) && asSigned(n) < 0 ? 0 : n)),
  CastIntAsReal: unary("int", "real", (n, call) => Number(withTargetSign(n, call))),
  CastIntAsDecimal: unary("int", "decimal", (n, call) =>
    fitDecimal(call.context, decimal(withTargetSign(n, call)), call.type),
  ),
  CastIntAsString: unary("int", "bytes", (n, call) => {
    const zeroYear = n === 0 && argumentType(call, 0).tp === MysqlType.Year;
    return fitBytes(call.context, zeroYear ? "0000" : String(n), call.type);
  }),

  CastRealAsInt: unary("real", "int", (x, call) =>
    x < 0 && dropsNegative(call) ? 0 : realToInt(call.context, x, isUnsigned(call.type)),
  ),
  CastRealAsReal: unary("real", "real", (x, call) => (x < 0 && dropsNegative(call) ? 0 : x)),
  CastRealAsDecimal: unary("real", "decimal", (x, call) =>
    fitDecimal(
      call.context,
      realToDecimal(call.context, x < 0 && inUnion(call) ? 0 : x),
      call.type,
    ),
  ),
  CastRealAsString: unary("real", "bytes", (x, call) => {
    const bits = argumentType(call, 0).tp === MysqlType.Float ? 32 : 64;
    return fitBytes(call.context, formatReal(x, bits), call.type);
  }),

  CastDecimalAsInt: unary("decimal", "int", (d, call) =>
    d.units < 0 && dropsNegative(call) ? 0 : decimalToInt(call.context, d, isUnsigned(call.type)),
  ),
  CastDecimalAsReal: unary("decimal", "real", (d, call) =>
    d.units < 0 && dropsNegative(call) ? 0 : decimalToReal(d),
  ),
  CastDecimalAsDecimal: unary("decimal", "decimal", (d, call) =>
    fitDecimal(call.context, d.units < 0 && dropsNegative(call) ? DECIMAL_ZERO : d, call.type),
  ),
  CastDecimalAsString: unary("decimal", "bytes", (d, call) =>
    fitBytes(call.context, formatDecimal(d), call.type),
  ),

  CastStringAsInt: prepared("int", (call) =>
    isHybrid(argumentType(call, 0))
      ? unary("int", "int", (n) => n)
      : unary("bytes", "int", stringAsInt),
  ),
  CastStringAsReal: unary("bytes", "real", (s, call) => {
    const x = bytesToReal(call.context, s);
    return fitReal(x < 0 && dropsNegative(call) ? 0 : x, call.type);
  }),
  CastStringAsDecimal: unary("bytes", "decimal", (s, call) => {
    const dropped = dropsNegative(call) && trimWhiteSpace(s).startsWith("-");
    return fitDecimal(
      call.context,
      dropped ? DECIMAL_ZERO : bytesToDecimal(call.context, s),
      call.type,
    );
  }),
  CastStringAsString: unary("bytes", "bytes", (s, call) => fitBytes(call.context, s, call.type)),
};

/** The metadata is a `tipb.InUnionMetadata`, whose only field is a boolean with the number 1. */
const inUnion = ({ metadata }: Call): boolean => metadata[0] === 0x08 && metadata[1] === 1;

/** The implicit casts of a UNION turn negative values into 0 where the column is unsigned. */
const dropsNegative = (call: Call): boolean => inUnion(call) && isUnsigned(call.type);

function withTargetSign(n: Int, call: Call): Int {
  if (n >= 0 || !isUnsigned(call.type)) return n;
  return inUnion(call) ? 0 : asUnsigned(n);
}

/** The sign of the text selects the range; the bits are then read with the sign of the target. */
function stringAsInt(bytes: Bytes, call: Call): Int {
  const s = trimWhiteSpace(bytes);
  const negative = s.length > 1 && s.startsWith("-");
  if (negative && dropsNegative(call)) return 0;
  const value = parseInteger(call.context, s, !negative);
  if (!fitsInt64(value, !negative)) return clampInt64(value, !negative);
  if (negative && isUnsigned(call.type)) {
    warn(
      call.context,
      ErrorCode.CastNegativeAsUnsigned,
      "Cast to unsigned converted negative integer to it's positive complement",
    );
  } else if (value > INT64_MAX && !isUnsigned(call.type)) {
    warn(
      call.context,
      ErrorCode.CastAsSignedOverflow,
      "Cast to signed converted positive out-of-range integer to its negative complement",
    );
  }
  return value;
}
