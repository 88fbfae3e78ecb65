/** The fields in which the two replies to one step differ. */
import {
  type Exchange,
  isList,
  isObject,
  type Json,
  type JsonObject,
  show,
  type Step,
  titleOf,
} from "./steps.ts";

export interface Difference {
  readonly step: Step;
  /** The names down to the field, joined with dots. The items of a list have the list's path. */
  readonly path: string;
  readonly tikv: Json | undefined;
  readonly rutile: Json | undefined;
  /** The messages that have the field. */
  readonly parents: { readonly tikv: JsonObject; readonly rutile: JsonObject };
  readonly replies: { readonly tikv: JsonObject; readonly rutile: JsonObject };
  /** The earlier steps of the case, with TiKV's replies. */
  readonly earlier: readonly Exchange[];
}

/** Texts for people. Both replies must have one, in any words. */
const FREE_TEXT = /(^|\.)(abort|retryable|error|otherError|msg|requiredVersion)$/;
/** The text beside a status or a typed error, which may be missing. */
const REMARK = /(^|\.)(message|serverIsBusy\.reason)$/;

export const differencesOf = (
  earlier: readonly Exchange[],
  tikv: Exchange,
  rutile: JsonObject,
): Difference[] =>
  [...fieldsThatDiffer("", tikv.reply, rutile, { tikv: {}, rutile: {} })].map((field) => ({
    ...field,
    step: tikv.step,
    replies: { tikv: tikv.reply, rutile },
    earlier,
  }));

/** Equal for differences that probably have one cause. */
export function signatureOf({ step, path, tikv, rutile }: Difference): string {
  const sortOf = (value: Json | undefined): string => {
    if (isList(value)) return isList(tikv) && isList(rutile) ? "other length" : "list";
    if (isObject(value)) return "message";
    const isName =
      value === undefined || step.kind !== "store" || /^[A-Z]\w+$/.test(show(value).slice(1, -1));
    return isName ? show(value) : "value";
  };
  return `${titleOf(step)}, ${path}: ${sortOf(tikv)} / ${sortOf(rutile)}`;
}

function* fieldsThatDiffer(
  path: string,
  tikv: Json | undefined,
  rutile: Json | undefined,
  parents: Difference["parents"],
): Generator<Pick<Difference, "path" | "tikv" | "rutile" | "parents">> {
  if (isObject(tikv) && isObject(rutile)) {
    for (const name of [...new Set([...Object.keys(tikv), ...Object.keys(rutile)])].sort())
      yield* fieldsThatDiffer(path === "" ? name : `${path}.${name}`, tikv[name], rutile[name], {
        tikv,
        rutile,
      });
  } else if (isList(tikv) && isList(rutile) && tikv.length === rutile.length) {
    for (const [i, item] of tikv.entries()) yield* fieldsThatDiffer(path, item, rutile[i], parents);
  } else {
    const areTexts = typeof tikv === "string" && typeof rutile === "string" && FREE_TEXT.test(path);
    if (tikv !== rutile && !areTexts && !REMARK.test(path)) yield { path, tikv, rutile, parents };
  }
}
