import { codecs, connectTxn, subspace } from "rutile/client";

const table = (name, ...key) => subspace(`wallet.${name}`, { key, value: codecs.json() });
export const users = table("users", "string");
export const balances = table("balances", "string");
export const payments = table("payments", "string", "string"); // sender, id
export const receipts = table("receipts", "string", "string", "string"); // recipient, sender, id
export const queue = table("queue", "integer", "string", "string"); // due time, sender, id

let connection;

export function db() {
  connection ??= connectTxn((process.env.RUTILE_PD || "127.0.0.1:2379").split(","));
  return connection.client;
}

export const transact = (fn) => db().transaction(fn, { awaitOutcome: true });

export async function credit(t, name, amount) {
  await balances.put(t, [name], (await balances.get(t, [name])) + amount);
}

export async function list(space, reader, name) {
  const values = [];
  for await (const { value } of space.scan(reader, { prefix: [name] })) values.push(value);
  return values;
}
