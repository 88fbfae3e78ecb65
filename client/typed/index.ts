/** Typed data, for the entry points that have no use for the rest of `rutile/client`. */
export { codecs } from "./codecs.ts";
export { subspace } from "./subspace.ts";
