/** The service that the guide's example of `load` starts. */
import { connectTxn } from "rutile/client";

const { client } = connectTxn("127.0.0.1:2379");

async function request(path: string): Promise<Response> {
  await client.put(`${path}/${crypto.randomUUID()}`, String(Date.now()));
  return new Response("stored");
}

export const app: { readonly request: typeof request } = { request };
