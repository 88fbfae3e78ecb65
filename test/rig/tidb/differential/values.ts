/** SQL literals of each sort: mostly edge values, and some drawn at random. */
import type { Random } from "./random.ts";

export type Literal = (random: Random) => string;

const quote = (text: string): string => `'${text.replace(/['\\]/g, "\\$&")}'`;
const digits = (random: Random, most: number): string =>
  Array.from({ length: 1 + random.below(most) }, () => random.below(10)).join("");
const sign = (random: Random): string => (random.percent(30) ? "-" : "");
const two = (value: number): string => String(value).padStart(2, "0");
const clock = (random: Random, hours: number): string =>
  `${two(random.below(hours))}:${two(random.below(60))}:${two(random.below(60))}.${digits(random, 6)}`;

function oneOf(items: readonly string[]): Literal {
  return (random) => random.pick(items);
}
/** Each argument is a list, separated by spaces. */
export const words = (...lists: string[]): Literal => oneOf(lists.join(" ").split(" "));
/** Each argument is a list, separated by bars. */
export const strings = (...lists: string[]): Literal =>
  oneOf(lists.join("|").split("|").map(quote));
export function either(...literals: Literal[]): Literal {
  return (random) => random.pick(literals)(random);
}

export const small: Literal = words("0 1 1 2 2 3 4 5 7 10 16 36 59 64 -1 -2 -10");

export const integer: Literal = either(
  small,
  words(
    "127 -128 255 65535 2147483647 -2147483648 4294967296 9007199254740991 9007199254740993",
    "9223372036854775807 -9223372036854775808 9223372036854775808 18446744073709551615",
    "101 691231 700101 20240229 20230229 20240229235959 991231235959 8385959 8390000 738000",
  ),
  (random) => sign(random) + digits(random, 10),
);

export const decimal: Literal = either(
  words(
    "0.0 0.5 -0.5 1.0 1.5 2.5 -2.5 0.001 99999999.99 9223372036854775807.5 -9223372036854775808.5",
    "18446744073709551615.5 20240229235959.9999995 123456.789 1710054000.5 0.000000000000000001",
    "99999999999999999999999999999999999.999999999999999999999999999999",
  ),
  (random) => `${sign(random)}${digits(random, 4)}.${digits(random, 4)}`,
  (random) => `${sign(random)}${digits(random, 20)}.${digits(random, 20)}`,
);

export const real: Literal = either(
  words(
    "0e0 1e0 -1e0 0.5e0 -0.5e0 1.5e0 2.5e0 0.1e0 1e-7 1e15 1e16 1e21 3.4e38 1e-300 -1e300",
    "1.7976931348623157e308 9223372036854775808e0 18446744073709551616e0 20240229.5e0",
  ),
  (random) => `${sign(random)}0.${digits(random, 17)}e${random.below(8) - 1}`,
);

export const ascii: Literal = strings(
  "| |a|A|a |a\t| a|ab|AB|abc|aBc  |b|z|ss|a%c|a_c|a\\c|a,b,c|0|12|ff",
);

export const chinese: Literal = either(ascii, strings("中文|中|啊|座|é|ü|Ω|ω|中a文 "));

export const text: Literal = either(
  ascii,
  chinese,
  strings("ß|ä|Ä|É|æ|ǅ|İ|ı|ſ|Я|я|ﬁ|한|😀|😃a|a\0|a\nb|ΑΣ"),
);

export const binary: Literal = either(
  text,
  words("x'00' x'ff' x'6100' x'c3' x'e4b8' x'0a00000078'"),
);

export const numeral: Literal = either(
  strings(
    "| 1|1 |+1|-0|-|.|.5|-.5|1.|1e|1e2|1E-2|1.5e1x|12abc|abc|0x1f|1,5|1e30|1e400|-1e400|007",
    "99999999999999999999|-99999999999999999999",
  ),
  (random) => quote(either(integer, decimal, real)(random)),
);

