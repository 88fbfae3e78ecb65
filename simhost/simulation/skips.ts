/** Recognises the error of `fc.pre`, without loading fast-check. */
const FOOTPRINT = Symbol.for("fast-check/PreconditionFailure");

/** Whether the error asks the property test to skip its input. */
export const isSkip = (error: unknown): boolean =>
  (error as { readonly footprint?: unknown } | undefined)?.footprint === FOOTPRINT;
