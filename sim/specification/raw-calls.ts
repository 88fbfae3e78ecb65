/** A generator for each method of a raw client. Results are judged at once. */
import type { RawClient } from "../../client/core/raw/raw-client.ts";
import {
  anyKey,
  anySize,
  CALL,
  confined,
  type Drawn,
  HUGE,
  oneIn,
  optionsOf,
  type OptionsOf,
  orNumber,
  PAGING,
  RANGE,
  selectionOf,
} from "./arguments.ts";
import {
  type Caller,
  describe,
  generator,
  type Generator,
  reasonOf,
  textOf,
  PAGED,
  UNSEEN_STAGES,
} from "./caller.ts";
import { array, boolean, constantFrom } from "./fast-check.ts";
import type { Span } from "./history.ts";
import { type Operation, weighted } from "./operations.ts";
import type { RawKeys, RawValue } from "./raw-model.ts";

type Options = Drawn<OptionsOf<RawClient["put"]>>;
type Given = OptionsOf<RawClient["put"]>;

const COMMON = { ...CALL, columnFamily: oneIn(5, "default", "lock", "write") };
const options =
  optionsOf<RawClient["get" | "batchGet" | "ttl" | "delete" | "batchDelete" | "deleteRange"]>(
    COMMON,
  );
const putOptions = optionsOf<RawClient["put" | "batchPut" | "compareAndSwap"]>({
  ...COMMON,
  ttlSeconds: orNumber(oneIn(4, 0, 1, 2, 1000), 0, ...HUGE),
});
const someKeys = array(anyKey, { maxLength: 6 });

const allowed = <T extends Options>({ host }: RawKeys, drawn: T): T => {
  const { hasFamilies, ownFamily = "default" } = host;
  if (hasFamilies) return drawn;
  return { ...drawn, columnFamily: ownFamily === "default" ? undefined : ownFamily };
};

const familyOf = (keys: RawKeys, drawn: Options): string =>
  allowed(keys, drawn).columnFamily ?? "default";

const newText = (caller: Caller, size: number): string =>
  size === 0 ? "" : caller.nextId().padEnd(size);

/** Makes a call that gives each key its text, unless `run` resolves to false. */
export async function rawWrite(
  caller: Caller,
  keys: RawKeys,
  [method, writes, drawn]: readonly [string, readonly (readonly [string, string?])[], Options],
  run: (client: RawClient, given: Given) => Promise<unknown>,
): Promise<void> {
  const { host } = keys;
  const what = describe(`raw.${method}`, [...new Map(writes as [string, string][]).keys()], drawn);
  const [span, unanswered, family] = [caller.open(), host.unanswered(), familyOf(keys, drawn)];
  const ttlMs = (drawn.ttlSeconds ?? 0) * 1000;
  const isRefused = ttlMs > 0 && !host.hasTtl && writes.length > 0;
  const rule = {
    errors: [isRefused && "refused"],
    isSentOnce: method === "compareAndSwap",
    // Runs are too short for that, unless the clock of a store steps ahead.
    mayBeForgotten: () => host.clockErrorMs() === Infinity,
  } as const;
  const each = (record: "acknowledged" | "mayArrive"): void => {
    for (const [key, text] of new Map(writes as [string, string][]))
      keys[record](family, key, { text, ttlMs, span });
  };
  try {
    const result = await caller.call(what, allowed(keys, drawn), rule, (given) =>
      run(host.client, given),
    );
    caller.close(span);
    if (result === false) return;
    caller.expect(!isRefused, what, "is accepted, although the cluster has no TTL");
    each("acknowledged");
  } catch (error) {
    // A flashback may refuse a batch in only one of its regions.
    const mayBePartial = writes.length > 1 || host.unanswered() > unanswered;
    if (!isRefused && (mayBePartial || reasonOf(error) !== "refused")) each("mayArrive");
    throw error;
  }
}

