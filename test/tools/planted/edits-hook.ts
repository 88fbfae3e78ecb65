/** For `node --import`: replaces the code of the built files that standard input lists as JSON. */
import { json } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { isMainThread } from "node:worker_threads";
import { replaceModules } from "./replace-modules.ts";

type Edits = readonly (readonly [path: string, code: string])[];

if (isMainThread) {
  const edits = (await json(process.stdin)) as Edits;
  replaceModules(new Map(edits.map(([path, code]) => [pathToFileURL(path).href, code])));
}
