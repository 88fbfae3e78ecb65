/**
 * Cleans up after a `rutile chaos` that was killed. Each line of its input lists what exists now,
 * and the input ends when the command does.
 */
import { createInterface } from "node:readline";
import { ignoreDebugSignal } from "../../runtime/debug-signal.ts";
import { type Leftovers, removeLeftovers } from "./leftovers.ts";

ignoreDebugSignal();
let last: string | undefined;
for await (const line of createInterface({ input: process.stdin })) last = line;
for (const one of JSON.parse(last ?? "[]") as readonly Leftovers[]) removeLeftovers(one);
