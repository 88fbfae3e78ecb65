/** Seeded mutation of valid input. `FC_SEED` and `FC_RUNS` search elsewhere, and longer. */
import * as fc from "fast-check";

export const fuzzOptions = (runs: number): { numRuns: number } => ({
  numRuns: Number(process.env["FC_RUNS"] ?? runs),
});

/** Boundaries of varints, and MessagePack's nil, float, 64-bit and 32-bit-length tags. */
const anyByte = fc.oneof(
  fc.nat(255),
  fc.constantFrom(0, 1, 0x7f, 0x80, 0xff, 0xc0, 0xc6, 0xcb, 0xcf, 0xdd),
);
const anyEdit = fc.record({
  at: fc.noBias(fc.nat()),
  removed: fc.constantFrom(1, 1, 1, 1, 0, 4, 1 << 20),
  inserted: fc.oneof(fc.tuple(anyByte), fc.array(anyByte, { maxLength: 10 })),
});

/** `valid` with up to three replacements, insertions, deletions or cuts. */
export const mutated = (valid: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> =>
  fc.tuple(valid, fc.array(anyEdit, { minLength: 1, maxLength: 3 })).map(([original, edits]) => {
    const bytes = [...original];
    for (const { at, removed, inserted } of edits)
      bytes.splice(at % (bytes.length + 1), removed, ...inserted);
    return Uint8Array.from(bytes);
  });
