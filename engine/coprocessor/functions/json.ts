/** JSON functions. SQL's NULL as a document or path gives NULL; as a value it is JSON's null. */
import type { EvalBudget } from "../evaluation/budget.ts";
import { warn } from "../evaluation/context.ts";
import type { Call, Signature, Signatures } from "../expression/expression.ts";
import { argument, binary, operand, signature, unary } from "../expression/signature.ts";
import { JSON_BYTE_WORK } from "../evaluation/work.ts";
import { childCount, isContainer, isObject, NODE_WORK, rootOf, typeName } from "../json/binary.ts";
import type { JsonMember, JsonNode } from "../json/binary.ts";
import { arrayNode, checkDepth, documentOf, NULL_NODE, objectNode } from "../json/builder.ts";
import { contains, isEqual } from "../json/compare.ts";
import {
  appendAt,
  asElements,
  insertAt,
  mergePatch,
  mergePreserving,
  removeAt,
  replaceAt,
  setAt,
} from "../json/editing.ts";
import type { Edit } from "../json/editing.ts";
import { nullKey } from "../json/errors.ts";
import { exactPath, isExact, parsePath, select } from "../json/path.ts";
import type { Path } from "../json/path.ts";
import { isValidJson, unquote } from "../json/text.ts";
import type { Bytes, Columns } from "../types/value.ts";

type Read<T> = (columns: Columns, row: number) => T;

const DEPRECATED_SYNTAX = 1681;
const PATH_BYTE_WORK = 256;

export const JSON_FUNCTIONS: Signatures = {
  JsonTypeSig: unary("json", "bytes", (json) => typeName(rootOf(json))),
  JsonUnquoteSig: unary("bytes", "bytes", unquote),
  JsonValidJsonSig: unary("json", "int", () => 1),
  JsonValidStringSig: unary("bytes", "int", (text) => Number(isValidJson(text))),
  JsonValidOthersSig: signature("int", (call) => {
    const { at } = operand(call, 0);
    return (columns, row) => (at(columns, row) === null ? null : 0);
  }),
  JsonMemberOfSig: binary("json", "json", "int", (value, array, { context: { budget } }) => {
    const [wanted, root] = [rootOf(value), rootOf(array)];
    if (isContainer(root)) budget.charge(NODE_WORK * childCount(root));
    return Number(asElements(root).some((element) => isEqual(element, wanted, budget)));
  }),
  JsonLengthSig: inspecting(1, (target) => (isContainer(target) ? childCount(target) : 1)),
  JsonContainsSig: inspecting(2, (target, [candidate], budget) =>
    Number(contains(target, candidate!, budget)),
  ),

  JsonExtractSig: withPaths((root, paths, budget) => {
    if (paths.length === 1 && isExact(paths[0]!)) return select(root, paths[0], budget)[0] ?? null;
    const found = paths.flatMap((path) => select(root, path, budget));
    for (const { body } of found) budget.charge(body.length);
    return found.length === 0 ? null : arrayNode(found);
  }),
  JsonRemoveSig: withPaths((root, paths, budget) =>
    paths.reduce((node, path) => removeAt(node, exactPath(path), budget), root),
  ),
  JsonSetSig: editing(setAt),
  JsonInsertSig: editing(insertAt),
  JsonReplaceSig: editing(replaceAt),
  JsonArrayAppendSig: editing(appendAt),

  JsonArraySig: combining((values, { context }) =>
    checkDepth(arrayNode(values.map((value) => value ?? NULL_NODE)), context.budget),
  ),
  JsonObjectSig: returningJson((call) => {
    const readers = positions(call, 0, 2).map((i): Read<JsonMember> => {
      const readKey = argument(call, i, "bytes");
      const readValue = nodeArgument(call, i + 1);
      return (columns, row) => {
        const key = readKey(columns, row);
        if (key === null) throw nullKey();
        return [key, readValue(columns, row) ?? NULL_NODE];
      };
    });
    return (columns, row) =>
      checkDepth(objectNode(readers.map((read) => read(columns, row))), call.context.budget);
  }),
  JsonMergeSig: merging((values, { context }) => {
    if (!values.every((value) => value !== null)) return null;
    warn(
      context,
      DEPRECATED_SYNTAX,
      "JSON_MERGE is deprecated and will be removed in a future release.",
    );
    return mergePreserving(values);
  }),
  // A patch that is no object replaces its target, even an unknown one.
  JsonMergePatchSig: merging(([first = null, ...patches]) =>
    patches.reduce(
      (target, patch) =>
        patch !== null && isObject(patch) ? target && mergePatch(target, patch) : patch,
      first,
    ),
  ),
};

