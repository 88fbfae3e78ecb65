/**
 * One application on Rutile, SQLite and PostgreSQL. Each stores a row as JSON under its id, and an
 * index entry under its owner, its number and its id. Each syncs every commit.
 */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { ClientConfig, Pool, PoolClient } from "pg";
import type * as Client from "../../runtime/client/index.ts";
import type * as Embedded from "../../runtime/embedded/index.ts";
import { entryOf } from "../embedded/engines.ts";
import { type Row, ROW_SCHEMA } from "./rows.ts";

export const LIST_LENGTH = 20;
export const POSTGRES_CONNECTIONS = 16;
const POSTGRES_PAGE_ROWS = 1000;

/** With `json`, no schema runs, and a date is read as its text. */
export type Codec = "zod" | "json";

export type Target =
  | {
      readonly type: "embedded";
      readonly checkout: string;
      readonly directory: string;
      readonly shared: boolean;
    }
  | { readonly type: "cluster"; readonly checkout: string; readonly endpoints: string }
  | { readonly type: "sqlite"; readonly directory: string }
  | { readonly type: "postgres"; readonly connection: ClientConfig };

type Awaitable<T> = T | Promise<T>;

export interface Database {
  /** One transaction. */
  insert(rows: readonly Row[]): Awaitable<unknown>;
  get(id: string): Awaitable<Row | undefined>;
  /** One transaction that reads the row and writes it. */
  update(id: string): Awaitable<unknown>;
  /** The owner's newest rows. */
  list(owner: number): Awaitable<readonly (Row | undefined)[]>;
  scan(visit: (row: Row) => void): Awaitable<void>;
  /** Builds a further index, passes that to `running`, checks it, and returns the rows. */
  build?(running: <T>(build: Promise<T>) => Promise<T>): Promise<number>;
}

export function openDatabase(
  target: Target,
  codec: Codec,
  isCollection: boolean = false,
): Promise<Database> {
  if (target.type === "sqlite") return openSqlite(target.directory, PEER_CODECS[codec]);
  if (target.type === "postgres") return openPostgres(target.connection, PEER_CODECS[codec]);
  return (isCollection ? openCollection : openRutile)(target, codec);
}

const done = (row: Row | undefined): Row => ({ ...row!, state: "done" });

type RutileTarget = Extract<Target, { checkout: string }>;

async function connect(
  target: RutileTarget,
): Promise<typeof Client & { client: Client.TxnClient }> {
  const { checkout } = target;
  const library = (await import(entryOf(checkout, "./client"))) as typeof Client;
  const embedded = async (): Promise<typeof Embedded> => import(entryOf(checkout));
  const { client } =
    target.type === "cluster"
      ? library.connectTxn([target.endpoints])
      : await (await embedded()).open(target.directory, { shared: target.shared });
  return { ...library, client };
}

async function openCollection(target: RutileTarget, codec: Codec): Promise<Database> {
  const { client, codecs, collection } = await connect(target);
  const value = codec === "zod" ? codecs.json(ROW_SCHEMA) : codecs.json<Row>();
  const declared = { key: ["string"], value: value as Client.Codec<Row> } as const;
  const byOwner = {
    key: ["integer", "integer"],
    of: (row: Row) => [row.owner, row.number] as const,
  } as const;
  const byNumber = {
    key: ["integer"],
    of: (row: Row) => [row.number] as const,
    unique: true,
  } as const;
  const items = collection("items", { ...declared, indexes: { byOwner, byNumber } });
  const first = collection("items", { ...declared, indexes: { byOwner } });
  // The release without `byNumber` comes first, so that only `build` registers that index.
  await first.delete(client, [""]);
  return {
    insert: (rows) =>
      client.transaction(async (t) => {
        for (const row of rows) await items.insert(t, [row.id], row);
      }),
    get: (id) => items.get(client, [id]),
    update: (id) =>
      client.transaction(async (t) => items.put(t, [id], done(await items.get(t, [id])))),
    async list(owner) {
      const options = { prefix: [owner], limit: LIST_LENGTH, reverse: true } as const;
      return (await items.indexes.byOwner.page(client, options)).entries.map((one) => one.value);
    },
    async scan(visit) {
      for await (const { value: row } of items.scan(client)) visit(row);
    },
    async build(running) {
      const { records } = await running(items.indexes.byNumber.build(client));
      assert.deepEqual(await items.indexes.byNumber.check(client), {
        missing: 0,
        stale: 0,
        duplicates: 0,
      });
      return records;
    },
  };
}

async function openRutile(target: RutileTarget, codec: Codec): Promise<Database> {
  const { client, codecs, subspace } = await connect(target);
  const items =
    codec === "zod"
      ? subspace("items", { key: ["string"], value: ROW_SCHEMA })
      : subspace("items", { key: ["string"], value: codecs.json<Row>() });
  const index = subspace("byOwner", { key: ["integer", "integer", "string"], value: codecs.none });
  return {
    insert: (rows) =>
      client.transaction(async (t) => {
        for (const row of rows) {
          await items.put(t, [row.id], row);
          await index.put(t, [row.owner, row.number, row.id], undefined);
        }
      }),
    get: (id) => items.get(client, [id]),
    update: (id) =>
      client.transaction(async (t) => items.put(t, [id], done(await items.get(t, [id])))),
    async list(owner) {
      const snapshot = await client.snapshot();
      const ids: [string][] = [];
      const entries = index.scan(snapshot, { prefix: [owner], limit: LIST_LENGTH, reverse: true });
      for await (const { key } of entries) ids.push([key[2]]);
      return items.batchGet(snapshot, ids);
    },
    async scan(visit) {
      for await (const { value } of items.scan(client)) visit(value);
    },
  };
}

