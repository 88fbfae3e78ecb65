/** Records the calls of a client and their results, without anything that depends on timing. */
import { reasonOf, textOf } from "../../../sim/specification/caller.ts";
import { isRecord, type Observation } from "./transcript.ts";

type Method = (...args: unknown[]) => unknown;

const TIMED_OPTIONS = ["timeoutMs", "signal", "lockTtlMs"];
const DAY_MS = 86_400_000;
/** With `read_committed`, these ignore the locks of a commit that ends in the background. */
const LOCKLESS_READS = ["get", "getWithCommitTs", "batchGet", "scan", "snapshot"];

export function plain(value: unknown): unknown {
  if (typeof value === "bigint") return "(timestamp)";
  if (typeof value === "function") return "(function)";
  if (typeof value === "string")
    return value.replace(/ {2,}$/, ({ length }) => `(${length} spaces)`);
  if (value instanceof Uint8Array) return plain(textOf(value));
  if (Array.isArray(value) || value instanceof Map) return [...value].map(plain);
  if (!isRecord(value)) return value ?? null;
  return Object.fromEntries(
    Object.entries(value)
      .filter(([, item]) => item !== undefined)
      .map(([name, item]) => [name, name === "expiresAtMs" ? item !== 0 : plain(item)]),
  );
}

export const failureOf = (error: unknown): string => `fails: ${reasonOf(error) ?? String(error)}`;

function untimed(method: string, argument: unknown): unknown {
  if (!isRecord(argument) || argument.constructor !== Object) return argument;
  // An older build may not know the name of an option that is not set.
  const options = Object.fromEntries(Object.entries(argument).filter(([, it]) => it !== undefined));
  for (const name of TIMED_OPTIONS) delete options[name];
  if (options["expireInMs"] !== undefined) options["expireInMs"] = DAY_MS;
  if (LOCKLESS_READS.includes(method) && options["isolation"] === "read_committed")
    delete options["isolation"];
  return options;
}

async function* recordedItems(items: AsyncIterable<unknown>, seen: unknown[]): AsyncGenerator {
  try {
    for await (const item of items) {
      seen.push(plain(item));
      yield item;
    }
  } catch (error) {
    seen.push(failureOf(error));
    throw error;
  }
}

/** Also records the calls of the transactions and snapshots that `target` returns. */
export function recording<T extends object>(target: T, name: string, observed: Observation[]): T {
  function call(method: string, run: Method, given: readonly unknown[]): unknown {
    const args = given.map((argument) =>
      typeof argument === "function"
        ? (t: object): unknown => (argument as Method)(recording(t, "transaction", observed))
        : untimed(method, argument),
    );
    const text = `${name}.${method}(${JSON.stringify(plain(args)).slice(1, -1)})`;
    const observation: Observation = { call: text, result: null };
    observed.push(observation);
    const returned = (value: unknown): unknown => {
      if (isRecord(value) && "scan" in value)
        return recording(value, "commit" in value ? "transaction" : "snapshot", observed);
      observation.result = plain(value);
      // Its order is not specified.
      if (method === "batchGet")
        (observation.result as { key: string }[]).sort((a, b) => (a.key < b.key ? -1 : 1));
      return value;
    };
    const result = run.apply(target, args);
    if (method === "scan")
      return recordedItems(result as AsyncIterable<unknown>, (observation.result = []));
    if (!(result instanceof Promise)) return returned(result);
    return result.then(returned, (error: unknown) => {
      observation.result = failureOf(error);
      throw error;
    });
  }
  return new Proxy(target, {
    get(_, key) {
      const member: unknown = Reflect.get(target, key);
      if (typeof member !== "function") return member;
      return (...args: unknown[]) => call(String(key), member as Method, args);
    },
  });
}

/** Records the keys and values below `prefix`. */
export async function recordContent(
  client: { scan(options: { prefix: string }): AsyncIterable<unknown> },
  prefix: string,
  observed: Observation[],
): Promise<void> {
  const result: unknown[] = [];
  for await (const pair of client.scan({ prefix })) result.push(plain(pair));
  observed.push({ call: `the content of ${prefix}`, result });
}
