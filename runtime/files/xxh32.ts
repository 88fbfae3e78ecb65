/** XXH32 by WebAssembly, which is about a third faster than the engine's code on a block. */
import instantiate, { type XXHashAPI } from "xxhash-wasm";
import { type Xxh32, xxh32 } from "../../engine/base/xxhash.ts";

/** Below this, the call costs more than it saves. */
const LEAST_BYTES = 1024;
/** The input is copied into the module's memory, which never shrinks. More goes in pieces. */
const MOST_BYTES = 256 << 10;

let library: XXHashAPI | undefined;
let loading: Promise<XXHashAPI> | undefined;

/** Instantiates the module once for each thread. */
export const loadXxh32 = (): Promise<XXHashAPI> =>
  (loading ??= instantiate().then((loaded) => (library = loaded)));

/** The first block starts the loading. Until that ends, the engine's code gives the same result. */
export const nodeXxh32: Xxh32 = (bytes, start, end, seed) => {
  if (end - start < LEAST_BYTES) return xxh32(bytes, start, end, seed);
  if (library === undefined) {
    void loadXxh32();
    return xxh32(bytes, start, end, seed);
  }
  if (end - start <= MOST_BYTES) return library.h32Raw(bytes.subarray(start, end), seed);
  const hash = library.create32(seed);
  for (let at = start; at < end; at += MOST_BYTES)
    hash.update(bytes.subarray(at, Math.min(at + MOST_BYTES, end)));
  return hash.digest();
};
