/** For `node --import`: replaces the code of the built files that standard input lists as JSON. */
import { type LoadHook, register } from "node:module";
import { json } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { isMainThread } from "node:worker_threads";

type Edits = readonly (readonly [path: string, code: string])[];

const edited = new Map<string, string>();

export function initialize(edits: Edits): void {
  for (const [path, code] of edits) edited.set(pathToFileURL(path).href, code);
}

export const load: LoadHook = (url, context, next) => {
  const source = edited.get(url);
  return source === undefined
    ? next(url, context)
    : { format: "module", source, shortCircuit: true };
};

if (isMainThread) register(import.meta.url, { data: await json(process.stdin) });
