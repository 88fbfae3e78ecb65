/**
 * Lets a later version of a collection import an export. Each line has its version. A migration
 * expects a date where the line has only text, and the schema that knew so is gone by then. So the
 * line's `tags` name those types, in the shape of the value.
 */
import { isPlain, pathText, findFields } from "../../../../client/typed/fields.ts";
import { formatCodecOf } from "../../../../client/typed/format-codec.ts";
import { migrate, migrationsOf, stepsFrom } from "../../../../client/typed/migrations.ts";
import { validated } from "../../../../client/typed/schema.ts";
import { allUnknown } from "../../../../client/typed/stored-objects.ts";
import { codecOf } from "../../../../client/typed/subspace-values.ts";
import { EXIT } from "../../../common/failure.ts";
import type { LoadedCollection } from "../../../collections/load.ts";
import { tagged } from "../../../collections/tagged-json.ts";
import { usage } from "../../live/input.ts";
import { LineError } from "../reader.ts";
import type { Fields } from "../record.ts";
import { listed, optionText } from "./bad-lines.ts";

/** What an export writes for a date, a big integer, or bytes whose base64 has padding. */
const MAY_BE_TYPED = /^(?:[+-]?\d{4,6}-\d\d-\d\dT[\d:.]{12}Z|0|-?[1-9]\d*|[\w+/]+==?)$/;

/** `json` is what `valueToJson` has made of `value`. Undefined if it has all its tags. */
export const tagsOf = (value: unknown, json: unknown): unknown =>
  json === value ? undefined : missingTags(tagged(value, {}), json);

function missingTags(full: unknown, json: unknown): unknown {
  if (typeof full !== "object" || full === null) return undefined;
  if (typeof json !== "object" || json === null) return Object.keys(full)[0];
  const inner = Object.entries(full)
    .map(([name, field]) => [name, missingTags(field, (json as Fields)[name])] as const)
    .filter(([, tags]) => tags !== undefined);
  return inner.length === 0 ? undefined : Object.fromEntries(inner);
}

/** The inverse of `tagsOf`. */
export function withTags(json: unknown, tags: unknown): unknown {
  if (typeof tags === "string") return typeof json === "string" ? { [tags]: json } : json;
  if (!isPlain(tags)) return json;
  const inner = (name: string | number, field: unknown): unknown =>
    Object.hasOwn(tags, name) ? withTags(field, tags[name]) : field;
  if (Array.isArray(json)) return json.map((item, at) => inner(at, item));
  if (!isPlain(json)) return json;
  return Object.fromEntries(
    Object.entries(json).map(([name, field]) => [name, inner(name, field)]),
  );
}

/** The version of a line, which has `recorded` in its field. */
export function versionOfLine(
  { declaration, name }: LoadedCollection,
  recorded: unknown,
  fromVersion: number | undefined,
  line: number,
): number {
  const { version } = declaration.layout.codec;
  const stop = (text: string): never => {
    throw new LineError(EXIT.refused, `line ${line}: ${text}`);
  };
  if (recorded === undefined) {
    if (fromVersion !== undefined) return fromVersion;
    if (version === 1 && Object.keys(declaration.declared.migrations ?? {}).length === 0) return 1;
    stop(
      `the record has no version, as in an export of 0.14.0, so it may need migrations: add --from-version with the version that ${name} had when the file was written (it has ${version} now)`,
    );
  }
  if (!Number.isSafeInteger(recorded) || (recorded as number) < 0)
    usage("version must be a whole number");
  if ((recorded as number) > version)
    stop(
      `the record has version ${recorded as number}, but ${name} declares ${version}: use the declaration that has exported it`,
    );
  return recorded as number;
}

/** Throws if a text of an export without `tags` may have had another type. */
export function refuseUntyped(json: unknown, isStated: (field: string) => boolean): void {
  const paths = findFields(json, (one) => typeof one === "string" && MAY_BE_TYPED.test(one));
  const path = paths.find(
    (one) => !isStated(String(one[0])) && !one.some((step) => String(step).startsWith("$")),
  );
  if (path === undefined) return;
  usage(
    `the migrations need the type of ${pathText(path)}, which may be a text, a date, a bigint or bytes: add ${optionText("--types", path.length === 1 ? `${path[0]}=TYPE` : "*=string")}, or import with the old declaration and then run ctl migrate`,
  );
}

/** As a read converts a stored value of the version `from`. */
export function migrated(
  { declaration: { declared }, schema, json }: LoadedCollection,
  old: unknown,
  from: number,
  dropsFields: boolean,
): unknown {
  if (formatCodecOf(codecOf<unknown, unknown>(declared.value)) === undefined)
    usage(
      `the record has version ${from}, and the migrations get values only through the collection's own codec: import with the old declaration, and then run ctl migrate`,
    );
  const migrations = migrationsOf({
    version: declared.version ?? 1,
    migrations: declared.migrations,
  })!;
  const value = json.revived(migrate(stepsFrom(migrations, from, false), old));
  if (schema === undefined) return value;
  const result = validated(schema, value);
  const stripped = dropsFields ? [] : allUnknown({ stored: value, value: result });
  if (stripped.length > 0)
    usage(
      `the migration returns fields that the schema does not know: ${listed(stripped)}. To keep them, add them to the schema. To leave them out, add --drop-fields`,
    );
  return result;
}
