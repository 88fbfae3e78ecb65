/**
 * MySQL's and TiDB's rules at their borders, in the notation of docs/design/coprocessor.md#testing.
 */
export const EXAMPLES: string = String.raw`
PlusInt.Unsigned: <Unsigned>18446744073709551615; 1 | <Unsigned>1; -2 | PlusDecimal: 9×81; 1
  | MultiplyDecimal: 9×50; 9×50 | IntDivideDecimal: 9×30; 1 | FloorDecToInt: 9×30
  | Conv: 9×21; 10; 2 = error 1690 | 1; 1; 10 | 1; 10; 37 = NULL | 12x3; 10; 2 = 1100
  | DivideDecimal.InInsert: 1; 0 = error 1365 | LogicalAnd: NULL; 0 | 0; NULL = 0 | NULL; 1
  | InInt: 1; 2; NULL | NULL; 1; 2 | LTInt: NULL; 1 | 1; NULL = NULL | InInt: 1; NULL; 1
  | CaseWhenInt: 1; 1; 2 | CoalesceInt: NULL; 1; 2 | IntDivideDecimal: 3; 2 = 1
  | FieldInt: NULL; 0; 0 = 0 | CastStringAsInt: 9×30 = -1 !1292 | \xc2\xa0-5 = -5
  | .Unsigned.InSetOperation: -1 = 0 | 1 = 1 | .InInsert: 9×30 = error 1690
  | .IgnoreTruncate: 1x = 1 | CastRealAsInt: 1e30 = 9223372036854775807 !1690
  | CastRealAsString: -1.5e-7 = -0.00000015 | -0 = -0 | <Float>0.10000000149011612 = 0.1
  | Degrees(-1e308) = -Inf | CastStringAsReal: 1e999 = 1.7976931348623157e+308 !1292
  | -1e39 = -1e+39 | .Float.Unsigned: 1 = 1 | -1 | 1e39 | .flen4.decimal2: 100 = error 1690
  | CastStringAsDecimal: x | 1e-999 = 0 !1292 | 1.50e0 = 1.50 | 1e1x | 10x = 10 !1292 | .5 = 0.5
  | 1e999 | 9×82e-5 = 9×81 !1690 | .flen1.decimal2: 0 = error 1427
CastStringAsString.flen2: aé😀 = aé !1406 | éé = éé | <Set>3 = b, !1406 | <Enum>2 | .binary.flen2: a
  | .String.flen2: a = a | .String.binary.flen2: a = a\x00 | .String.binary.flen99999999: a
  | Space: 99999999 = NULL !1301 | .InInsert: 99999999 = error 1301 | Space: 20000000
  | Concat: a; NULL; b | ConcatWS: NULL; a; b = NULL | -; NULL; a; ''; b = a--b
  | CharLengthUTF8: \xc0\x80 | \xc3a = 2 | \xf5\x80\x80\x80 = 4 | LowerUTF8: É = é
  | UpperUTF8: ßᾳ = ßᾼ | UUIDVersion: 1×32 = 1 | abc = error 1411 | ToBinary: <gbk>é
  | <gb18030>é = \x83\x69 | <latin1>\xff = \xff | <ascii>é | \xff = error 1300
  | FromBinary.gbk: \x83 | .: \xff = error 3854 | é | .gbk: \x83\x69 | .gb18030: \x83\x69 = é
  | LikeSig.collate-45: É; é; 92 = 1 | Strcmp.collate-224: a\xff; ab | ab; a\xff
  | .collate-45: a\xff; ab | ab; a\xff | é; É = 0 | a; B | é; 中 | .collate-224: a; ab
  | a\xff; b = -1 | ab; a | b; a\xff | .collate46: a\x20; a = 1
RegexpLikeSig: A; a; ci = 1 | a; (; c | a; ''; c | a; a; x | a; a×65537; c = error 1139 | a; a; NULL
  | RegexpSubstrSig: ''; a | a; a; NULL = NULL | a1é22b3; \d+; 3; 2 = 3 | a; a; 0 | a; a; 2
  | RegexpInStrSig: a; a; 1; 1; 2 = error 1139 | 😀ab; b; 1; 1; 1 = 4 | a; b = 0
  | RegexpReplaceSig: ab; a; c = cb | a; a; \1 = error 1139
CastStringAsTime: 99/12/31 23.59.59.5 | 2000-01-01T05:30:00+05:30 | 991231230000-01:00 | 000101
  | 0-1-1 0:0:0Z = 2000-01-01 00:00:00 | 0-0-0 = 0000-00-00 00:00:00 | 24-2-2x = NULL !8034
  | 24-1-1 1:1:1+15:00 | 24-1-1 1:1:1+01:60 | x | 1-2 | 23-2-29 | 23-13-1 | 24-1-1 24:0:0
  | 24-1-1 0:60:0 | 24-1-1 0:0:60 | 10000-1-1 | 2401 | 2401010101011 | 240101010101011 | 24-1-1 1:1Z
  | 24-1a1-1 | 24-0-0 1:1:1Z | .Timestamp: 70-1-1 | 38-1-20 = NULL !1292 | 0-0-0
  | CastIntAsTime: 0 = 0000-00-00 00:00:00 | 20241399 | CastDecimalAsTime: -0.5 | 100 = NULL !1292
  | CastIntAsTime: <Year>2024 = 2024-00-00 00:00:00 | CastStringAsTime.InInsert: 24-0-1 = error 1292
  | CastTimeAsTime.Timestamp.Daylight: 24-3-10 2:30:0 = 2024-03-10 03:00:00 !8179
  | CastTimeAsInt: 99-12-31 23:59:59.5 = 20000101000000 | 24-0-0 23:59:59.5 = error 1292
  | CastStringAsDuration: 1 2:3:4 = 26:03:04 | 24-2-29 10:30:59 = 10:30:59 | 1:
  | 1x = 00:00:01 !1292 | 839:00:00 = 838:59:59 !1292 | 12:60 | x | 10×19 | 1x×12
  | CastIntAsDuration: 60 = NULL !1292 | -10203 = -01:02:03 | 20240229103059 = 10:30:59 | 20240229
  | 20240000103059 | 20241399103059 = NULL !1690
AddDateStringString: 24-1-31; 1; MONTH = 2024-02-29 | 24-1-1; 1x; DAY = 2024-01-02 !1292
  | 24-1-1; 1.5; SECOND | 24-1-1; 1.5; DAY_MICROSECOND = 2024-01-01 00:00:01.500000
  | 24-1-1; 1 2 3; YEAR_MONTH = 2024-01-01 !1292 | 24-0-1; 1; DAY = NULL !1292
  | AddDateDatetimeDecimal: 24-1-1; 1.2; YEAR_MONTH = 2025-03-01 | 9999-12-31; 1; DAY
  | 9999-12-31; 1; MONTH | 001-1-1; -2; YEAR | 001-1-1; -400; DAY
  | SubDateDurationReal: 1; 839; HOUR = NULL !1441 | 1; 2; SECOND = -00:00:01
  | TimestampDiff: MONTH; 24-2-29; 24-1-31 = 0 | PeriodAdd: 6912; 1 = 207001 | 202413; 1
  | 202400; 1 = error 1210 | Date.NoZeroDate: 24-0-0 = 2024-00-00 | CastIntAsTime(0) = NULL !1292
  | DateFormatSig: 24-1-1; %Y = 2024 | 0-0-0; %Y | MakeDate: -1; 1 | 24; 0 | MakeTime: 1; 60; 1
  | 1; -1; 1 | 1; 1; 60 | 1; 1; -1 | FromUnixTime1Arg: -1 | 32536771200 = NULL
  | UnixTimestampDec.decimal2: 69-0-0 = 0
CastStringAsJson.ParseToJson: [1e15,1e-16,0.0,false,true] = [1e15, 1e-16, 0.0, false, true]
  | 9×20 = 1e20 | [1,] | 1e999 = error 3140 | [×102]×102 | [×9999]×9999 = error 3157
  | {"k×65536":1} = error 8129 | .: <String.binary.flen4>ab = "base64:type254:YWIAAA=="
  | <collate-63>1 = "1" | JsonTypeSig: CastIntAsJson(<IsBoolean>1) = BOOLEAN
  | CastStringAsJson(<binary>a) | CastStringAsJson(<binary.Varchar>a) = BLOB
  | JsonUnquoteSig: "a\n" = a\x0a | " = " | "a = "a | a" = a" | "\q" = error 3140
  | CastJsonAsInt: "-1.5x" = -2 !1292 | 1.5 | 2 = 2 | true = 1 | null | [1] | "" = 0 !1292
  | 9×19 = 9223372036854775807 !1690 | .Unsigned: 9×19 = 9×19 | CastJsonAsDecimal: "1x" = 1 !1265
  | 1 | "1" = 1 | CastJsonAsTime.Date: CastTimeAsJson(24-2-29) = 2024-02-29
  | CastDurationAsJson(24:0) = 1970-01-02 | 20240229 | CastJsonAsDuration: 1 = NULL !1292
  | CastTimeAsJson(24-1-1 1:2:3) | CastDurationAsJson(1:2:3) = 01:02:03 | LTJson: "a"; {}
  | [1,3]; [2] | JsonContainsSig: [1,[2]]; [2,1.0] | {"a":1,"b":2}; {"a":1} = 1 | {}; 1 | 1; {} = 0
  | JsonExtractSig: {"c d":2}; $."c d"[0] = 2 | 1; $[0 to 1] | {"a":1}; $.* | [1]; $[0]; $[1] = [1]
  | 1; $[1] = NULL | 1; [0] | 1; $** | 1; $[x] | 1; $[4294967296] | 1; $."a = error 3143
  | JsonInsertSig: [1]; $[0]; 2 | [1]; $; 2 | JsonRemoveSig: [1,2]; $[last] | [1]; $.a = [1]
  | {"a":1}; $.a = {} | 1; $ = error 3153 | JsonInsertSig: {}; $.a; 2 = {"a": 2}
  | 1; $.*; 2 = error 3149 | JsonMergePatchSig: {}; 1 = 1 | JsonObjectSig: NULL; 1 = error 3158
`.trim();
