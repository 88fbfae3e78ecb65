// One program for three places: a directory, the URL of a cluster, or "sim".
import { connectTxn, type TxnClient } from "rutile/client";
import { open } from "rutile/embedded";
import { Queue } from "./queue.js";

async function run(client: TxnClient): Promise<void> {
  const queue = new Queue(client);
  for (const name of ["ada/email", "ada/invoice", "bob/email", "ada/email"]) {
    const [customer, kind] = name.split("/");
    console.log((await queue.add({ name, customer, kind })) ? "added" : "duplicate", name);
  }
  const worker = async (kind: string): Promise<void> => {
    for (let job; (job = await queue.claim(kind));) await queue.finish(job.id);
  };
  while ((await queue.list("ready")).length > 0)
    await Promise.all(["email", "invoice"].map(worker));
  console.log("done", ...(await queue.list("done")).map((job) => job.name));
}

const place = process.argv[2] ?? "./data";
if (place === "sim") {
  const { simulate } = await import("rutile/sim");
  await simulate(({ txn }) => run(txn), { faults: [], settings: "usual" });
} else {
  const { client, close } = /^https?:/.test(place) ? connectTxn(place) : await open(place);
  await run(client).finally(close);
}
