/** Calls a test's replacement of `fetch`, after a pause if the process has one there. */
import { types } from "node:util";
import { type ConnectedProcess, CONNECTION } from "../sim/frontends/proptest/process.ts";
import type { Callable } from "./ambience.ts";
import { inside, withContext } from "./context.ts";
import type { SimulatedProcess } from "../sim/frontends/proptest/first-process.ts";

export function callMock(process: SimulatedProcess, mock: Callable, args: unknown[]): unknown {
  const call = (given: unknown[]): unknown =>
    withContext({ isInMock: true }, (): unknown => Reflect.apply(mock, undefined, given));
  if (inside.getStore()?.isInMock === true) return call(args);
  const pause = (process as ConnectedProcess)[CONNECTION].beforeFetch();
  if (pause === undefined) return call(args);
  // The real `fetch` reads its arguments at once, so the caller may change them for its next call.
  const copies = args.map((one) => copyOf(one, DEPTH));
  const [input, init] = args as (Pick<RequestInit, "signal"> | undefined)[];
  const signal = init?.signal ?? input?.signal;
  return pause.then(() => {
    // A mock that only listens for the event would never answer.
    if (signal?.aborted === true) throw signal.reason;
    return call(copies);
  });
}

/** The options, their list of headers, and its pairs. */
const DEPTH = 3;

function copyOf(value: unknown, depth: number): unknown {
  if (typeof value !== "object" || value === null || depth === 0) return value;
  if (Array.isArray(value)) return value.map((one) => copyOf(one, depth - 1));
  if (value.constructor?.name === "Object")
    return Object.fromEntries(Object.entries(value).map(([k, v]) => [k, copyOf(v, depth - 1)]));
  if (Buffer.isBuffer(value)) return Buffer.from(value);
  if (ArrayBuffer.isView(value) || types.isArrayBuffer(value)) return structuredClone(value);
  if (value instanceof URL) return new URL(value);
  if (value instanceof URLSearchParams) return new URLSearchParams(value);
  if (value instanceof Headers) return new Headers(value);
  if (!(value instanceof FormData)) return value;
  const form = new FormData();
  for (const [name, field] of value) form.append(name, field);
  return form;
}
