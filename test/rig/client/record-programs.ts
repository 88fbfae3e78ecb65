/**
 * Generated programs that edit two records, and a model of what they may store. The model runs the
 * same program on records that have all their fields. It uses no code of the product.
 */
import * as fc from "fast-check";

/** A record or an inner object. Each hidden field has the value `KEY/ID` of its object. */
export type Thing = Record<string, any>;

const HIDDEN = ["secret", "role"] as const;
const PLACES = ["owner", "todo", "done"] as const;

const TYPES = ["edit", "remove", "move", "move and edit", "copy", "merge", "add"] as const;

interface Step {
  /** A record, a place in it, and a position if that place is a list. */
  readonly from: readonly [number, (typeof PLACES)[number], number];
  readonly to: (typeof PLACES)[number];
  /** Whether `to` is in the other record. */
  readonly crosses: boolean;
  readonly type: (typeof TYPES)[number];
}

const step: fc.Arbitrary<Step> = fc.record({
  from: fc.tuple(fc.nat(1), fc.constantFrom(...PLACES), fc.nat(1)),
  to: fc.constantFrom(...PLACES),
  crosses: fc.nat(4).map((n) => n === 4),
  type: fc.constantFrom(...TYPES),
});

export interface Program {
  /** For each object, the index of its hidden field. It has none if there is no such field. */
  readonly hidden: readonly number[];
  readonly steps: readonly Step[];
  /** How the record 0 is combined with the record 1. */
  readonly mix: "none" | "over" | "under" | "rest";
  /** If set, the record is cloned, as by a browser, which then takes these steps. */
  readonly browser: readonly Step[] | undefined;
  readonly target: number;
  readonly deletes: "nothing" | "source" | "target";
}

const mostly = <const T>(usual: T, ...others: T[]): fc.Arbitrary<T> =>
  fc.constantFrom(usual, usual, usual, usual, usual, ...others);

export const programs: fc.Arbitrary<Program> = fc.record({
  hidden: fc.array(fc.nat(2), { minLength: 10, maxLength: 10 }),
  steps: fc.array(step, { maxLength: 3 }),
  mix: mostly("none", "over", "under", "rest"),
  browser: fc.option(fc.array(step, { maxLength: 2 }), { nil: undefined, freq: 2 }),
  target: mostly(0, 1, 2),
  deletes: mostly("nothing", "source", "target"),
});

/** The records under the keys 0 and 1. */
export function recordsOf({ hidden }: Program): Thing[] {
  let id = 0;
  return [0, 1].map((key) => {
    function make(): Thing {
      const name = HIDDEN[hidden[id++]!];
      return { id, name: `name ${id}`, ...(name && { [name]: `${key}/${id}` }) };
    }
    return { ...make(), owner: make(), todo: [make(), make()], done: [make()] };
  });
}

/** The value that the program puts. `clone` stands for `structuredClone`. */
export function run(program: Program, read: Thing[], clone: (value: Thing) => Thing): Thing {
  const [own, other] = apply(program.steps, read, 100) as [Thing, Thing];
  const { id: _id, ...rest } = other;
  const mixes = { none: own, over: { ...own, ...other }, under: { ...other, ...own } };
  const mixed = { ...mixes, rest: { ...own, ...rest } }[program.mix];
  return program.browser ? apply(program.browser, [clone(mixed)], 200)[0]! : mixed;
}

/** Whether the program only spreads, moves and removes objects within the record of its key. */
export function staysHome({ steps, mix, browser, target }: Program): boolean {
  const types = steps.filter(({ from }) => from[0] === 0).map(({ type }) => type);
  // An object without hidden fields has no identity, so a further one is new.
  const adds = types.some((type) => !["edit", "remove", "move"].includes(type));
  const isPlain = steps.every(
    ({ crosses, to, type }) => !crosses && (to !== "owner" || !type.endsWith("move")),
  );
  const editsMoved = types.includes("edit") && types.includes("move");
  return mix === "none" && !browser && target === 0 && isPlain && !adds && !editsMoved;
}

/** What a program that knows all fields would store. A clone has lost those of other keys. */
export function intended(program: Program): Thing {
  const stored = recordsOf(program);
  const isDeleted =
    program.deletes === "target" || (program.deletes === "source" && program.target === 0);
  const replaced = isDeleted ? undefined : stored[program.target];
  const cloned = (value: Thing): Thing =>
    mapped(value, (thing, isRoot) => {
      const same = isRoot
        ? replaced
        : replaced && thingsIn(replaced).find(({ id }) => id === thing["id"]);
      return { ...known(thing), ...hiddenOf(same ?? {}) };
    });
  const value = run(program, recordsOf(program), cloned);
  // A record without hidden fields of its own is like one from a form.
  return Object.keys(hiddenOf(value)).length > 0
    ? value
    : { ...value, ...hiddenOf(replaced ?? {}) };
}

export const thingsIn = (record: Thing): Thing[] => [
  record,
  ...PLACES.flatMap((place) => record[place] ?? []),
];

export const hiddenOf = (thing: Thing): Thing =>
  Object.fromEntries(HIDDEN.flatMap((name) => (name in thing ? [[name, thing[name]]] : [])));

export const hiddenValuesIn = (record: Thing): string[] =>
  thingsIn(record).flatMap((thing) => Object.values(hiddenOf(thing)));

export const withoutHidden = (record: Thing): Thing => mapped(record, known);

const known = ({ secret: _secret, role: _role, ...rest }: Thing): Thing => rest;

function mapped(record: Thing, change: (thing: Thing, isRoot: boolean) => Thing): Thing {
  const inner = (thing: Thing): Thing => change(thing, false);
  const [todo, done] = [record["todo"].map(inner), record["done"].map(inner)];
  return { ...change(record, true), owner: inner(record["owner"]), todo, done };
}

function apply(steps: readonly Step[], given: readonly Thing[], firstId: number): Thing[] {
  const records = given.map((one): Thing => ({
    ...one,
    todo: [...one["todo"]],
    done: [...one["done"]],
  }));
  for (const [i, { from, to, crosses, type }] of steps.entries()) {
    const [source, target] = [0, Number(crosses)].map(
      (n) => records[(from[0] + n) % records.length]!,
    ) as [Thing, Thing];
    const list: Thing[] | undefined = from[1] === "owner" ? undefined : source[from[1]];
    const thing: Thing | undefined = list ? list[from[2]] : source["owner"];
    if (thing === undefined) continue;
    const edited = { ...thing, name: `edited ${firstId + i}` };
    const place = (one: Thing): unknown =>
      to === "owner" ? (target[to] = one) : target[to].push(one);
    if (type === "edit" && list) list[from[2]] = edited;
    else if (type === "edit") source["owner"] = edited;
    else if (type === "merge") target["owner"] = { ...target["owner"], ...thing };
    else if (type === "add") place({ id: firstId + i, name: `new ${firstId + i}` });
    else if (type === "copy") place({ ...thing });
    else if (list !== undefined) {
      list.splice(from[2], 1);
      if (type !== "remove") place(type === "move" ? thing : edited);
    }
  }
  return records;
}
