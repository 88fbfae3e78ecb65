/**
 * The part of fast-check that the specification uses. The build bundles it into this module, so
 * users need not install it, and their version of it changes no seed. The declarations of
 * `rutile/sim` reach this module, and keep the directives below because they are doc comments.
 */
/* oxlint-disable typescript/ban-ts-comment, typescript/prefer-ts-expect-error */

/** @ts-ignore: users may lack the package. */
export { array, boolean, constant, constantFrom, integer, oneof, Random, record } from "fast-check";
/** @ts-ignore: users may lack the package. */
export type { Arbitrary } from "fast-check";
