/**
 * Notes which call of a collection is running, and records its failure. The library reads
 * definitions and scans records on its own behalf, and a report must name the program's call.
 */
import { Collection } from "../../client/collections/collection.ts";
import { Index } from "../../client/collections/collection-index.ts";
import { SubspaceReads } from "../../client/typed/subspace-reads.ts";
import { captureStack } from "../callers.ts";
import { inside, withContext } from "../context.ts";
import type { Recording } from "./recording.ts";

type Method = (this: object, ...args: unknown[]) => unknown;

/** By simulation. */
export const recordings: WeakMap<object, Recording> = new WeakMap();

/** Changes the classes, because programs declare their collections before any run. */
export function recordCollectionCalls(): void {
  // A collection inherits its reads. Its own methods come first, so that none is wrapped twice.
  for (const { prototype } of [Collection, Index, SubspaceReads]) {
    const isInherited = prototype === SubspaceReads.prototype;
    const owner = isInherited ? Collection.prototype : prototype;
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      const kind: unknown = typeof value === "function" && Reflect.get(value, Symbol.toStringTag);
      if (kind !== "AsyncFunction" && kind !== "AsyncGeneratorFunction") continue;
      if (isInherited && Object.hasOwn(owner, name)) continue;
      const subject = prototype === Index.prototype ? "an index" : "a collection";
      const apply = (method: Method, self: object, args: unknown[]): unknown =>
        noted(`${name}() of ${subject}`, kind !== "AsyncFunction", () => method.apply(self, args));
      const wrapped = new Proxy(value as Method, { apply });
      Object.defineProperty(owner, name, { value: wrapped, writable: true, configurable: true });
    }
  }
}

function noted(text: string, isGenerator: boolean, act: () => unknown): unknown {
  const here = inside.getStore();
  const recording = here && recordings.get(here.simulation);
  if (here === undefined || recording === undefined || here.call !== undefined) return act();
  const call = { text, stack: captureStack() };
  const run = async (step: () => unknown): Promise<unknown> => {
    try {
      return await withContext({ call }, step);
    } catch (error) {
      const { name } = (inside.getStore() ?? here).process;
      recording.addFailedCall(name, call.stack, text, error);
      throw error;
    }
  };
  if (!isGenerator) return run(act);
  const generator = act() as AsyncGenerator;
  const next = generator.next.bind(generator);
  return Object.defineProperty(generator, "next", { value: () => run(next) });
}
