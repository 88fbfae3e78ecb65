/** A payment whose outcome can be found out, whatever becomes of the answer. */
import { ClientError, connectTxn } from "rutile/client";

const { client, close } = connectTxn(["127.0.0.1:2379"]);
const text = (bytes?: Uint8Array): string => new TextDecoder().decode(bytes);

async function pay(amount: number): Promise<void> {
  try {
    await client.transaction(async (t) => {
      await t.put("paid", String(Number(text(await t.get("paid"))) + amount));
    });
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason !== "undetermined") throw error;
    const { committed } = await error.outcome();
    if (!committed) await pay(amount);
  }
}

await pay(10);
console.log(text(await client.get("paid"))); // → 10
close();
