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

/** The last resort for an object with unknown fields. */
export const CLONE: string =
  "Otherwise delete the target key and put structuredClone(value), which loses them, and any that " +
  "the target has. A clone alone would inherit the target's";

/** For an object with unknown fields that a program puts where they cannot go. */
export const OTHER_PLACE: string = `To keep them, use a declaration that knows these fields. ${CLONE}`;

/** For a field that a migration returns and the schema leaves out. */
export const STRIPPED: string =
  "To keep it, add it to the schema. To remove it, leave it out in the migration's function";
