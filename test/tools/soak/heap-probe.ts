/**
 * Preloaded into every thread of a node. Answers each request of `HeapProbes`, in the directory
 * that `SOAK_PROBES` names, with the thread's live heap.
 */
import { readFileSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { threadId } from "node:worker_threads";
import { type Answer, liveBytes, type Request, REQUEST_FILE } from "./live-heap.ts";

const directory = process.env["SOAK_PROBES"]!;
const leaked: number[][] = [];

const write = (answer: Answer): void =>
  writeFileSync(join(directory, `${process.pid}-${threadId}`), JSON.stringify(answer));

async function answerRequest(): Promise<void> {
  const text = readFileSync(join(directory, REQUEST_FILE), "utf8");
  const { round, leak } = JSON.parse(text) as Request;
  // A store runs on its process's first worker thread. An array holds a number in eight bytes.
  if (leak.pid === process.pid && threadId === 1)
    leaked.push(Array.from({ length: leak.bytes / 8 }, () => 0.5));
  write({ round, bytes: await liveBytes() });
}

watch(directory, (_, name) => {
  if (name === REQUEST_FILE) void answerRequest();
}).unref();
write({ round: 0, bytes: 0 });
