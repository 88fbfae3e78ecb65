/**
 * Recognises the error of `fc.pre`, without loading fast-check. Early releases do not register the
 * symbol.
 */
const FOOTPRINT = "Symbol(fast-check/PreconditionFailure)";

/** Whether the error asks the property test to skip its input. */
export const isSkip = (error: unknown): boolean =>
  (error as { readonly footprint?: symbol } | undefined)?.footprint?.toString() === FOOTPRINT;
