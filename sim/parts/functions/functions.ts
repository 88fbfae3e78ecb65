/** The coprocessor's scalar functions, without a store (docs/design/coprocessor.md). */
import { between, chance, pick, type Random } from "../../base/random.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { World } from "../../kernel/world.ts";
import { signatureOf } from "../../workloads/typed-table/signatures.ts";
import type { PartRun, Step } from "../part.ts";
import { bytesIn, outcomeOf } from "./calls.ts";
import { DEFINITIONS, type Result } from "./definitions.ts";

type Case = readonly [head: string, args: readonly string[], expected: Result];

function drawArgument(random: Random, domain: string): Result {
  const [sign, small] = [pick(random, [1, -1]), between(random, -3, 3)];
  const power = 2n ** pick(random, [0n, 27n, 32n, 53n, 63n, 63n]);
  const scale = sign * pick(random, [1, 1, 1, 1, 1e-7, 1e3, 1e10, 1e300]);
  if (domain === "Int") return BigInt.asIntN(64, BigInt(sign) * power + BigInt(small % 2));
  if (domain === "Real") return scale * pick(random, [0, 0.3, 0.5, 0.9, 1, 2, 3, 30]) + 0;
  const letter = (): string => pick(random, Array.from("aaAb %%_é中😀"));
  return { small, escape: 92 }[domain] ?? Array.from({ length: Math.abs(small) }, letter).join("");
}

function drawCase(random: Random): Case {
  const [name, define] = pick(random, Object.entries(DEFINITIONS));
  const args = signatureOf(name).args!.map((domain) => drawArgument(random, domain));
  return [name, args.map(String), define(...(args as never[]))];
}

/** An item without a head has that of the item before it, and without a result that of the next. */
function casesOf(paragraph: string): Case[] {
  const items = paragraph.split(/\s+\| /).map((item) => item.split(" = "));
  const resultOf = (i: number): string => items[i]![1] ?? resultOf(i + 1);
  let head = "";
  return items.map(([item = ""], i) => {
    const [, name, words = "", args = item] = /^(\w*)([\w.-]*): (.*)/.exec(item) ?? [];
    if (name !== undefined) head = (name || signatureOf(head).name) + words;
    return [head, args.split("; "), resultOf(i)];
  });
}

export function functionsPart(world: World, examples: string): PartRun {
  const paragraphs = examples.split(/\n(?! )/).map(casesOf);
  const check = (random: Random, [head, args, expected]: Case): string => {
    const found = outcomeOf(head, args, () => chance(random, 500_000));
    const text = `${head}(${args.join("; ")}) is ${found.slice(0, 100)}`;
    const isNear = (x: number): boolean => Math.abs(+found - x) <= 1e-11 * Math.abs(x);
    if (typeof expected === "number" ? isNear(expected) : found === bytesIn(String(expected)))
      passed(world, "queries");
    else violated(world, "queries", `${text}, but must be ${expected}`, { nodes: [] });
    return text;
  };
  const step = (random: Random): Step => {
    const all = [
      ...pick(random, paragraphs),
      ...Array.from({ length: 30 }, () => drawCase(random)),
    ];
    return ["calls", all.map((one) => check(random, one)).join(", ")];
  };
  return { steps: 40, meanGapUs: 1000, step };
}
