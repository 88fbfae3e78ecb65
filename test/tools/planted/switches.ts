/**
 * Puts many bugs into one engine, each behind a switch, so that one process can replay them all.
 * Loading and compiling the engine costs several times as much as a replay.
 */
import { type Function as FunctionNode, parse } from "acorn";
import { recursive } from "acorn-walk";
import { changesOf, withChanges } from "./changes.ts";

/** What an edited function asks the global of this name: whether the bug with an id is on. */
export const SWITCH = "isBugPlanted";

/** The code of each file that a bug changes, by its path. */
export type Files = ReadonlyMap<string, string>;

export interface Switched {
  readonly files: Files;
  /** The bugs that have a switch: those that change nothing but bodies of functions. */
  readonly ids: ReadonlySet<string>;
}

/** A module, cut at the bodies of its outermost functions. */
interface Parts {
  /** The text before each body, and after the last. */
  readonly between: readonly string[];
  /** Each body is a block. */
  readonly bodies: readonly string[];
}

function partsOf(code: string): Parts {
  const between: string[] = [];
  const bodies: string[] = [];
  let end = 0;
  const options = { ecmaVersion: "latest", sourceType: "module", preserveParens: true } as const;
  recursive(parse(code, options), undefined, {
    Function({ body }: FunctionNode) {
      const text = code.slice(body.start, body.end);
      between.push(code.slice(end, body.start));
      bodies.push(body.type === "BlockStatement" ? text : `{ return ${text}; }`);
      end = body.end;
    },
  });
  return { between: [...between, code.slice(end)], bodies };
}

/** A function gets a body for each subset of its bugs, so their number is limited. */
const MOST_BUGS_IN_A_FUNCTION = 8;

/** The body of a function with the bug of this id. */
type Variant = readonly [id: string, body: string];

/** Bugs that cannot be on at the same time. */
export class ConflictError extends Error {
  readonly ids: readonly string[];

  constructor(variants: readonly Variant[], problem: string) {
    super(`${problem}; hunt them separately`);
    this.ids = variants.map(([id]) => id);
  }
}

/** Asks for each bug of `left`, and runs the body that has all bugs that are on. */
function anySubset(body: string, left: readonly Variant[], on: readonly Variant[] = []): string {
  if (left.length > MOST_BUGS_IN_A_FUNCTION)
    throw new ConflictError(left, `more than ${MOST_BUGS_IN_A_FUNCTION} bugs edit one function`);
  const [next, ...rest] = left;
  if (next === undefined) return combined(body, on);
  const without = anySubset(body, rest, on);
  return `{ if (${SWITCH}("${next[0]}")) ${anySubset(body, rest, [...on, next])} else ${without} }`;
}

function combined(body: string, variants: readonly Variant[]): string {
  if (variants.length < 2) return variants[0]?.[1] ?? body;
  const text = withChanges(
    body,
    variants.flatMap(([, edited]) => changesOf(body, edited)),
  );
  if (text === undefined) throw new ConflictError(variants, "the bugs replace the same code");
  try {
    const options = { ecmaVersion: "latest", checkPrivateFields: false } as const;
    // Only a constructor may call `super`, and it may not `await` or `yield`.
    const head = /\bsuper\(/.test(text) ? "constructor" : "async *method";
    parse(`class A extends B { ${head}() ${text} }`, options);
  } catch (error) {
    throw new ConflictError(variants, `the bugs do not compile together: ${String(error)}`);
  }
  return text;
}

const oneAtATime = (body: string, variants: readonly Variant[]): string =>
  variants.reduce(
    (rest, [id, edited]) => `{ if (${SWITCH}("${id}")) ${edited} else ${rest} }`,
    body,
  );

/**
 * `original` has every file that one of `bugs` changes, and `bugs` is keyed by id. Every bug that
 * is on acts. If two could not, it throws a `ConflictError`, unless the caller uses them one at a
 * time.
 */
export function withSwitches(
  original: Files,
  bugs: ReadonlyMap<string, Files>,
  use: "together" | "one at a time" = "together",
): Switched {
  const modules = new Map(
    Array.from(original, ([path, code]) => {
      const parts = partsOf(code);
      return [path, { ...parts, variants: parts.bodies.map((): Variant[] => []) }];
    }),
  );
  const ids = new Set<string>();
  for (const [id, files] of bugs) {
    const changes = Array.from(
      files,
      ([path, code]) => [modules.get(path)!, partsOf(code)] as const,
    );
    if (changes.some(([was, is]) => was.between.join("\0") !== is.between.join("\0"))) continue;
    ids.add(id);
    for (const [was, is] of changes) {
      for (const [i, body] of is.bodies.entries())
        if (body !== was.bodies[i]) was.variants[i]!.push([id, body]);
    }
  }
  const switchedBody = use === "together" ? anySubset : oneAtATime;
  const files = Array.from(modules, ([path, { between, bodies, variants }]) => {
    const switched = bodies.map((body, i) => switchedBody(body, variants[i]!));
    return [path, between.map((text, i) => text + (switched[i] ?? "")).join("")] as const;
  });
  return { files: new Map(files), ids };
}
