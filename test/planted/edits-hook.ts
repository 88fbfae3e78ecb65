/** For `node --import`: replaces the code of the built files that standard input lists as JSON. */
import nodeModule, { type LoadHook } from "node:module";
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

if (isMainThread) {
  const data = (await json(process.stdin)) as Edits;
  // Node 20 has only hooks in another thread, which double the time that modules take to load.
  const { registerHooks } = nodeModule as { registerHooks?: (hooks: { load: LoadHook }) => void };
  initialize(data);
  if (registerHooks === undefined) nodeModule.register(import.meta.url, { data });
  else registerHooks({ load });
}
