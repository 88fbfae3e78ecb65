/** The arguments of every function signature that stores serve, as names of domains. */
import { findSignature } from "../../../engine/coprocessor/compile/registry.ts";
import type { Kind } from "../../../engine/coprocessor/types/field-type.ts";
import { ScalarFuncSig } from "../../../engine/protocol/gen/tipb.ts";

export interface FunctionSignature {
  readonly name: string;
  readonly sig: ScalarFuncSig;
  readonly result: Kind;
  /** Undefined if no rule below matches. */
  readonly args: readonly string[] | undefined;
  /** Whether the result depends on the store's clock or random source. */
  readonly isVolatile: boolean;
}

const KIND = "(Int|Real|Decimal|String|Time|Duration|Json|VectorFloat32)";
const ALIASES: Readonly<Record<string, string>> = { Dec: "Decimal", Datetime: "Time" };

/** The first pattern that matches a whole name applies. `@` matches and captures a kind. */
const RULES: readonly (readonly [RegExp, string])[] = Object.entries({
  "PI|UUID|SysDateWithoutFsp": "",
  "CastStringAs(?:Time|Duration)": "timeText",
  "CastStringAsJson|JsonUnquoteSig|JsonValidStringSig": "jsonText",
  "Cast@As.*": "$1",
  "(?:Add|Sub)DateStringString": "timeText interval unit",
  "(?:Add|Sub)DateString@": "timeText $1 unit",
  "(?:Add|Sub)Date(.+)String(?:Datetime)?": "$1 interval unit",
  "(?:Add|Sub)Date(.+?)@(?:Datetime)?": "$1 $2 unit",
  "(?:LT|LE|EQ|NE|GE|GT|NullEQ|IfNull|Plus|Minus|Multiply|Divide|IntDivide|Mod)@.*": "$1 $1",
  "(?:In|Field|Coalesce)@": "$1 $1 $1",
  "(?:If|CaseWhen)@": "small $1 $1",
  "@Is(?:Null|True|False).*": "$1",
  "(?:UnaryNot|UnaryMinus|AbsU?|Ceil|Floor|Round)(Int|Real|Dec).*": "$1",
  "Logical.*|Bit(?:And|Or|Xor)Sig|.*Shift": "Int Int",
  "BitNegSig|RandWithSeedFirstGen|HexIntArg|FromDays|JsonValidOthersSig": "Int",
  "Pow|(?:Log|Atan)2Args": "Real Real",
  "Sign|Sqrt|Exp|Log.*|Degrees|Radians|Sin|Cos|Cot|Asin|Acos|Atan1Arg": "Real",

  "UnaryNotJSON|Json(?:Type|ValidJson)Sig": "Json",
  "Json(?:Length|Extract|Remove)Sig": "Json path",
  "Json(?:Set|Insert|Replace|ArrayAppend)Sig": "Json path Json",
  "Json(?:MemberOf|Contains|Array|Merge|MergePatch)Sig": "Json Json",
  JsonObjectSig: "like Json String Json",
  "Vec(?:Dims|AsText|L2Norm)Sig": "VectorFloat32",
  "Vec.*Sig": "VectorFloat32 VectorFloat32",

  ".*Length(?:UTF8)?|(?:Upper|Lower|Reverse).*|.Trim|.*Binary|ASCII|HexStrArg": "String",
  "CRC32|MD5|SHA1": "String",
  "SHA2|Substring2.*|Right.*": "String small",
  "Conv|Substring3.*": "String small small",
  "Concat.*|Replace": "String String String",
  "Space|SysDateWithFsp": "small",
  "UUID.+": "uuid",
  Strcmp: "String String",
  Elt: "small String String",
  LikeSig: "String like escape",
  RegexpLikeSig: "String regexp matchType",
  "Regexp(?:Substr|InStr)Sig": "String regexp position small",
  RegexpReplaceSig: "String regexp replacement position small",

  WeekWithMode: "Time small",
  "Year|Month.*|DayOf.*|Date|Week.*|UnixTimestamp.*": "Time",
  "Hour|Minute|Second|MicroSecond|TimeToSec": "Duration",
  DateDiff: "Time Time",
  TimestampDiff: "unit Time Time",
  "Period.*": "period period",
  DateFormatSig: "Time format",
  MakeDate: "small Int",
  MakeTime: "Int small Real",
  FromUnixTime1Arg: "Decimal",
  FromUnixTime2Arg: "Decimal format",
}).map(([pattern, args]) => [new RegExp(`^(?:${pattern.replace("@", KIND)})$`), args]);

export const SIGNATURES: readonly FunctionSignature[] = Object.values(ScalarFuncSig).flatMap(
  (sig) => {
    const found = findSignature(sig);
    if (found === undefined) return [];
    const { name, kind } = found;
    const rule = RULES.find(([pattern]) => pattern.test(name));
    const args =
      rule && (name.replace(...rule).match(/\w+/g) ?? []).map((arg) => ALIASES[arg] ?? arg);
    const isVolatile = /SysDate|UUID$|(Duration|Json)AsTime|Duration.*Datetime/.test(name);
    return { name, sig, result: kind, args, isVolatile };
  },
);

const BY_NAME = new Map(SIGNATURES.map((one) => [one.name, one]));
/** Words after a full stop are ignored. */
export const signatureOf = (text: string): FunctionSignature => BY_NAME.get(text.split(".")[0]!)!;
