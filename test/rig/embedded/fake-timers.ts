/** Runs conflicting transactions, a watch and expiry while timers and clocks are fake. */
import { open } from "../../../embedded/index.ts";

let frozenMs = Date.now();
Date.now = () => frozenMs;
for (const name of ["setTimeout", "setInterval", "setImmediate", "queueMicrotask"])
  Object.defineProperty(globalThis, name, { value: () => 1 });
performance.now = () => 0;
Object.defineProperty(globalThis, "performance", { value: { now: () => 0 } });

const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

for (const directory of [":memory:", "data"]) {
  const { client, close } = await open(directory);
  const events = client.watch({ from: await client.timestamp() });
  const append = (): Promise<void> =>
    client.transaction(async (t) => t.put("n", `${text(await t.get("n"))}x`));
  await Promise.all([append(), append(), append()]);
  console.log(text(await client.get("n")), text((await events.next()).value?.changes[0]?.value));
  await close();
}

const { client, close } = await open(":memory:");
await client.put("session", "open", { expireInMs: 3_600_000 });
for (const minutes of [59, 2]) {
  frozenMs += minutes * 60_000;
  await client.put("other", "value");
  console.log(text(await client.get("session")) || "expired");
}
await close();
