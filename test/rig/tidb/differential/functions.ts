/**
 * Every function that TiDB pushes to stores, as SQL templates. `{sort}` stands for an argument;
 * each `{same}` of a template has one sort, drawn for the call.
 */

export interface Template {
  /** The name, as EXPLAIN prints it. */
  readonly name: string;
  /** The sort of its result. No other function takes a `final` one. */
  readonly sort: string;
  readonly forms: readonly string[];
}

/** In a form, `@` stands for the name. */
const define = (sort: string, names: string, ...forms: string[]): Template[] =>
  names
    .split(" ")
    .map((name) => ({ name, sort, forms: forms.map((form) => form.replace("@", name)) }));

const operators = (sort: string, operand: string, symbols: Record<string, string>): Template[] =>
  Object.entries(symbols).flatMap(([name, symbol]) =>
    define(sort, name, `({${operand}} ${symbol} {${operand}})`),
  );

const casts = (sort: string, ...types: string[]): Template[] =>
  types.flatMap((type) =>
    define(sort, "cast", `cast({any} as ${type})`, `cast({${sort}} as ${type})`),
  );

// The plus after INTERVAL keeps TiDB from parsing a call of the function INTERVAL().
export const TEMPLATES: readonly Template[] = [
  ...operators("bool", "bool", { and: "and", or: "or", xor: "xor" }),
  ...operators("bool", "same", {
    lt: "<",
    le: "<=",
    eq: "=",
    ne: "!=",
    ge: ">=",
    gt: ">",
    nulleq: "<=>",
  }),
  ...define("bool", "not", "(not {bool})", "(not {number})"),
  ...define("bool", "in", "({same} in ({same}, {same}, {same}))"),
  ...define("bool", "isnull", "({same} is null)"),
  ...define("bool", "istrue", "({number} is true)"),
  ...define("bool", "isfalse", "({number} is false)"),
  ...define("bool", "istrue_with_null", "({real} or {decimal})"),
  ...define(
    "bool",
    "like",
    "({text} like {like})",
    "({text} like {text})",
    "({text} like {like} escape 'a')",
  ),

  ...operators("int", "int", {
    bitand: "&",
    bitor: "|",
    bitxor: "^",
    leftshift: "<<",
    rightshift: ">>",
  }),
  ...define("int", "bitneg", "(~ {int})"),
  ...operators("number", "number", {
    plus: "+",
    minus: "-",
    mul: "*",
    div: "/",
    mod: "%",
    intdiv: "div",
  }),
  ...define("number", "unaryminus", "(- {number})"),
  ...define("number", "abs ceil ceiling floor round sign", "@({number})"),
  ...define("real", "sqrt degrees radians", "@({number})"),
  ...define("real", "pi", "({number} * pi())"),
  ...define("real", "rand", "rand({int})"),
  ...define("inexact", "acos asin atan cos cot exp ln log log10 log2 sin", "@({number})"),
  ...define("inexact", "atan atan2 log pow power", "@({number}, {number})", "@({number}, {small})"),
  ...define("text", "conv", "conv({numeral}, {small}, {small})", "conv({text}, 36, {small})"),

  ...define(
    "same",
    "case",
    "(case when {bool} then {same} when {bool} then {same} end)",
    "(case {small} when {small} then {same} else {same} end)",
  ),
  ...define("same", "if", "if({bool}, {same}, {same})"),
  ...define("same", "ifnull coalesce", "@({same}, {same})"),
  ...casts("int", "signed", "unsigned", "year"),
  ...casts("real", "double", "float"),
  ...casts("decimal", "decimal", "decimal(6,2)", "decimal(65,30)"),
  ...casts("text", "char", "char(3)", "binary", "binary(6)"),
  ...casts("time", "date", "datetime", "datetime(2)", "datetime(6)"),
  ...casts("duration", "time", "time(1)", "time(6)"),
  ...casts("json", "json"),
  ...define("final", "cast", "cast({vector} as char)", "vec_dims(cast({vector} as vector(3)))"),

  ...define("int", "ascii bit_length char_length length crc32 uncompressed_length", "@({text})"),
  ...define("text", "hex lower upper ltrim rtrim reverse md5 sha1", "@({text})"),
  ...define("text", "hex", "hex({number})"),
  ...define("text", "sha2", "sha2({text}, {bits})"),
  ...define("text", "concat concat_ws replace", "@({text}, {text}, {text})"),
  ...define("text", "elt", "elt({small}, {text}, {text})"),
  ...define("text", "mid substr substring", "@({text}, {small}, {small})"),
  ...define("text", "right substr substring", "@({text}, {small})"),
  ...define("text", "space", "space(c_small)"),
  ...define("text", "to_binary", "hex(c_gbk_bin)", "md5(c_gbk_bin)"),
  ...define(
    "final",
    "from_binary",
    "cast(c_varbinary as char charset gbk)",
    "cast(c_blob as char)",
  ),
  ...define("int", "strcmp", "strcmp({text}, {text})"),
  ...define("int", "field", "field({same}, {same}, {same})"),
  ...define("bool", "regexp", "({text} regexp {regexp})"),
  ...define("bool", "regexp_like", "@({text}, {regexp})", "@({text}, {regexp}, {matchType})"),
  ...define(
    "text",
    "regexp_substr",
    "@({text}, {regexp})",
    "@({text}, {regexp}, {position}, {small}, {matchType})",
  ),
  ...define(
    "int",
    "regexp_instr",
    "@({text}, {regexp})",
    "@({text}, {regexp}, {position}, {small}, 1, {matchType})",
  ),
  ...define(
    "text",
    "regexp_replace",
    "@({text}, {regexp}, {text})",
    "@({text}, {regexp}, '<\\\\0>', {position}, {small})",
  ),
  ...define("int", "uuid", "length(concat(c_uuid, uuid()))"),
  ...define("number", "uuid_version uuid_timestamp", "@({uuid})"),

  ...define("text", "json_type json_unquote", "@({json})"),
  ...define("bool", "json_valid", "@({any})", "@({json})"),
  ...define("bool", "json_contains", "@({json}, {json})", "@({json}, {json}, {path})"),
  ...define("bool", "json_memberof", "({any} member of ({json}))"),
  ...define("int", "json_length", "@({json})", "@({json}, {path})"),
  ...define("json", "json_array", "@({any}, {any})"),
  ...define("json", "json_object", "@('b', {any}, 'a', {any})", "@({text}, {any})"),
  ...define("json", "json_extract", "@({json}, {path})", "@({json}, {path}, {path})"),
  ...define("json", "json_remove", "@({json}, {exactPath})", "@({json}, {exactPath}, {path})"),
  ...define(
    "json",
    "json_merge json_merge_patch",
    "@({json}, {json})",
    "@({json}, {json}, {json})",
  ),
  ...define(
    "json",
    "json_set json_insert json_replace json_array_append",
    "@({json}, {path}, {any})",
    "@({json}, {exactPath}, {json}, {exactPath}, {any})",
  ),

  ...define("number", "vec_dims vec_l2_norm", "@({vector})"),
  ...define("text", "vec_as_text", "@({vector})"),
  ...define(
    "real",
    "vec_l1_distance vec_l2_distance vec_cosine_distance vec_negative_inner_product",
    "@({vector}, {vector})",
  ),

  ...define("int", "year month dayofmonth dayofweek dayofyear week weekofyear", "@({time})"),
  ...define("int", "week", "week({time}, {small})"),
  ...define("int", "hour minute second microsecond time_to_sec", "@({duration})"),
  ...define("int", "datediff", "@({time}, {time})"),
  ...define("int", "timestampdiff", "@({unit}, {time}, {time})"),
  ...define("int", "period_add", "@({period}, {int})"),
  ...define("int", "period_diff", "@({period}, {period})"),
  ...define("number", "unix_timestamp", "@({time})"),
  ...define("text", "monthname", "@({time})"),
  ...define("text", "date_format", "@({time}, {format})"),
  ...define("text", "from_unixtime", "@({number}, {format})"),
  ...define("time", "date", "date({time})"),
  ...define("time", "from_days from_unixtime", "@({number})"),
  ...define("time", "makedate", "@({small}, {int})", "@({int}, {small})"),
  ...define("duration", "maketime", "@({int}, {small}, {number})"),
  ...define("bool", "sysdate", "(c_date < sysdate())", "(c_date > sysdate(3))"),
  ...define(
    "time",
    "adddate subdate date_add date_sub",
    "@({time}, interval + {small} {unit})",
    "@({any}, interval + {number} {unit})",
    "@({duration}, interval + {small} {unit})",
    "@({time}, interval {interval} {compoundUnit})",
    "@({any}, interval + {number} {compoundUnit})",
  ),
];