function returningJson(build: (call: Call) => Read<JsonNode | null>): Signature {
  return signature("json", (call) => {
    const read = build(call);
    return (columns, row) => {
      const node = read(columns, row);
      return node && documentOf(node);
    };
  });
}

/** `f(value, ...)` */
function combining(apply: (values: (JsonNode | null)[], call: Call) => JsonNode | null): Signature {
  return returningJson((call) => {
    const readers = call.args.map((_, i) => nodeArgument(call, i));
    return (columns, row) =>
      apply(
        readers.map((read) => read(columns, row)),
        call,
      );
  });
}

/** Each value is merged with the result of all before it. */
function merging(apply: (values: (JsonNode | null)[], call: Call) => JsonNode | null): Signature {
  return combining((values, call) => {
    let bytes = 0;
    for (const value of values) {
      bytes += value?.body.length ?? 0;
      call.context.budget.charge(JSON_BYTE_WORK * bytes);
    }
    return apply(values, call);
  });
}

/** `f(document, path, ...)` */
function withPaths(
  apply: (root: JsonNode, paths: Path[], budget: EvalBudget) => JsonNode | null,
): Signature {
  return returningJson((call) => {
    const readRoot = nodeArgument(call, 0);
    const readPaths = pathArguments(call, 1, 1);
    return (columns, row) => {
      const root = readRoot(columns, row);
      const paths = root && readPaths(columns, row);
      return root && paths && apply(root, paths, call.context.budget);
    };
  });
}

/** `f(document, path, value, ...)` */
function editing(edit: Edit): Signature {
  return returningJson((call) => {
    const readRoot = nodeArgument(call, 0);
    const readPaths = pathArguments(call, 1, 2);
    const readers = positions(call, 1, 2).map((i) => nodeArgument(call, i + 1));
    return (columns, row) => {
      const root = readRoot(columns, row);
      const values = readers.map((read) => read(columns, row) ?? NULL_NODE);
      const paths = root && readPaths(columns, row);
      if (root === null || paths === null) return null;
      const { budget } = call.context;
      return paths.reduce(
        (node, path, i) => checkDepth(edit(node, exactPath(path), values[i]!, budget), budget),
        root,
      );
    };
  });
}

/** `count` documents, then an optional path into the first. */
function inspecting(
  count: number,
  apply: (target: JsonNode, others: JsonNode[], budget: EvalBudget) => number,
): Signature {
  return signature("int", (call) => {
    const readers = Array.from({ length: count }, (_, i) => nodeArgument(call, i));
    const readPaths = pathArguments(call, count, 1);
    return (columns, row) => {
      const documents = readers.map((read) => read(columns, row));
      if (!documents.every((node) => node !== null)) return null;
      const paths = readPaths(columns, row);
      const { budget } = call.context;
      const target = paths && select(documents[0]!, exactPath(paths[0] ?? []), budget)[0];
      return target ? apply(target, documents.slice(1), budget) : null;
    };
  });
}

function nodeArgument(call: Call, index: number): Read<JsonNode | null> {
  const read = argument(call, index, "json");
  return (columns, row) => {
    const json = read(columns, row);
    return json && rootOf(json);
  };
}

/** Null if a path is NULL. A path is parsed again only when its text changes. */
function pathArguments(call: Call, start: number, step: number): Read<Path[] | null> {
  const readers = positions(call, start, step).map((i) => argument(call, i, "bytes"));
  const texts: Bytes[] = [];
  const paths: Path[] = [];
  return (columns, row) => {
    for (const [i, read] of readers.entries()) {
      const text = read(columns, row);
      if (text === null) return null;
      if (text === texts[i]) continue;
      call.context.budget.charge(PATH_BYTE_WORK * text.length);
      paths[i] = parsePath(text);
      texts[i] = text;
    }
    return paths;
  };
}

function positions(call: Call, start: number, step: number): number[] {
  return [...call.args.keys()].filter((i) => i >= start && (i - start) % step === 0);
}
