/** The operations of callers that draw extreme arguments (`extremes.ts`), and their client. */
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import type { RawClient } from "../../client/core/raw/raw-client.ts";
import { Snapshot } from "../../client/core/reads/snapshot.ts";
import { Transaction } from "../../client/core/txn/transaction.ts";
import { anyKey } from "./arguments.ts";
import { anyOf, type Caller, generator, type Generator, reasonOf } from "./caller.ts";
import { CLIENT_CALLS, writeAlone } from "./client-calls.ts";
import { LONGEST_KEY, MAX_RAW_KEY_BYTES } from "./extremes.ts";
import { boolean } from "./fast-check.ts";
import { type Operation, several, weighted } from "./operations.ts";
import { RAW_OPERATIONS, rawScan, rawWrite } from "./raw-calls.ts";
import type { RawKeys } from "./raw-model.ts";
import { scan, viewOf } from "./reads.ts";

/** The least `raft-entry-max-size`, which the stores of these callers must have. */
export const MAX_ENTRY_BYTES: number = 1 << 20;
/** The rest of the entry is for the longest key, which a lock also has as its primary. */
const LARGEST_VALUE_BYTES = MAX_ENTRY_BYTES - 4 * MAX_RAW_KEY_BYTES;

/** The model gets no such write, so any read that finds it fails too. */
const oversized = <Target>(
  longest: string,
  clientOf: (caller: Caller, target: Target) => Pick<RawClient, "put">,
): Generator<Target> =>
  generator(4, { isKey: boolean() }, async (caller, { isKey }, target: Target) => {
    const [key, size] = isKey ? [`${longest}\0`, 1] : ["b", MAX_ENTRY_BYTES];
    const writing = clientOf(caller, target).put(key, new Uint8Array(size));
    const reason = await writing.then(() => "success", reasonOf);
    const isAllowed = ["refused", "timeout", "undetermined", "conflict", "expired"];
    const what = `a put of ${size} bytes under a key of ${key.length}`;
    caller.expect(isAllowed.includes(reason ?? ""), what, `ends with ${reason}`);
  });

export const EXTREME_OPERATIONS: readonly Operation[] = [
  ...weighted({ ...CLIENT_CALLS, "concurrent calls": several(anyOf(CLIENT_CALLS), 2, 4) }, 8),
  ...weighted(
    {
      "oversized put": oversized<undefined>(LONGEST_KEY, ({ client }) => client),
      // A lock of 1 ms causes two heartbeats per millisecond, so the call gets little time.
      "shortest lock": generator(
        8,
        { key: anyKey, pessimistic: boolean() },
        (caller, { key, pessimistic }) =>
          writeAlone(caller, key, 1, { pessimistic, onePC: false, lockTtlMs: 1, timeoutMs: 30 }),
      ),
      "largest value": generator(1, { key: anyKey }, async (caller, { key }) => {
        await writeAlone(caller, key, LARGEST_VALUE_BYTES, {});
        await scan(caller, viewOf(caller), {});
        await writeAlone(caller, key, undefined, {});
      }),
    },
    1,
  ),
];

export const EXTREME_RAW_OPERATIONS: readonly Operation<RawKeys>[] = [
  ...RAW_OPERATIONS.map(([weight, operation]) => [24 * weight, operation] as const),
  ...weighted(
    {
      "oversized put": oversized<RawKeys>(
        "\xff".repeat(MAX_RAW_KEY_BYTES),
        (_, { host }) => host.client,
      ),
      "largest value": generator(1, { key: anyKey }, async (caller, args, keys: RawKeys) => {
        const key = keys.own(args.key);
        for (const text of [caller.nextId().padEnd(LARGEST_VALUE_BYTES), ""]) {
          await rawWrite(caller, keys, ["put", [[key, text]], {}], (client, given) =>
            client.put(key, text, given),
          );
          await rawScan(caller, keys, {});
        }
      }),
    },
    1,
  ),
];

/**
 * Returns a client that takes each character of a string as one byte, as do its snapshots and
 * transactions. While `omitsUndefined` holds, it leaves out undefined members and empty options.
 */
export function withExactArguments<T extends object>(client: T, omitsUndefined: () => boolean): T {
  const wrap = (result: unknown): unknown => {
    if (result instanceof Promise) return result.then(wrap);
    const hasCalls = result instanceof Transaction || result instanceof Snapshot;
    return hasCalls ? withExactArguments(result, omitsUndefined) : result;
  };
  const convert = (given: unknown): unknown => {
    if (typeof given === "string")
      return /[\x80-\xff]/.test(given) ? keyToBytes(given as Key) : given;
    if (typeof given === "function") return (t: unknown): unknown => given(wrap(t));
    if (Array.isArray(given)) return given.map(convert);
    if (given instanceof Map) return new Map(convert([...given]) as [unknown, unknown][]);
    if (!isOptions(given)) return given;
    const members = Object.entries(given).filter(
      ([, value]) => value !== undefined || !omitsUndefined(),
    );
    return Object.fromEntries(members.map(([name, value]) => [name, convert(value)]));
  };
  return new Proxy(client, {
    get(_, name) {
      const member: unknown = Reflect.get(client, name);
      if (typeof member !== "function") return member;
      return (...given: unknown[]) => {
        const args = given.map(convert);
        const last = args.at(-1);
        if (isOptions(last) && Object.keys(last).length === 0 && omitsUndefined()) args.pop();
        return wrap(member.apply(client, args));
      };
    },
  });
}

const isOptions = (value: unknown): value is object =>
  value instanceof Object && Object.getPrototypeOf(value) === Object.prototype;
