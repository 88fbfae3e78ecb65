/**
 * What a collection accepts as its transaction, snapshot or client. It reaches below their public
 * methods, so it would bypass a program's wrapper, such as one that encrypts values.
 */
import { ClientError } from "../errors.ts";
import { INTERNALS, type ReaderInternals } from "../reads/internals.ts";

/** The methods through which keys and values pass. */
const DATA_METHODS = [
  "get",
  "getWithCommitTs",
  "getForUpdate",
  "batchGet",
  "scan",
  "put",
  "insert",
  "delete",
  "lockKeys",
];

const USE_CODEC = "To convert values, as for encryption, give the collection a codec";
const WRAPPED = `a wrapper or proxy: pass the object that Rutile has given you. ${USE_CODEC}`;
const OTHER_RELEASE =
  "a wrapper, or an object of another release of Rutile: pass the object that Rutile has given you, and import the client and `collection` from one release";

/** Throws `misuse` unless `target` is an unchanged object of some copy of this release. */
export function internalsOf(target: object): ReaderInternals<never> {
  // A proxy would bind the method to the object behind it, so it is taken from the prototype.
  const method: unknown = Object.getPrototypeOf(target)?.[INTERNALS];
  if (typeof method !== "function") throw refusal(OTHER_RELEASE);
  let internals: ReaderInternals<never>;
  try {
    internals = method.call(target) as ReaderInternals<never>;
  } catch (error) {
    // Only the object itself has the private fields.
    throw error instanceof ClientError ? error : refusal(WRAPPED);
  }
  // A simulation replaces the methods, to record their calls.
  if (internals.cluster.ports.instrument !== undefined) return internals;
  for (const name of DATA_METHODS)
    if (Object.hasOwn(target, name) && isReplaced(target, name))
      throw refusal(`${replaced(name)} ${USE_CODEC}`);
  return internals;
}

/** The mocks of `node:test` restore a method as an own property. */
const isReplaced = (target: object, name: string): boolean =>
  Reflect.get(target, name) !== Reflect.get(Object.getPrototypeOf(target) as object, name);

const replaced = (name: string): string =>
  `a wrapper, because its method ${name} has been replaced: restore it, and in a test spy on the collection instead.`;

const refusal = (what: string): ClientError =>
  new ClientError("misuse", `the first argument of a collection's call is ${what}`);
