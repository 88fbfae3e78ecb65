/**
 * JSON for the values that it lacks, where no schema tells their types. Such a value is an object
 * with one field that names the type, as `{"$date":"2027-01-01T00:00:00.000Z"}`. An object of the
 * user that looks the same is wrapped in `{"$object":…}`.
 */
import { typeOf, TYPES } from "../../client/typed/built-ins.ts";
import { contentOf, isPlain } from "../../client/typed/fields.ts";

type Fields = Readonly<Record<string, unknown>>;

const OBJECT = "$object";

interface Tag {
  /** The name of the tag's type in `TYPES`. */
  readonly type: string;
  /** Whether the type's conversion takes this content as it is meant. */
  readonly accepts: (content: unknown) => boolean;
}

const matching =
  (pattern: RegExp) =>
  (content: unknown): boolean =>
    typeof content === "string" && pattern.test(content);

export const isBase64 = (content: unknown): boolean =>
  typeof content === "string" && Buffer.from(content, "base64").toString("base64") === content;

export const isInteger: (content: unknown) => boolean = matching(/^-?\d+$/);

const ISO_DATE =
  /^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d{1,3}0*)?)?(?:Z|[+-]\d\d:\d\d))?$/;

/** ISO 8601. A time needs its zone, and `Date` would turn February 30 into a day of March. */
export function isDate(content: unknown): boolean {
  const day = typeof content === "string" ? ISO_DATE.exec(content)?.[1] : undefined;
  if (day === undefined || Number.isNaN(Date.parse(content as string))) return false;
  return day.slice(-2) <= "28" || new Date(day).toJSON().startsWith(day);
}

const TAGS: ReadonlyMap<string, Tag> = new Map<string, Tag>([
  ["$date", { type: "Date", accepts: (content) => content === null || isDate(content) }],
  ["$bigint", { type: "BigInt", accepts: isInteger }],
  ["$bytes", { type: "Uint8Array", accepts: isBase64 }],
  ["$buffer", { type: "Buffer", accepts: isBase64 }],
  ["$number", { type: "Number", accepts: matching(/^(NaN|-?Infinity|-0)$/) }],
  ["$undefined", { type: "Undefined", accepts: (content) => content === null }],
  ["$url", { type: "URL", accepts: (content) => URL.canParse(content as string) }],
  ["$regexp", { type: "RegExp", accepts: Array.isArray }],
  ["$set", { type: "Set", accepts: Array.isArray }],
  ["$map", { type: "Map", accepts: (content) => Array.isArray(content) && content.every(isPair) }],
]);
const TAG_OF_TYPE = new Map([...TAGS].map(([tag, { type }]) => [type, tag]));

const isPair = (item: unknown): boolean => Array.isArray(item) && item.length === 2;

export interface Tagging {
  /** Types in `TYPES` that are written as their bare text. */
  readonly bare?: ReadonlySet<string>;
  /** Called for an instance of another class, of which only the content is written. */
  readonly onInstance?: () => void;
}

/** Whether `tagged` would return an equal value. */
export function isJson(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  if (typeof value !== "object") return typeof value === "string" || typeof value === "boolean";
  if (value === null) return true;
  if (Array.isArray(value)) {
    for (const item of value) if (!isJson(item)) return false;
    return true;
  }
  if (!isPlain(value)) return false;
  for (const name in value) if (name[0] === "$" || !isJson(value[name])) return false;
  return true;
}

/** False if `untagged` would return an equal value. */
export function hasTag(json: unknown): boolean {
  if (Array.isArray(json)) return json.some(hasTag);
  if (!isPlain(json)) return false;
  for (const name in json) if (name[0] === "$" || hasTag(json[name])) return true;
  return false;
}

export function tagged(value: unknown, tagging: Tagging): unknown {
  if (Object.is(value, -0)) return { $number: "-0" };
  if (Array.isArray(value)) return Array.from(value, (item) => tagged(item, tagging));
  const type = typeOf(value);
  if (type !== undefined) {
    const content = tagged(TYPES.get(type)![0](value as never), tagging);
    return tagging.bare?.has(type) === true ? content : { [TAG_OF_TYPE.get(type)!]: content };
  }
  if (typeof value !== "object" || value === null) return value;
  if (!isPlain(value)) {
    tagging.onInstance?.();
    return tagged(contentOf(value), tagging);
  }
  const present = Object.entries(value).filter(
    ([, field]) => field !== undefined && typeof field !== "function",
  );
  const fields = Object.fromEntries(present.map(([name, field]) => [name, tagged(field, tagging)]));
  return tagIn(fields) === undefined ? fields : { [OBJECT]: fields };
}

/** The inverse of `tagged`. It leaves `json` as it is, and throws for a tag's wrong content. */
export function untagged(json: unknown): unknown {
  if (Array.isArray(json)) return json.map(untagged);
  if (!isPlain(json)) return json;
  const tag = tagIn(json);
  if (tag === undefined) return untaggedFields(json);
  const content = json[tag];
  if (tag === OBJECT && isPlain(content)) return untaggedFields(content);
  const known = TAGS.get(tag);
  if (known?.accepts(content) !== true)
    throw new Error(`${JSON.stringify(content).slice(0, 60)} is no valid content of ${tag}`);
  return TYPES.get(known.type)![1](untagged(content) as never);
}

const untaggedFields = (json: Fields): Fields =>
  Object.fromEntries(Object.entries(json).map(([name, field]) => [name, untagged(field)]));

function tagIn(fields: Fields): string | undefined {
  const [name, other] = Object.keys(fields);
  return other === undefined && (name === OBJECT || TAGS.has(name!)) ? name : undefined;
}
