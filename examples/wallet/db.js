import { codecs, collection, connectTxn, subspace } from "rutile/client";

const table = (name, ...key) => subspace(`wallet.${name}`, { key, value: codecs.json() });
export const users = table("users", "string");
export const balances = table("balances", "string");
export const payments = collection("wallet.payments", {
  key: ["string", "string"], // sender, id
  value: codecs.json(),
  indexes: {
    receipts: { key: ["string"], of: (one) => (one.kind === "transfer" ? [one.to] : undefined) },
    queue: { key: ["integer"], of: (one) => (one.status === "pending" ? [one.dueMs] : undefined) },
  },
});
export const { receipts, queue } = payments.indexes;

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
