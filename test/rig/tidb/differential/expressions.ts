/**
 * Random expressions. Most arguments have the sort that a function expects; some have any other.
 */
import { type Template, TEMPLATES } from "./functions.ts";
import type { Random } from "./random.ts";
import { COLUMNS } from "./table.ts";
import * as values from "./values.ts";

export interface Generator {
  /** Reads at least one column. `depth` limits the nesting of functions. */
  readonly expression: (sort: string, depth: number) => string;
  readonly call: (template: Template, depth: number) => string;
}

/** Arguments that are always literals or keywords. */
const FIXED: Readonly<Record<string, values.Literal>> = {
  path: values.path,
  exactPath: values.exactPath,
  bits: values.words("0 224 256 384 512 1 null"),
  position: values.words("1 1 1 2 0"),
  like: values.strings("%|_|a%|%A|%b%|a_c|a\\%c|a\\_c|__|%\\|中%|_文|%ss%|e|a |"),
  regexp: values.either(
    values.strings("a|^a|c$|[a-c]+|.|\\d+|\\s|(a)(b)?|b*|[[:upper:]]|中|É|^.{2}$|("),
    values.words("'a|b'"),
  ),
  matchType: values.strings("|i|c|m|s|ic"),
  format: values.strings(
    "%Y-%m-%d %H:%i:%s.%f|%a %b %c %D %e %j %M %W %w %y|%h %I %k %l %p %r %S %T",
    "%U %u %V %v %X %x|%% %q é%||0",
  ),
  interval: values.strings("1|1:2|-1 2|1.5|1 2:3|-1 2:3:4|1 2:3:4.5|100-100|x||1.0000001"),
  unit: values.words("microsecond second minute hour day week month quarter year"),
  compoundUnit: values.words(
    "second_microsecond minute_microsecond minute_second hour_microsecond hour_second",
    "hour_minute day_microsecond day_second day_minute day_hour year_month",
  ),
};

const SCALARS = [
  "small",
  "int",
  "real",
  "decimal",
  "text",
  "text",
  "time",
  "duration",
  "json",
  "hybrid",
];

/** The sorts of columns that serve as each sort of argument. */
const SERVED_BY: Readonly<Record<string, readonly string[]>> = {
  any: [...SCALARS, "numeral", "timeText"],
  bool: ["small"],
  number: ["small", "int", "int", "real", "real", "decimal", "decimal", "numeral"],
  time: ["time", "time", "timeText"],
  duration: ["duration", "duration", "timeText"],
  json: ["json", "json", "json", "jsonText"],
};

const NEVER_MIXED = new Set(["json", "vector"]);

export function generator(random: Random): Generator {
  const ofSort = (sort: string): typeof COLUMNS => COLUMNS.filter((column) => column.sort === sort);
  // TiDB rejects most mixes of collations, so a query keeps mainly to one text column.
  const mainText = random.pick(ofSort("text"));

  function argument(wanted: string, depth: number, mayBeLiteral: boolean): string {
    const sort = !NEVER_MIXED.has(wanted) && random.percent(12) ? "any" : wanted;
    const narrow = random.pick(SERVED_BY[sort] ?? [sort]);
    if (depth > 0 && random.percent(sort === "bool" ? 90 : 60)) {
      const fitting = TEMPLATES.filter((template) =>
        [sort, narrow, "same"].includes(template.sort),
      );
      const template = random.pick(fitting);
      return call(template, depth, template.sort === "same" ? narrow : undefined);
    }
    const column = narrow === "text" && random.percent(85) ? mainText : random.pick(ofSort(narrow));
    if (!mayBeLiteral || random.percent(55)) return column.name;
    return random.percent(5) ? "null" : column.literal(random);
  }

  function call(
    template: Template,
    depth: number,
    same = random.pick([...SCALARS, "vector"]),
  ): string {
    let count = 0;
    return random
      .pick(template.forms)
      .replace(
        /\{(\w+)\}/g,
        (_, sort: string) =>
          FIXED[sort]?.(random) ?? argument(sort === "same" ? same : sort, depth - 1, count++ > 0),
      );
  }

  return { call, expression: (sort, depth) => argument(sort, depth, false) };
}
