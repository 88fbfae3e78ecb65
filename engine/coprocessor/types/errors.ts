/** Errors and warnings of SQL evaluation, with MySQL's codes. */

export const ErrorCode = {
  Unknown: 1105,
  Regexp: 1139,
  IncorrectArguments: 1210,
  WarnDataOutOfRange: 1264,
  ZlibData: 1259,
  DataTruncated: 1265,
  TruncatedWrongValue: 1292,
  InvalidCharacterString: 1300,
  AllowedPacketOverflowed: 1301,
  DivisionByZero: 1365,
  DataTooLong: 1406,
  WrongValueForType: 1411,
  ScaleAbovePrecision: 1427,
  DataOutOfRange: 1690,
  InvalidLogarithm: 3020,
  CannotConvertString: 3854,
  BadNumber: 8029,
  CastAsSignedOverflow: 8030,
  CastNegativeAsUnsigned: 8031,
} as const;

/**
 * Ends one coprocessor request and becomes its answer. It is thrown, unlike other expected failures
 * in the engine, so that evaluating a row allocates no result objects. The message is text.
 */
export class SqlError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** For a request or stored value that is malformed or unsupported. */
export const invalid = (message: string): SqlError => new SqlError(ErrorCode.Unknown, message);

export const outOfRange = (typeName: string, operation: string): SqlError =>
  new SqlError(ErrorCode.DataOutOfRange, `${typeName} value is out of range in '${operation}'`);
