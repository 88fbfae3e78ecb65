/** The remedies that several errors of typed values name. */

export const MOVE_TRANSFORMS = "move the transforms of `output` to `value`";
export const UPGRADE = "upgrade this program";

export const DECLARE_VERSION: string =
  "a schema that transforms values needs a version. 1. Replace put() and insert() by putInput() " +
  "and insertInput() for a new input, and by putOutput() and insertOutput() for a value that you " +
  "have read. 2. Declare `version: 1`, and the schema of the results as `output`. 3. Stop the " +
  "older processes before the new ones write. See docs/reference/schemas.md";

export const NEEDS_OUTPUT: string =
  "a subspace with a version and a schema needs `output`, the schema of its stored values. If " +
  "`value` transforms nothing, pass the same schema as both. If `version` is a field of your " +
  "own, remove it";

/** For an object with unknown fields that a program puts where they cannot go. */
export const OTHER_PLACE: string =
  "To store only the fields that the program sees, put structuredClone(value). To take the " +
  "others along, add them to both schemas";
