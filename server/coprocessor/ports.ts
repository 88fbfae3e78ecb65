/** The coprocessor's ports on Node. Tables are built on first use. */
import { createHash, randomBytes } from "node:crypto";
import type { EvalPorts } from "../../engine/coprocessor/expression/ports.ts";
import { encodeCodePoint } from "../../engine/coprocessor/text/utf8.ts";
import { bitsOf } from "../../engine/coprocessor/types/hybrid.ts";
import { loadCharacterTable, loadWeights } from "./character-table.ts";
import { loadCharset } from "./charsets.ts";
import { createOffload } from "./offload.ts";
import { compileRegexp } from "./regexp.ts";
import { platformZones } from "./zones.ts";

export const platformPorts: EvalPorts = {
  zones: platformZones,
  randomBytes: (count) => Uint8Array.from(randomBytes(count)),
  hash: (name, data) => createHash(name).update(data, "latin1").digest("hex"),
  charset: memoized(loadCharset),
  weights: memoized(loadWeights),
  gb18030Case: memoized((to) => {
    const table = loadCharacterTable(`gb18030_${to}`);
    return (point) => encodeCodePoint(Number(bitsOf(table(point))));
  }),
  regexp: compileRegexp,
  offload: createOffload(),
};

function memoized<Name, Result>(load: (name: Name) => Result): (name: Name) => Result {
  const loaded = new Map<Name, Result>();
  return (name) => {
    return loaded.getOrInsertComputed(name, () => load(name));
  };
}
