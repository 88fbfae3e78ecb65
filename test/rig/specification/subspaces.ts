/** A client that makes the specification's calls through a subspace: `spec/a/1` is `["a", "1"]`. */
import { codecs, type Subspace, subspace, type TxnClient } from "../../../client/index.ts";
import { ROOT } from "../../../sim/specification/arguments.ts";

const space = subspace("spec", { key: ["string", "string"], value: codecs.bytes });
type Key = readonly [string, string];
/** The specification passes only strings, and only options that its types allow. */
type Any = any;

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const keyOf = (text: string): Key => text.slice(ROOT.length).split("/") as unknown as Key;
const nameOf = (key: Key): Uint8Array => bytesOf(ROOT + key.join("/"));
const elementsOf = (text: string): Any => keyOf(text).filter((element) => element !== "");

/** Going forward, `after` skips all keys that begin with its elements, so it is given both. */
const rangeOf = ({ prefix, start, end, after, keysOnly: _, ...rest }: Any): Any => ({
  ...rest,
  ...(prefix && { prefix: elementsOf(prefix) }),
  ...(start && { start: elementsOf(start) }),
  ...(end && { end: elementsOf(end) }),
  ...(after && { after: rest.reverse ? elementsOf(after) : keyOf(after) }),
});

function renamed(error: Any): never {
  const key = space.unpack(error?.key);
  throw key === undefined ? error : Object.assign(error, { key: nameOf(key) });
}

/** By method of a subspace: the calls that it stands in for. */
const CALLS: Record<keyof Subspace<Key, Uint8Array>, (target: Any) => object> = {
  get: (target) => ({
    get: (key: string, options: Any) => space.get(target, keyOf(key), options),
  }),
  // It is a `get` whose value is dropped, which the specification cannot judge.
  has: () => ({}),
  getWithCommitTs: (target) => ({
    getWithCommitTs: (key: string, options: Any) =>
      space.getWithCommitTs(target, keyOf(key), options),
  }),
  getForUpdate: (target) => ({
    getForUpdate: (key: string, options: Any) =>
      space.getForUpdate(target, keyOf(key), options).catch(renamed),
  }),
  batchGet: (target) => ({
    async batchGet(keys: string[], options: Any) {
      const values = await space.batchGet(target, keys.map(keyOf), options);
      const found = [...new Map(keys.map((key, i) => [key, values[i]]))];
      return found.flatMap(([key, value]) =>
        value ? { key: bytesOf(key), value, expiresAtMs: null } : [],
      );
    },
  }),
  scan: (target) => ({
    async *scan(options: Any) {
      for await (const entry of space.scan(target, rangeOf(options)))
        yield { ...entry, key: nameOf(entry.key), ...(options.keysOnly && { value: bytesOf("") }) };
    },
  }),
  // It is a `scan` with a cursor.
  page: () => ({}),
  put: (target) => ({
    put: (key: string, value: string, options: Any) =>
      space.put(target, keyOf(key), bytesOf(value), options).catch(renamed),
  }),
  insert: (target) => ({
    insert: (key: string, value: string, options: Any) =>
      space.insert(target, keyOf(key), bytesOf(value), options).catch(renamed),
  }),
  // Without a schema, these are `put` and `insert`.
  putInput: () => ({}),
  putOutput: () => ({}),
  insertInput: () => ({}),
  insertOutput: () => ({}),
  delete: (target) => ({
    delete: (key: string, options: Any) => space.delete(target, keyOf(key), options).catch(renamed),
  }),
  clear: (target) => ({
    deleteRange: (options: Any) => space.clear(target, rangeOf(options)).catch(renamed),
  }),
  watch: (target) => ({
    watch(options: Any) {
      const events = space.watch(target, rangeOf(options));
      return (async function* () {
        for await (const { changes, ...event } of events)
          yield { ...event, changes: changes.map((one) => ({ ...one, key: nameOf(one.key) })) };
      })();
    },
  }),
  pack: (target) => ({
    lockKeys: (keys: string[], options: Any) =>
      target
        .lockKeys(
          keys.map((key) => space.pack(keyOf(key))),
          options,
        )
        .catch(renamed),
  }),
  // The keys of errors, and the calls that return a transaction or a snapshot.
  unpack: (target) => ({
    commit: (options: Any) => target.commit(options).catch(renamed),
    begin: (options: Any) => target.begin(options).then(throughSubspace),
    snapshot: (ts: Any, options: Any) => target.snapshot(ts, options).then(throughSubspace),
    at: (ts: bigint) => throughSubspace(target.at(ts)),
    ...Object.fromEntries(
      ["transaction", "transactionWithCommitTs"].map((method) => [
        method,
        (body: Any, options: Any) =>
          target[method]((t: Any) => body(throughSubspace(t)), options).catch(renamed),
      ]),
    ),
  }),
};

export function throughSubspace(target: TxnClient): TxnClient {
  const calls: Any = Object.assign({}, ...Object.values(CALLS).map((make) => make(target)));
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? (calls[name] ?? member.bind(target)) : member;
    },
  });
}
