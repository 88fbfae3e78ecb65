/** The seed of all property tests. The runner prints it, and `FC_SEED` chooses another. */
import * as fc from "fast-check";

const text = process.env["FC_SEED"] ?? "1";
if (!/^-?\d{1,15}$/.test(text)) throw new Error(`FC_SEED must be an integer, not "${text}"`);

export const SEED: number = Number(text);

// Where only the verdict matters, as with a planted bug, `FC_NO_SHRINK` saves the shrinking.
fc.configureGlobal({ seed: SEED, endOnFailure: process.env["FC_NO_SHRINK"] !== undefined });
