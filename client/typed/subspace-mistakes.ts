/** Errors for common mistakes in the arguments of a subspace. */
import { nearestName } from "../../engine/base/spelling.ts";
import { isAbsent, isObject, misuse } from "../core/arguments.ts";
import { ClientError } from "../core/errors.ts";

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

const FIELDS = ["key", "value", "output", "version", "migrations"];

/** A subspace would not do what such a field says. */
export function refuseUnknownFields(declaration: Readonly<Record<string, unknown>>): void {
  for (const name of Object.keys(declaration)) {
    if (FIELDS.includes(name) || isAbsent(declaration[name])) continue;
    const problem = `a subspace has no field ${JSON.stringify(name)}`;
    throw new ClientError("misuse", `${problem}: ${remedyFor(name)}`);
  }
}

function remedyFor(field: string): string {
  if (/^(?:expir|ttl)/i.test(field)) return "pass expireInMs to each put or insert";
  if (/^(?:schema|validat)/i.test(field) && !/version/i.test(field))
    return "pass the schema as `value`";
  if (/^(?:index|indexes|indices|writeAs)$/i.test(field))
    return "declare it with collection() instead";
  const meant = nearestName(field, FIELDS);
  return meant === undefined ? `its fields are ${FIELDS.join(", ")}` : `use \`${meant}\``;
}
