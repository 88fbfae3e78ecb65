/**
 * Puts many bugs into one engine, each behind a switch, so that one process can replay them all.
 * Loading and compiling the engine costs several times as much as a replay.
 */
import { type Function as FunctionNode, parse } from "acorn";
import { recursive } from "acorn-walk";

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
  /** As blocks. */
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

/** `original` has every file that one of `bugs` changes. `bugs` is by id. */
export function withSwitches(original: Files, bugs: ReadonlyMap<string, Files>): Switched {
  const modules = new Map(
    Array.from(original, ([path, code]) => {
      const parts = partsOf(code);
      return [path, { ...parts, branches: parts.bodies.map(() => "") }];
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
        if (body !== was.bodies[i]) was.branches[i] += `if (${SWITCH}("${id}")) ${body} else `;
    }
  }
  const files = Array.from(modules, ([path, { between, bodies, branches }]) => {
    const switched = bodies.map((body, i) => (branches[i] ? `{ ${branches[i]}${body} }` : body));
    return [path, between.map((text, i) => text + (switched[i] ?? "")).join("")] as const;
  });
  return { files: new Map(files), ids };
}
