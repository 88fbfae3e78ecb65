/** What the tests of unknown fields share. */
import { z } from "zod";
import { codecs, collection, subspace, type TxnClient } from "rutile/client";
import { open } from "rutile/embedded";

export const key = ["integer"] as const;
const byName = { key: ["string"], of: (user: any) => [user.name ?? ""] as const } as const;

type Declare = (prefix: string, value: any, schema: any) => any;

export const KINDS: Readonly<Record<string, Declare>> = {
  subspace: (prefix, value) => subspace(prefix, { key, value }),
  versioned: (prefix, value, output) => subspace(prefix, { key, value, output, version: 1 }),
  collection: (prefix, value) => collection(prefix, { key, value }),
  indexed: (prefix, value) => collection(prefix, { key, value, indexes: { byName } }),
};

let prefixes = 0;

/** The same records with the schema, and with one that knows all fields. */
export function releases(
  schema: unknown,
  declare: Declare = KINDS["collection"]!,
  codec: typeof codecs.json = codecs.json,
): any[] {
  const prefix = `unknown fields ${++prefixes}`;
  return [schema, z.unknown()].map((one) => declare(prefix, codec(one as never), one));
}

export async function withClient(body: (client: TxnClient) => Promise<void>): Promise<void> {
  const { client, close } = await open(":memory:");
  await body(client).finally(close);
}

/** Returns what is stored after `change` was applied to the read of `stored`. */
export async function updated(
  client: TxnClient,
  schema: unknown,
  stored: unknown,
  change: (read: any) => unknown,
): Promise<unknown> {
  const [older, newer] = releases(schema);
  await newer.put(client, [1], stored);
  await client.transaction(async (t) => older.put(t, [1], change(await older.get(t, [1]))));
  return await newer.get(client, [1]);
}

export const person: z.ZodObject<{ name: z.ZodString }> = z.object({ name: z.string() });
export const ada = { name: "Ada", phone: "1" };
export const bob = { name: "Bob", phone: "2" };
