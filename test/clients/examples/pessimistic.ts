/** Locks, for what must not change between reading and writing. */
import { connectTxn } from "rutile/client";

const { client, close } = connectTxn(["127.0.0.1:2379"]);
const text = (bytes?: Uint8Array): string => new TextDecoder().decode(bytes);

await client.transaction(async (t) => {
  await t.put("stock/7", "3");
  await t.put("price/7", "20");
});

const orders = Array.from({ length: 5 }, () =>
  client.transaction(
    async (t) => {
      // Locks the key. Other writers wait until this transaction ends.
      const left = Number(text(await t.getForUpdate("stock/7")));
      // Locks a key without reading or writing it.
      await t.lockKeys(["price/7"]);
      if (left === 0) return false;
      await t.put("stock/7", String(left - 1));
      return true;
    },
    { pessimistic: true },
  ),
);
const sold = await Promise.all(orders);
console.log(sold.filter(Boolean).length); // → 3
close();
