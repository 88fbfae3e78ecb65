/** The bank on PostgreSQL: a table of accounts, and transfers between them. */
import type { Client } from "pg";
import { OPENING_BALANCE } from "./accounts.ts";
import type { Draw } from "./accounts.ts";
import type { Caller, Load } from "./load.ts";
import type { Postgres } from "./postgres.ts";

/** Makes the table with its accounts, and leaves the server as rested as it gets. */
export async function fillPostgres(server: Postgres, accounts: number): Promise<void> {
  const client = await server.connect();
  // Room in the pages lets updates spare the index, as those who tune for transfers have it.
  await client.query(
    `CREATE TABLE account (id integer PRIMARY KEY, balance bigint NOT NULL) WITH (fillfactor = 80)`,
  );
  await client.query(
    `INSERT INTO account SELECT id, ${OPENING_BALANCE} FROM generate_series(0, ${accounts - 1}) id`,
  );
  await client.query(
    `CREATE FUNCTION transfer(source integer, target integer, amount bigint) RETURNS void AS $$
     BEGIN
       PERFORM 1 FROM account WHERE id IN (source, target) ORDER BY id FOR UPDATE;
       UPDATE account SET balance = balance - amount WHERE id = source;
       UPDATE account SET balance = balance + amount WHERE id = target;
     END $$ LANGUAGE plpgsql`,
  );
  await client.query("VACUUM ANALYZE account");
  await client.query("CHECKPOINT");
  await client.end();
}

/** All money that there is. */
export async function totalOfPostgres(server: Postgres): Promise<number> {
  const client = await server.connect();
  const { rows } = await client.query<{ total: string }>(
    "SELECT sum(balance) AS total FROM account",
  );
  await client.end();
  return Number(rows[0]?.total);
}

/** How callers get connections of their own that outlive the windows: connecting is dear. */
export class Connections {
  readonly #free: Client[] = [];
  readonly #all: Client[] = [];

  async open(server: Postgres, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const client = await server.connect();
      this.#all.push(client);
      this.#free.push(client);
    }
  }

  take(): Client {
    const client = this.#free.pop();
    if (client === undefined) throw new Error("more callers than connections");
    return client;
  }

  give(client: Client): void {
    this.#free.push(client);
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map((client) => client.end()));
  }
}

const LOCK = {
  name: "lock",
  text: "SELECT id, balance FROM account WHERE id IN ($1, $2) ORDER BY id FOR UPDATE",
};
const SET = { name: "set", text: "UPDATE account SET balance = $2 WHERE id = $1" };
const CALL = { name: "call", text: "SELECT transfer($1, $2, $3)" };

/** Reads and then writes what it has computed, a statement at a time, as the Rutile client does. */
async function transferByStatements(client: Client, draw: Draw): Promise<void> {
  const [a, b] = draw.within();
  await client.query("BEGIN");
  const { rows } = await client.query<{ balance: string }>({ ...LOCK, values: [a, b] });
  const [from, to] = rows.map(({ balance }) => BigInt(balance));
  if (from === undefined || to === undefined) throw new Error("an account is missing");
  await client.query({ ...SET, values: [a, from - 1n] });
  await client.query({ ...SET, values: [b, to + 1n] });
  await client.query("COMMIT");
}

/** All in one message: the server computes. */
async function transferByFunction(client: Client, draw: Draw): Promise<void> {
  const [a, b] = draw.within();
  await client.query({ ...CALL, values: [a, b, 1] });
}

export function postgresLoads(connections: Connections, draw: Draw): readonly Load[] {
  const load = (label: string, transfer: (client: Client, draw: Draw) => Promise<void>): Load => ({
    system: "PostgreSQL",
    label,
    caller: (): Caller => {
      const client = connections.take();
      return {
        turn: () => transfer(client, draw).then(() => 1),
        end: () => Promise.resolve(connections.give(client)),
      };
    },
  });
  return [
    load("transfer, statements", transferByStatements),
    load("transfer, function", transferByFunction),
  ];
}