/** With the changes of offset in New York and on Lord Howe Island. */
export const datetime: Literal = either(
  strings(
    "0000-00-00|2024-00-00|2024-02-00 10:00:00|0001-01-01|1000-01-01|1969-12-31 23:59:59",
    "1970-01-01 00:00:01|1999-12-31 23:59:59.999999|2000-02-29|2021-01-03|2024-12-30 12:00:00",
    "2024-01-31 00:00:00.5|2038-01-19 03:14:07|9999-12-31 23:59:59.4|2024-03-10 02:30:00",
    "2024-03-10 01:59:59.9|2024-11-03 01:30:00|2024-10-06 02:15:00|2024-04-07 01:45:00",
  ),
  (random) =>
    `'${1965 + random.below(80)}-${two(1 + random.below(12))}-${two(1 + random.below(28))} ${clock(random, 24)}'`,
);

export const duration: Literal = either(
  strings(
    "00:00:00|838:59:59|-838:59:59|23:59:59.999999|24:00:00|-00:00:00.5|-00:00:01.5|12:00:00",
  ),
  (random) => `'${sign(random)}${clock(random, 50)}'`,
);

export const timeText: Literal = either(
  datetime,
  duration,
  strings(
    "|x|240229|20240229|20240229.1030|2402291030|2402291030.5|240229103059.25|20240229103059",
    "24-2-9|70/1/1 1.2.3|2024.02.29|2023-02-29|2024-13-01|2024-02-29 24:00:00|2024-02-29 10",
    "2024-02-29T10:30:59Z|2024-02-29 10:30:59.5+05:30|2024-02-29 10:30:59-0800| 2024-02-29 ",
    "2024-02-29 10:30:59+15:00|2024-02-29 10:30:59.12x|2024-02-29 10:30:59 1|2024-02|1 2:3:4",
    "35 00|1:2|1:|12:60|839:00:00|- 1 : 2|1234.5|10:30x",
  ),
);

const jsonScalar: Literal = words(
  "null true false 0 1 1.0 -1 2 2.5 1e20 1e-20 9223372036854775807 18446744073709551615",
  String.raw`"" "a" "A" "12" "-1.5x" "2024-02-29" "10:30:59.5" "é\n\"" "\ud83d\ude00\u2028"`,
);

function document(random: Random, depth: number): string {
  if (depth === 0 || random.percent(35)) return jsonScalar(random);
  const children = Array.from({ length: random.below(4) }, () => document(random, depth - 1));
  if (random.percent(50)) return `[${children.join(", ")}]`;
  const members = children.map(
    (child) => `"${random.pick(["a", "a", "b", "aa", "c d"])}":${child}`,
  );
  return `{${members.join(",")}}`;
}

export const json: Literal = (random) => quote(document(random, 3));

export const exactPath: Literal = strings(
  '$|$.a|$.b|$.a.a|$."c d"|$[0]|$[1]|$[5]|$[last]|$[last - 1]|$[0].a|$.a[1]|$[0][0]| $ . aa',
);

export const path: Literal = either(
  exactPath,
  strings("$.*|$[*]|$**.a|$**[0]|$[*].a|$[0 to 1]|$[1 to last]|$.*[*]|$**.*|a|$.|$[2 to 1]|$**"),
);

export const vector: Literal = either(
  strings("[0,0,0]|[1,2,3]|[-1,-2,-3]|[1e-20,0.1,1e15]"),
  (random) =>
    `'[${[0, 1, 2].map(() => `${sign(random)}${random.below(9)}.${digits(random, 8)}`).join(",")}]'`,
);

export const uuid: Literal = strings(
  "6ccd780c-baba-1026-9564-5b8c656024db|f47ac10b-58cc-4372-a567-0e02b2c3d479",
  "1ef21d2f-1207-6660-8c4f-419efbd44d48|019b1440-87b7-7380-ab00-ce413e795004",
  "5F13F854D74A11F09B7A0AE0156BD76B|{5f13f854-d74a-11f0-9b7a-0ae0156bd76b}",
);
