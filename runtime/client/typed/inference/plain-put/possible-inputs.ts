/**
 * Inputs from which a schema may have made the fields that a plain `put` keeps. None is trusted:
 * `enclosing-rules.ts` uses one only if the schema makes exactly the value to be stored of it.
 */
import { isPackable, pack } from "../../built-ins.ts";
import { childrenOf, copyOf, fieldAt, type Path, tagOf, withFields } from "../../fields.ts";

const MAX_FIELDS = 10_000;
const MAX_CHARACTERS = 1000;
/** Fewer than a double has, which removes the rounding error of the computation. */
const DIGITS = 14;

/** The most recent inputs that one process has seen, by an id of what the schema made of them. */
export class KnownInputs {
  readonly #inputs = new Map<string, unknown>();

  add(id: string, input: unknown): void {
    if (!hasFewFields(input)) return;
    if (!isPackable(input) || JSON.stringify(pack(input).value).length > MAX_CHARACTERS) return;
    this.#inputs.delete(id);
    this.#inputs.set(id, copyOf(input));
    if (this.#inputs.size > MAX_FIELDS) this.#inputs.delete(this.#inputs.keys().next().value!);
  }

  get(id: string): unknown {
    return this.#inputs.get(id);
  }
}

/** An input need not be storable: it may contain itself, as an entity with its relations does. */
function hasFewFields(input: unknown): boolean {
  const fields = [input];
  for (const field of fields) {
    const isCollection = tagOf(field) === "Set" || tagOf(field) === "Map";
    for (const [, child] of childrenOf(isCollection ? [...(field as [])] : field))
      if (fields.push(child) > MAX_CHARACTERS) return false;
  }
  return true;
}

/** For a change of unit that has turned `given` into `made`: the number that gives `wanted`. */
const INVERSES: readonly ((given: number, made: number, wanted: number) => number)[] = [
  (given, made, wanted) => wanted / (made / given),
  (given, made, wanted) => Number((wanted / (made / given)).toPrecision(DIGITS)),
  (given, made, wanted) => wanted - (made - given),
];

/** Copies of `input`, of which the schema has made `result`, that may give `output` instead. */
export function possibleInputs(
  { input, result, output }: Readonly<Record<"input" | "result" | "output", unknown>>,
  kept: readonly Path[],
  knownAt: (path: Path) => unknown,
): readonly unknown[] {
  const computed = INVERSES.map((inverse) => {
    const fields = kept.map((path): readonly [Path, unknown] => {
      const [given, made, wanted] = [input, result, output].map((one) => fieldAt(one, path));
      if (made === wanted || ![given, made, wanted].every(isNumeric)) return [path, given];
      const number = inverse(Number(given), Number(made), Number(wanted));
      return [path, typeof given === "string" ? String(number) : number];
    });
    return withFields(input, fields);
  });
  const known = kept
    .map((path) => [path, knownAt(path)] as const)
    .filter(([, field]) => field !== undefined);
  if (known.length === 0) return computed;
  return [...computed.map((one) => withFields(one, known)), ...computed];
}

const isNumeric = (field: unknown): boolean =>
  (typeof field !== "object" || tagOf(field) === "Date") && !Number.isNaN(Number(field));