/** Returns a function that judges what the call has found for a key. */
function finding(caller: Caller, keys: RawKeys, what: string, drawn: Options) {
  const span = caller.open();
  return (key: string, found: unknown, isRight: (value: RawValue, span: Span) => boolean): void => {
    const possible = keys.possible(familyOf(keys, drawn), key, caller.close(span));
    if (possible.some((value) => isRight(value, span))) return;
    const texts = JSON.stringify(possible.map(({ text }) => text?.trimEnd()));
    const problem = `finds ${JSON.stringify(found)} for ${JSON.stringify(key)}, which has ${texts}`;
    caller.host.fail(`${what} ${problem}`);
  };
}

/** `run` returns the pairs that there are of `asked`, and may cut `asked` short. */
async function read(
  caller: Caller,
  keys: RawKeys,
  [method, asked, drawn]: readonly [string, string[], Options & { keysOnly?: boolean | undefined }],
  run: (client: RawClient, given: Given) => Promise<readonly (readonly [string, Uint8Array])[]>,
): Promise<void> {
  const what = describe(`raw.${method}`, asked, drawn);
  const judge = finding(caller, keys, what, drawn);
  const rule = method === "scan" ? { ...PAGED, stages: asked.length + UNSEEN_STAGES } : {};
  const pairs = await caller.call(what, allowed(keys, drawn), rule, (given) =>
    run(keys.host.client, given),
  );
  const found = new Map(pairs.map(([key, value]) => [key, textOf(value)]));
  const [seen, expected] = [pairs.map(([key]) => key), asked.filter((key) => found.has(key))];
  const isSame = seen.length === expected.length && seen.every((key, i) => key === expected[i]);
  if (!isSame) caller.host.fail(`${what} ${describe("returns", ...seen)}`);
  for (const key of asked) {
    const isRight = ({ text }: RawValue): boolean =>
      found.get(key) === (drawn.keysOnly === true && text !== undefined ? "" : text);
    judge(key, found.get(key), isRight);
  }
}

export function rawScan(
  caller: Caller,
  keys: RawKeys,
  range: Drawn<OptionsOf<RawClient["scan"]>>,
): Promise<void> {
  const drawn = { ...confined(range, keys.host.ownFamily !== undefined) };
  for (const name of ["prefix", "start", "end", "after"] as const)
    drawn[name] = keys.own(drawn[name]);
  const asked = keys.all.filter(selectionOf(drawn));
  if (drawn.reverse === true) asked.reverse();
  return read(caller, keys, ["scan", asked, drawn], async (client, given) => {
    const pairs: [string, Uint8Array][] = [];
    for await (const { key, value } of client.scan(given)) pairs.push([textOf(key), value]);
    const { limit = Infinity } = drawn;
    if (pairs.length >= limit) asked.length = limit && asked.indexOf(pairs[limit - 1]![0]) + 1;
    return pairs;
  });
}

