/** The same operations on an embedded database and on SQLite. Both sync each commit. */
import { mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as Embedded from "../../runtime/embedded/index.ts";

export interface Engine {
  get(key: string): Promise<unknown>;
  /** One transaction. */
  put(keys: readonly string[], value: Uint8Array): Promise<unknown>;
  /** One transaction that reads both keys and writes each with the value of the other. */
  swap(one: string, other: string): Promise<unknown>;
  scan(start: string, limit: number): Promise<unknown>;
  close(): Promise<void>;
}

export const THIS_CHECKOUT: string = fileURLToPath(new URL("../../../", import.meta.url));

/** The URL of the code that a built checkout ships under this export. */
export function entryOf(checkout: string, name: "./embedded" | "./client" = "./embedded"): string {
  const { exports } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as {
    readonly exports: Readonly<Record<typeof name, { readonly default: string }>>;
  };
  return pathToFileURL(resolve(checkout, exports[name].default)).href;
}

/** Each imports its library, and returns the function that opens a directory. */
export const ENGINES: Readonly<
  Record<
    "rutile" | "sqlite",
    (entry: string) => Promise<(directory: string, shared?: true) => Promise<Engine>>
  >
> = {
  async rutile(entry) {
    const { open } = (await import(entry)) as typeof Embedded;
    return async (directory, shared) => {
      const { client, close } = await open(directory, { shared });
      return {
        get: async (key) => (await client.snapshot()).get(key),
        put: (keys, value) =>
          client.transaction(async (t) => {
            for (const key of keys) await t.put(key, value);
          }),
        swap: (one, other) =>
          client.transaction(async (t) => {
            const [first, second] = await Promise.all([t.get(one), t.get(other)]);
            await t.put(one, second!);
            await t.put(other, first!);
          }),
        async scan(start, limit) {
          const pairs = [];
          for await (const pair of (await client.snapshot()).scan({ start, limit }))
            pairs.push(pair);
          return pairs;
        },
        close,
      };
    };
  },

  async sqlite() {
    const { DatabaseSync } = await import("@photostructure/sqlite");
    return (directory) => {
      mkdirSync(directory, { recursive: true });
      const db = new DatabaseSync(join(directory, "data.sqlite"));
      db.exec("PRAGMA busy_timeout = 60000");
      // The cache is as large as Rutile's default.
      db.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -98304;
        CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB) WITHOUT ROWID`);
      const [begin, commit] = [db.prepare("BEGIN IMMEDIATE"), db.prepare("COMMIT")];
      const select = db.prepare("SELECT value FROM kv WHERE key = ?");
      const range = db.prepare("SELECT key, value FROM kv WHERE key >= ? ORDER BY key LIMIT ?");
      const replace = db.prepare("INSERT OR REPLACE INTO kv VALUES (?, ?)");
      const get = (key: string): unknown => (select.get(key) as { value: unknown }).value;
      const transaction = (body: () => void): Promise<unknown> => {
        begin.run();
        body();
        return Promise.resolve(commit.run());
      };
      return Promise.resolve({
        get: (key) => Promise.resolve(get(key)),
        put: (keys, value) => transaction(() => keys.forEach((key) => replace.run(key, value))),
        swap: (one, other) =>
          transaction(() => {
            const [first, second] = [get(one), get(other)];
            replace.run(one, second);
            replace.run(other, first);
          }),
        scan: (start, limit) => Promise.resolve(range.all(start, limit)),
        close: () => Promise.resolve(db.close()),
      });
    };
  },
};
