/**
 * Errors and warnings for common mistakes in the arguments of a subspace. Calls that an earlier
 * release has accepted only get a warning.
 */
import { nearestName } from "../../../engine/base/spelling.ts";
import { isAbsent, isObject, misuse } from "../../../engine/client/arguments.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { entriesWithoutGetters } from "./fields.ts";
import type { SubspaceRange } from "./subspace-types.ts";

const USE_T = "call it inside client.transaction(async (t) => ...), and pass t";

/** Untyped callers leave out the first argument, or pass a client where a transaction is needed. */
export function checked<Target>(target: Target, method: string): Target {
  if (isObject(target) && typeof target[method] === "function") return target;
  const problem = isObject(target) ? problemOfTarget(target, method) : undefined;
  if (problem !== undefined) throw new ClientError("misuse", `${method}() needs ${problem}`);
  return misuse("the first argument", `a transaction or client that has ${method}()`, target);
}

function problemOfTarget(
  target: Readonly<Record<string, unknown>>,
  method: string,
): string | undefined {
  if (typeof target["transaction"] === "function") return `a transaction, not a client: ${USE_T}`;
  if (isObject(target["client"])) return "the `client` of what open() returns";
  if (method === "watch" && typeof target["get"] === "function")
    return "a client, not a transaction or snapshot";
  return undefined;
}

const warn = (message: string): void => process.emitWarning(message, "RutileWarning");

/** A program may make a subspace for each request. */
const warnedFields = new Set<string>();

/** Other unknown fields may be a program's own. */
export function warnOfIgnoredFields(declaration: object): void {
  for (const [name, value] of entriesWithoutGetters(declaration)) {
    const remedy =
      name === "key" || name === "value" || isAbsent(value) ? undefined : remedyFor(name);
    if (remedy === undefined || warnedFields.has(remedy)) continue;
    warnedFields.add(remedy);
    warn(`subspace ignores the field ${JSON.stringify(name)}: ${remedy}`);
  }
}

function remedyFor(field: string): string | undefined {
  if (/^(?:expir|ttl)/i.test(field)) return "pass expireInMs to each put or insert";
  if (/^(?:schema|validat)/i.test(field) && !/version/i.test(field))
    return "pass the schema as `value`";
  if (/^(?:index|indexes|indices)$/i.test(field)) return "declare it with collection() instead";
  const meant = nearestName(field, ["output", "version"]);
  return meant === undefined || meant === field ? undefined : `use \`${meant}\``;
}

const BOUNDS = ["prefix", "start", "end"] as const;

/**
 * The variable of such a bound may be missing by mistake. `warned` has the names of the bounds that
 * have had their warning, and gets the new ones.
 */
export function warnOfUndefinedBounds(options: SubspaceRange<any>, warned: Set<string>): void {
  const isWhole = BOUNDS.every((name) => isAbsent(options[name]));
  for (const name of BOUNDS) {
    const bound: unknown = options[name];
    if (!(name in options) || !isAbsent(bound) || warned.has(name)) continue;
    warned.add(name);
    const range = isWhole ? "the whole subspace" : "all keys within its other bounds";
    warn(
      `clear() deletes ${range}, because ${name} is ${String(bound)}. ` +
        "If that is intended, leave the option out",
    );
  }
}
