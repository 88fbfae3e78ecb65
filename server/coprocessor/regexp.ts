/**
 * Regular expressions in RE2's syntax, which TiDB uses too. Matching does not backtrack.
 *
 * re2js has no budget of its own. This file therefore uses fields of its compiled form, which the
 * tests of the coprocessor's limits check for the pinned version.
 */
import { createRequire } from "node:module";
import type * as re2js from "re2js";
import type { EvalBudget } from "../../engine/coprocessor/evaluation/budget.ts";
import type { EvalPorts, RegexpMatch } from "../../engine/coprocessor/expression/ports.ts";
import { MAX_NATIVE_SEARCH } from "../../engine/coprocessor/text/search.ts";

/** A node of the syntax tree. Repetitions share their nodes. */
interface Syntax {
  readonly subs: readonly Syntax[] | null;
  readonly runes: readonly number[] | null;
  readonly op: number;
}

/** Every matching engine fetches its instructions through `inst`. */
interface Program {
  readonly inst: unknown;
}

interface Compiled {
  prog: Program;
  onepass: Program | null;
  readonly lazyDFA: { stateBudget: number; memBudget: number; clearCache(): void } | null;
  prefilter: unknown;
  prefix: string;
  prefixComplete: boolean;
  numSubexp: number;
}

const MAX_INSTRUCTIONS = 100_000;
/** A replacement can name no later group, and a search copies all groups at every step. */
const MAX_GROUPS = 9;
const LITERAL_OP = 2;
const LAST_FOLDED_CHARACTER = 0x1e943;

const WORK = {
  pattern: 20_000,
  patternCharacter: 2048,
  /** For each group and character: the parser copies what a group holds into the one around it. */
  nesting: 8,
  unicodeClass: 200_000,
  foldedCharacter: 48,
  instruction: 1024,
  classBound: 16,
  search: 512,
  /** The work of fetching an instruction, to build a state of the DFA or to advance a thread. */
  testStep: 40,
  matchStep: 12,
};
const BYTES = { pattern: 4096, instruction: 160, classBound: 8 };

const require = createRequire(import.meta.url);

export const compileRegexp: EvalPorts["regexp"] = (pattern, budget) => {
  // Loaded on first use: most stores never need it.
  const { RE2JS, RE2JSException, RE2Set } = require("re2js") as typeof re2js;
  budget.charge(parseWork(pattern));
  // A set parses without compiling.
  const parsed = new RE2Set();
  try {
    parsed.add(pattern);
  } catch (error) {
    if (error instanceof RE2JSException) return { error: error.message };
    throw error;
  }
  const { instructions, bounds } = sizeOf(parsed.regexps[0] as Syntax, new Map());
  if (instructions > MAX_INSTRUCTIONS)
    return { error: `Pattern has more than ${MAX_INSTRUCTIONS} instructions` };
  budget.charge(WORK.instruction * instructions + WORK.classBound * bounds);

  const regexp = RE2JS.compile(pattern);
  const compiled = regexp.re2() as unknown as Compiled;
  boundSearches(compiled, pattern);
  const cost: StepCost = { budget, work: 0 };
  compiled.prog = metered(compiled.prog, cost);
  compiled.onepass &&= metered(compiled.onepass, cost);
  return {
    bytes: BYTES.pattern + BYTES.instruction * instructions + BYTES.classBound * bounds,
    cacheBytes: () => (compiled.lazyDFA?.stateBudget ?? 0) - (compiled.lazyDFA?.memBudget ?? 0),
    clearCache: () => compiled.lazyDFA?.clearCache(),
    test(text) {
      cost.work = compiled.onepass === null ? WORK.testStep : WORK.matchStep;
      return regexp.test(text);
    },
    matches(text) {
      cost.work = WORK.matchStep;
      // The prefilter would scan the rest of the text again for every match.
      compiled.prefilter = null;
      return matches(regexp.matcher(text), budget);
    },
  };
};

/** The parser copies Unicode classes, and folds the case of a range character by character. */
function parseWork(pattern: string): number {
  let work = WORK.pattern + WORK.patternCharacter * pattern.length;
  work += WORK.nesting * pattern.length * (pattern.split("(").length - 1);
  work += WORK.unicodeClass * (pattern.match(/\\p/gi)?.length ?? 0);
  if (!/\(\?[a-zA-Z]*i/.test(pattern)) return work;
  for (const [, hex, character] of pattern.matchAll(
    /-(?:\\x\{(\w+)\}|\\?([\u0100-\u{10ffff}]))/gu,
  )) {
    const last = character?.codePointAt(0) ?? (Number.parseInt(hex!, 16) || 0);
    work += WORK.foldedCharacter * Math.min(last, LAST_FOLDED_CHARACTER);
  }
  return work;
}

interface Size {
  readonly instructions: number;
  /** Counts the bounds of the ranges in character classes. */
  readonly bounds: number;
}

function sizeOf(node: Syntax, known: Map<Syntax, Size>): Size {
  const found = known.get(node);
  if (found !== undefined) return found;
  const runes = node.runes?.length ?? 0;
  let [instructions, bounds] = node.op === LITERAL_OP ? [runes, 0] : [1, runes];
  for (const sub of node.subs ?? []) {
    const size = sizeOf(sub, known);
    instructions += size.instructions;
    bounds += size.bounds;
  }
  known.set(node, { instructions, bounds });
  return { instructions, bounds };
}

/** Limits the work that a search does without fetching instructions. */
function boundSearches(compiled: Compiled, pattern: string): void {
  compiled.numSubexp = Math.min(compiled.numSubexp, MAX_GROUPS);
  if (Math.max(pattern.length, compiled.prefix.length) <= MAX_NATIVE_SEARCH) return;
  compiled.prefilter = null;
  compiled.prefix = "";
  compiled.prefixComplete = false;
}

interface StepCost {
  readonly budget: EvalBudget;
  work: number;
}

/** By the prototype that they extend. A getter on each program makes searches slower. */
const meteredPrototypes = new Map<unknown, object>();

/** A copy of `program` that charges for every fetch of an instruction. */
function metered(program: Program, cost: StepCost): Program {
  const base = Object.getPrototypeOf(program) as object;
  const prototype =
    meteredPrototypes.get(base) ??
    (Object.create(base, { inst: { get: fetchInstructions } }) as object);
  meteredPrototypes.set(base, prototype);
  const { inst: instructions, ...fields } = program;
  return Object.assign(Object.create(prototype) as Program, fields, { instructions, cost });
}

function fetchInstructions(this: {
  readonly instructions: unknown;
  readonly cost: StepCost;
}): unknown {
  this.cost.budget.charge(this.cost.work);
  return this.instructions;
}

function* matches(matcher: re2js.Matcher, budget: EvalBudget): Iterable<RegexpMatch> {
  const groupCount = matcher.groupCount();
  const group = (index: number): string | undefined =>
    index > groupCount ? undefined : (matcher.group(index) ?? "");
  for (let previousEnd = -1; matcher.find(); previousEnd = matcher.end()) {
    budget.charge(WORK.search);
    // In TiDB, an empty match directly after another match does not count.
    if (matcher.end() !== previousEnd) yield { start: matcher.start(), end: matcher.end(), group };
  }
}
