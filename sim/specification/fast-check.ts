/**
 * The part of fast-check that the specification uses. The build bundles it into this module, so
 * users need not install it, and their version of it changes no seed. The declarations of
 * `rutile/sim` must not reach this module, and they include those of every registered workload.
 */
export {
  Arbitrary,
  array,
  boolean,
  constant,
  constantFrom,
  integer,
  oneof,
  Random,
  record,
} from "fast-check";
export type { Value } from "fast-check";
