/** The seed of all property tests. The runner prints it, and `FC_SEED` chooses another. */
import fc from "fast-check";

const text = process.env["FC_SEED"] ?? "1";
if (!/^-?\d{1,15}$/.test(text)) throw new Error(`FC_SEED must be an integer, not "${text}"`);

export const SEED: number = Number(text);

fc.configureGlobal({ seed: SEED });