interface PeerCodec {
  readonly encode: (row: Row) => string;
  readonly decode: (text: string) => Row;
}

/** The peers run the schema once for each read and each write. */
const PEER_CODECS: Readonly<Record<Codec, PeerCodec>> = {
  json: { encode: (row) => JSON.stringify(row), decode: (text) => JSON.parse(text) as Row },
  zod: {
    encode: (row) => JSON.stringify(ROW_SCHEMA.parse(row)),
    decode(text) {
      const stored = JSON.parse(text) as { added: string | Date };
      stored.added = new Date(stored.added);
      return ROW_SCHEMA.parse(stored);
    },
  },
};

const padded = (number: number): string => String(number).padStart(8, "0");
const rowKey = (id: string): string => `i/${id}`;
const indexKey = ({ owner, number, id }: Row): string =>
  `o/${padded(owner)}/${padded(number)}/${id}`;
const indexRange = (owner: number): string[] => [`o/${padded(owner)}/`, `o/${padded(owner)}0`];
const idInIndex = (key: string): string => key.slice(key.lastIndexOf("/") + 1);

async function openSqlite(directory: string, { encode, decode }: PeerCodec): Promise<Database> {
  const { DatabaseSync } = await import("@photostructure/sqlite");
  mkdirSync(directory, { recursive: true });
  const db = new DatabaseSync(join(directory, "data.sqlite"));
  // The cache is as large as all of Rutile's default memory.
  db.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -262144;
    CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v TEXT)`);
  // Its statements do not keep it from being collected, which would close it.
  process.on("exit", () => db.close());
  const begin = db.prepare("BEGIN");
  const commit = db.prepare("COMMIT");
  const put = db.prepare(
    "INSERT INTO kv VALUES (?, ?) ON CONFLICT (k) DO UPDATE SET v = excluded.v",
  );
  const select = db.prepare("SELECT v FROM kv WHERE k = ?");
  const newest = db.prepare(
    `SELECT k FROM kv WHERE k > ? AND k < ? ORDER BY k DESC LIMIT ${LIST_LENGTH}`,
  );
  const all = db.prepare("SELECT v FROM kv WHERE k > 'i/' AND k < 'i0' ORDER BY k");
  const get = (id: string): Row => decode((select.get(rowKey(id)) as { v: string }).v);
  const transaction = <T>(body: () => T): T => {
    begin.run();
    const result = body();
    commit.run();
    return result;
  };
  return {
    insert: (rows) =>
      transaction(() => {
        for (const row of rows) {
          put.run(rowKey(row.id), encode(row));
          put.run(indexKey(row), "");
        }
      }),
    get,
    update: (id) => transaction(() => put.run(rowKey(id), encode(done(get(id))))),
    list: (owner) =>
      transaction(() =>
        (newest.all(...indexRange(owner)) as { k: string }[]).map(({ k }) => get(idInIndex(k))),
      ),
    scan(visit) {
      for (const { v } of all.iterate() as Iterable<{ v: string }>) visit(decode(v));
    },
  };
}

const STATEMENTS = {
  insert: "INSERT INTO kv SELECT * FROM unnest($1::text[], $2::text[])",
  get: "SELECT v FROM kv WHERE k = $1",
  lock: "SELECT v FROM kv WHERE k = $1 FOR UPDATE",
  update: "UPDATE kv SET v = $2 WHERE k = $1",
  newest: `SELECT k FROM kv WHERE k > $1 AND k < $2 ORDER BY k DESC LIMIT ${LIST_LENGTH}`,
  many: "SELECT v FROM kv WHERE k = ANY($1)",
  page: `SELECT k, v FROM kv WHERE k > $1 AND k < 'i0' ORDER BY k LIMIT ${POSTGRES_PAGE_ROWS}`,
};

async function openPostgres(
  connection: ClientConfig,
  { encode, decode }: PeerCodec,
): Promise<Database> {
  const pg = await import("pg");
  const pool = new pg.Pool({ ...connection, max: POSTGRES_CONNECTIONS, idleTimeoutMillis: 0 });
  await pool.query('CREATE TABLE kv (k text COLLATE "C" PRIMARY KEY, v text)');
  const run = async (
    on: Pool | PoolClient,
    name: keyof typeof STATEMENTS,
    ...values: unknown[]
  ): Promise<{ k: string; v: string }[]> =>
    (await on.query<{ k: string; v: string }>({ name, text: STATEMENTS[name], values })).rows;
  return {
    insert(rows) {
      const keys = rows.flatMap((row) => [rowKey(row.id), indexKey(row)]);
      const values = rows.flatMap((row) => [encode(row), ""]);
      return run(pool, "insert", keys, values);
    },
    get: async (id) => decode((await run(pool, "get", rowKey(id)))[0]!.v),
    async update(id) {
      const on = await pool.connect();
      await on.query("BEGIN");
      const [found] = await run(on, "lock", rowKey(id));
      await run(on, "update", rowKey(id), encode(done(decode(found!.v))));
      await on.query("COMMIT");
      on.release();
    },
    async list(owner) {
      const entries = await run(pool, "newest", ...indexRange(owner));
      const keys = entries.map(({ k }) => rowKey(idInIndex(k)));
      return (await run(pool, "many", keys)).map(({ v }) => decode(v));
    },
    async scan(visit) {
      for (let after: string | undefined = rowKey(""); after !== undefined;) {
        const page = await run(pool, "page", after);
        for (const { v } of page) visit(decode(v));
        after = page.at(-1)?.k;
      }
    },
  };
}
