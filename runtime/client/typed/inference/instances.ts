/**
 * No format holds an instance of an application's class. If the schema cannot make it again from
 * its properties or its `toJSON()`, the input of that field is stored instead.
 */
import { isPackable } from "../built-ins.ts";
import type { Format } from "../envelope.ts";
import { childrenOf, isPlain, fieldAt, type Path, pathText, tagOf } from "../fields.ts";
import type { StandardSchema } from "../schema.ts";
import { type StoredOutput, storeOutput, type Write } from "./stored-output.ts";

type Fields = readonly (readonly [Path, unknown])[];

/** `inputs` are the paths at which the bytes hold the input. */
export function storeWithInstances(
  schema: StandardSchema,
  format: Format,
  write: Write,
): StoredOutput & { readonly inputs: readonly Path[] } {
  let refusal: unknown;
  for (const fields of inputsToTry(write)) {
    try {
      const result = storeOutput(schema, format, write, fields);
      const stored = fields.filter(([, field]) => field !== undefined);
      if (result !== undefined) return { ...result, inputs: stored.map(([path]) => path) };
    } catch (error) {
      refusal ??= error;
    }
  }
  const [path] = madeInstances(write, []);
  throw path === undefined && refusal instanceof Error ? refusal : cannotHold(write, path ?? []);
}

function madeInstances(write: Write, path: Path): readonly Path[] {
  const field = fieldAt(write.output, path);
  if (isPackable(field) || (write.hasInput && field === fieldAt(write.input, path))) return [];
  const children = childrenOf(field);
  if (children.length === 0) return [path];
  return children.flatMap(([name]) => madeInstances(write, [...path, name]));
}

/** Ever more of the input, beginning with none. */
function* inputsToTry(write: Write): Generator<Fields> {
  const instances = madeInstances(write, []);
  // A read may make such an instance wrongly without that being noticed, so it needs all its input.
  const hidden =
    write.isReproduced && !write.hasInput
      ? []
      : instances.filter((at) => hasHiddenState(fieldAt(write.output, at)));
  if (hidden.length === 0) yield [];
  if (!write.hasInput) return;
  const { input, output } = write;
  const inputAt = (paths: readonly Path[]): Fields => paths.map((at) => [at, fieldAt(input, at)]);
  const nearest = (path: Path): Path =>
    path.length === 0 || fieldAt(input, path) !== undefined ? path : nearest(path.slice(0, -1));
  if (instances.length === 0) return;
  // An instance may be one of several that were made of one field, as by a split.
  const own = unique(
    instances.map((at) =>
      isPlain(fieldAt(input, nearest(at))) && !hasHiddenState(fieldAt(output, at))
        ? at
        : nearest(at),
    ),
  );
  yield inputAt(own);
  // An instance under a new name was made of fields that the output lacks, or of its whole parent.
  let sources = unique(instances.map(nearest));
  const removed = sources
    .filter((at) => isPlain(fieldAt(output, at)))
    .flatMap((at) => childrenOf(fieldAt(input, at)).map(([name]) => [...at, name]))
    .filter((at) => fieldAt(output, at) === undefined);
  yield inputAt([...own, ...removed]);
  for (
    let depth = sources.reduce((most, at) => Math.max(most, at.length), 0);
    depth >= 0;
    depth--
  ) {
    sources = unique(sources.map((at) => at.slice(0, depth)));
    yield inputAt(sources);
  }
}

/** Two such instances may differ although their properties are equal. */
function hasHiddenState(instance: unknown): boolean {
  if (typeof instance !== "object" || instance === null || "toJSON" in instance) return false;
  if (["Set", "Map"].includes(tagOf(instance))) return false;
  for (
    let type: unknown = instance.constructor;
    typeof type === "function";
    type = Object.getPrototypeOf(type)
  )
    if (Function.prototype.toString.call(type).includes("this.#")) return true;
  return Object.keys(instance).length === 0;
}

const unique = (paths: readonly Path[]): readonly Path[] => [
  ...new Map(paths.map((path) => [JSON.stringify(path), path])).values(),
];

function cannotHold({ output, hasInput }: Write, path: Path): Error {
  const field = fieldAt(output, path) as { readonly constructor?: { readonly name?: string } };
  const what = `the ${field?.constructor?.name ?? tagOf(field)} that the schema makes of ${pathText(path)}`;
  const remedies = [
    ...(hasInput ? [] : ["write its input with putInput()"]),
    "let the schema return plain data",
    "give the class a toJSON() that returns the schema's input",
    "or pass your own { encode, decode }",
  ];
  return new Error(`the codec cannot hold ${what}: ${remedies.join(", ")}`);
}