/** `coprocessor` needs a plugin, which a workload of its own installs. */
const CALLS: Record<Exclude<keyof RawClient, "coprocessor">, Generator<RawKeys>> = {
  get: generator(3, { key: anyKey, options }, (caller, args, keys) => {
    const key = keys.own(args.key);
    return read(caller, keys, ["get", [key], args.options], async (client, given) => {
      const value = await client.get(key, given);
      return value ? [[key, value]] : [];
    });
  }),
  batchGet: generator(2, { some: someKeys, options }, (caller, args, keys) => {
    const some = args.some.map((key) => keys.own(key));
    const asked = keys.all.filter((key) => some.includes(key));
    return read(caller, keys, ["batchGet", asked, args.options], async (client, given) =>
      (await client.batchGet(some, given))
        .map(({ key, value }) => [textOf(key), value] as const)
        .sort(([a], [b]) => (a < b ? -1 : 1)),
    );
  }),
  scan: generator(
    6,
    { options: optionsOf<RawClient["scan"]>({ ...COMMON, ...RANGE, ...PAGING }) },
    (caller, args, keys) => rawScan(caller, keys, args.options),
  ),
  ttl: generator(2, { key: anyKey, options }, async (caller, args, keys) => {
    const [key, drawn] = [keys.own(args.key), allowed(keys, args.options)];
    const what = describe("raw.ttl", key, drawn);
    const judge = finding(caller, keys, what, drawn);
    const rule = { errors: [!keys.host.hasTtl && "refused"] } as const;
    const seconds = await caller.call(what, drawn, rule, (given) =>
      keys.host.client.ttl(key, given),
    );
    judge(key, seconds, (value, span) => {
      if (value.ttlMs === 0) return seconds === (value.text === undefined ? undefined : 0);
      const [least, most] = keys.leftMs(value, span);
      return (
        seconds !== undefined && seconds > 0 && seconds * 1000 >= least && seconds * 1000 <= most
      );
    });
  }),
  put: generator(3, { key: anyKey, size: anySize, options: putOptions }, (caller, args, keys) => {
    const [key, text] = [keys.own(args.key), newText(caller, args.size)];
    return rawWrite(caller, keys, ["put", [[key, text]], args.options], (client, given) =>
      client.put(key, text, given),
    );
  }),
  batchPut: generator(
    4,
    { some: someKeys, size: anySize, isMap: boolean(), options: putOptions },
    (caller, args, keys) => {
      const pairs = args.some.map((key) => [keys.own(key), newText(caller, args.size)] as const);
      return rawWrite(caller, keys, ["batchPut", pairs, args.options], (client, given) =>
        client.batchPut(args.isMap ? new Map(pairs) : pairs, given),
      );
    },
  ),
  compareAndSwap: generator(
    3,
    { key: anyKey, size: anySize, guess: constantFrom(0, 0, 1, 2), options: putOptions },
    (caller, args, keys) => {
      const [key, text] = [keys.own(args.key), newText(caller, args.size)];
      const [now] = keys.possible(familyOf(keys, args.options), key, caller.close(caller.open()));
      const expected = [now?.text, undefined, ""][args.guess];
      const what = describe("raw.compareAndSwap", key, expected?.trimEnd());
      const judge = finding(caller, keys, what, args.options);
      const call = ["compareAndSwap", [[key, text]], args.options] as const;
      return rawWrite(caller, keys, call, async (client, given) => {
        const { swapped, previous } = await client.compareAndSwap(key, expected, text, given);
        const found = previous && textOf(previous);
        judge(key, found, (value) => value.text === found);
        caller.expect(swapped === (found === expected), what, `has swapped: ${swapped}`);
        return swapped;
      });
    },
  ),
  delete: generator(1, { key: anyKey, options }, (caller, args, keys) => {
    const key = keys.own(args.key);
    return rawWrite(caller, keys, ["delete", [[key]], args.options], (client, given) =>
      client.delete(key, given),
    );
  }),
  batchDelete: generator(1, { some: someKeys, options }, (caller, args, keys) => {
    const some = args.some.map((key) => [keys.own(key)] as const);
    return rawWrite(caller, keys, ["batchDelete", some, args.options], (client, given) =>
      client.batchDelete(some.flat(), given),
    );
  }),
  deleteRange: generator(3, { start: anyKey, end: RANGE.end, options }, (caller, args, keys) => {
    const start = keys.own(args.start);
    const end = keys.own(confined({ end: args.end }, keys.host.ownFamily !== undefined).end);
    const some = keys.all.filter(selectionOf({ start, end })).map((key) => [key] as const);
    return rawWrite(caller, keys, ["deleteRange", some, args.options], (client, given) =>
      client.deleteRange(start, end ?? "", given),
    );
  }),
};

export const RAW_OPERATIONS: readonly Operation<RawKeys>[] = weighted(CALLS, 1);
