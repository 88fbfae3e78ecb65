/** Prints what becomes of expiring values while `Date.now` is frozen, wrong or jumps. */
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "../../../embedded/index.ts";

const [MINUTE, HOUR] = [60_000, 3_600_000];
const realNow = Date.now;
process.removeAllListeners("warning");
process.on("warning", ({ message }) =>
  console.log(/is \d+ s \w+/.exec(message)?.[0].replace(/\d+/, "N")),
);

let fakeMs = realNow();
Date.now = () => fakeMs;
const memory = await open(":memory:");
for (const stepMs of [0, -300, -1e11]) {
  fakeMs += stepMs;
  await memory.client.transaction(async (t) => {
    await sleep(20);
    fakeMs += stepMs === -300 ? 5000 : 0;
    await t.put("k", "v", { expireInMs: MINUTE });
  });
  const seen: boolean[] = [];
  for (const ms of [MINUTE - 1, 1]) {
    fakeMs += ms;
    seen.push((await memory.client.get("k")) !== undefined);
  }
  console.log("frozen", ...seen);
}
await memory.close();

let offsetMs = 24 * HOUR;
Date.now = () => realNow() + offsetMs;
const first = await open("data");
await first.client.put("old", "v", { expireInMs: 5 * MINUTE });
await first.client.transaction(async (t) => {
  offsetMs += 10 * MINUTE;
  await t.put("new", "v", { expireInMs: 7 * MINUTE });
});
const keys = async (client: typeof first.client): Promise<string> =>
  (await client.batchGet(["old", "new"])).map(({ key }) => new TextDecoder().decode(key)).join();
console.log("suspended:", await keys(first.client));
await first.close();

for (const minutes of [0, 6, 8]) {
  offsetMs = minutes * MINUTE;
  const { client, close } = await open("data");
  const found = await keys(client);
  await close();
  console.log(`set back, ${minutes} minutes later:`, found || "none");
}
