/** UUIDs as in RFC 9562. */
import { hex } from "../../base/bytes.ts";
import { excerpt } from "../evaluation/conversion.ts";
import type { Call, Evaluator, Signatures } from "../expression/expression.ts";
import { signature, unary } from "../expression/signature.ts";
import { decimal } from "../types/decimal.ts";
import type { Decimal } from "../types/decimal.ts";
import { ErrorCode, SqlError } from "../types/errors.ts";
import { intOf } from "../types/integer.ts";
import type { Bytes } from "../types/value.ts";

/** 1970 in ticks of 100 ns since 15 October 1582. */
const UNIX_EPOCH_TICKS = 122_192_928_000_000_000n;

export const UUIDS: Signatures = {
  UUID: signature("bytes", generator),
  UUIDVersion: unary("bytes", "int", (s) =>
    Number.parseInt(digitsOf(s, "uuid_version").charAt(12), 16),
  ),
  UUIDTimestamp: unary("bytes", "decimal", (s) => timestampOf(digitsOf(s, "uuid_timestamp"))),
};

/** Version 1. Each call has a random clock sequence and node, and each row takes one tick. */
function generator({ context }: Call): Evaluator<"bytes"> {
  const random = context.ports.randomBytes(8);
  random[0] = (random[0]! & 0x3f) | 0x80;
  // The multicast bit marks a node that is no network address.
  random[2] = random[2]! | 1;
  const suffix = `${hex(random.subarray(0, 2))}-${hex(random.subarray(2))}`;
  let ticks = UNIX_EPOCH_TICKS + BigInt(Math.floor(context.nowMs)) * 10_000n;
  return () => {
    const time = (ticks++).toString(16).padStart(15, "0");
    return `${time.slice(7)}-${time.slice(3, 7)}-1${time.slice(0, 3)}-${suffix}`;
  };
}

/** Accepts 32 digits, or the form with hyphens alone, in braces or as a URN. */
function digitsOf(s: Bytes, functionName: string): string {
  if (/^[\da-f]{32}$/i.test(s)) return s;
  const bare = s.length === 38 ? s.slice(1, -1) : s.replace(/^urn:uuid:/i, "");
  if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(bare)) return bare.replaceAll("-", "");
  throw new SqlError(
    ErrorCode.WrongValueForType,
    `Incorrect string value: '${excerpt(s)}' for function ${functionName}`,
  );
}

function timestampOf(digits: string): Decimal | null {
  const fromTicks = (time: string): Decimal =>
    decimal(intOf((BigInt(`0x${time}`) - UNIX_EPOCH_TICKS) / 10n), 6);
  switch (digits.charAt(12)) {
    case "1":
      return fromTicks(digits.slice(13, 16) + digits.slice(8, 12) + digits.slice(0, 8));
    case "6":
      return fromTicks(digits.slice(0, 12) + digits.slice(13, 16));
    case "7":
      return decimal(intOf(BigInt(`0x${digits.slice(0, 12)}`) * 1000n), 6);
    default:
      return null;
  }
}
