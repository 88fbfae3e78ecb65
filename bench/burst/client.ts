/** The client process of the benchmark `burst`. It takes a `Job` and prints a `Result`. */
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { pathToFileURL } from "node:url";
import type * as Library from "../../runtime/client/index.ts";
import { median } from "../measure.ts";
import { type Job, keyOf, type Result } from "./job.ts";

const job = JSON.parse(process.argv[2]!) as Job;
const { connectTxn } = (await import(pathToFileURL(job.library).href)) as typeof Library;
const options = job.isThrottled ? { timeoutMs: 90_000 } : {};
const sockets: Socket[] = [];
let failed = 0;

/** Returns the CPU time in milliseconds. */
async function burst({ client }: ReturnType<typeof connectTxn>): Promise<number> {
  const before = process.cpuUsage();
  const gets = Array.from({ length: job.calls }, (_, i) =>
    client.get(keyOf(i / job.calls), options),
  );
  // At the first result, the newest connection is the store's, and most gets are in flight on it.
  if (job.isThrottled)
    await Promise.any(gets).then(
      () => sockets.at(-1)!.destroy(),
      () => undefined,
    );
  failed += (await Promise.allSettled(gets)).filter(({ status }) => status === "rejected").length;
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

subscribe("net.client.socket", (message) => sockets.push((message as { socket: Socket }).socket));
const [cold, warm]: [number[], number[]] = [[], []];
const first = connectTxn(job.endpoints);
if (!job.isThrottled) await first.client.get(keyOf(0));
// Without throttling, this burst only fills the caches and lets V8 compile the code.
await burst(first);
for (let round = 0; !job.isThrottled && round < job.rounds; round++) {
  warm.push(await burst(first));
  const fresh = connectTxn(job.endpoints);
  cold.push(await burst(fresh));
  fresh.close();
}
first.close();
console.log(
  JSON.stringify({ coldMs: median(cold), warmMs: median(warm), failed } satisfies Result),
);
