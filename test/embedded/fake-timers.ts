/** Runs conflicting transactions and a watch while no global timer fires and no clock moves. */
import { open } from "../../runtime/embedded/index.ts";

const frozenMs = Date.now();
Date.now = () => frozenMs;
for (const name of ["setTimeout", "setInterval", "setImmediate", "queueMicrotask"])
  Object.defineProperty(globalThis, name, { value: () => 1 });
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
