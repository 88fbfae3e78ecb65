// Replaces the files of the bundle while nodes may run from it. A running node loads some chunks
// only when it needs them, so the chunks of earlier builds stay. The folder's `.npmignore` lists
// them, from the oldest to the newest, and so keeps them out of the package.
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeChanged } from "./write-changed.mjs";

const LIST = ".npmignore";
/** About ten builds that change every chunk. */
export const KEPT_FILES = 1000;

/** The name of a chunk ends in the hash of its content. */
const isChunk = (name) => /-[A-Z0-9]{8}\.js$/.test(name);

/** `files` maps each name to its content. */
export function updateBundle(folder, files) {
  // An entry point must not appear before the chunks that it imports.
  const names = [...files.keys()].sort((a, b) => isChunk(b) - isChunk(a));
  for (const name of names) writeChanged(join(folder, name), files.get(name));
  const list = join(folder, LIST);
  const listed = existsSync(list) ? readFileSync(list, "utf8").split("\n") : [];
  const unused = readdirSync(folder)
    .filter((name) => name !== LIST && !files.has(name) && !name.endsWith(".tmp"))
    .sort((a, b) => ageOf(b) - ageOf(a));
  const kept = unused.filter(isChunk).slice(-KEPT_FILES);
  for (const name of unused) if (!kept.includes(name)) rmSync(join(folder, name), { force: true });
  writeChanged(list, [...kept, "*.tmp", ""].join("\n"));

  function ageOf(name) {
    return listed.includes(name) ? listed.length - listed.indexOf(name) : 0;
  }
}
