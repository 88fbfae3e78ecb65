/**
 * FarmHash's 64-bit fingerprint, which never changes between versions and machines. TiKV names keys
 * by it where it reports deadlocks, and clients compare it with that of their own keys.
 *
 * Words are little-endian and arithmetic is modulo 2^64. The constants, the rotations and the order
 * of steps are the definition, and mean nothing else.
 */
const K0 = 0xc3a5c85c97cb3127n;
const K1 = 0xb492b66fbe98f273n;
const K2 = 0x9ae16a3b2f90404fn;

/** The fingerprint of `bytes`, an unsigned 64-bit integer. Borrows `bytes`. */
export function fingerprint64(bytes: Uint8Array): bigint {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length <= 16) return upTo16(view);
  return bytes.length <= 64 ? upTo64(view) : beyond64(view);
}

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);

/** Rotates the bits to the right. */
function rotate(value: bigint, bits: bigint): bigint {
  const word = u64(value);
  return (word >> bits) | u64(word << (64n - bits));
}

const fold = (value: bigint): bigint => value ^ (value >> 47n);

/** Two words to one. */
function join(a: bigint, b: bigint, factor: bigint): bigint {
  const first = fold(u64((u64(a) ^ u64(b)) * factor));
  return u64(fold(u64((u64(b) ^ first) * factor)) * factor);
}

function upTo16(view: DataView): bigint {
  const size = view.byteLength;
  const length = BigInt(size);
  const factor = K2 + 2n * length;
  if (size >= 8) {
    const a = view.getBigUint64(0, true) + K2;
    const b = view.getBigUint64(size - 8, true);
    return join(rotate(b, 37n) * factor + a, (rotate(a, 25n) + b) * factor, factor);
  }
  if (size >= 4) {
    const a = BigInt(view.getUint32(0, true));
    return join(length + (a << 3n), BigInt(view.getUint32(size - 4, true)), factor);
  }
  if (size === 0) return K2;
  const y = view.getUint8(0) + (view.getUint8(size >> 1) << 8);
  const z = size + (view.getUint8(size - 1) << 2);
  return u64(fold(u64(BigInt(y) * K2) ^ u64(BigInt(z) * K0)) * K2);
}

/** Four words to two, which `join` takes. */
const mix = (
  [a, b, c, d]: readonly [bigint, bigint, bigint, bigint],
  salt: bigint,
): readonly [bigint, bigint] => [
  rotate(a + b, 43n) + rotate(c, 30n) + d,
  a + rotate(b + salt, 18n) + c,
];

/** Looks at the first and the last 16 bytes, or 32 where there are more than that. */
function upTo64(view: DataView): bigint {
  const size = view.byteLength;
  const factor = K2 + 2n * BigInt(size);
  const word = (at: number): bigint => view.getBigUint64(at, true);
  const a = word(0) * (size <= 32 ? K1 : K2);
  const [y, rest] = mix([a, word(8), word(size - 8) * factor, word(size - 16) * K2], K2);
  const z = join(y, rest, factor);
  if (size <= 32) return z;
  const c = (y + word(size - 32)) * factor;
  const d = (z + word(size - 24)) * factor;
  return join(...mix([word(16) * factor, word(24), c, d], a), factor);
}

type Pair = readonly [bigint, bigint];

/** The 32 bytes at `at` behind a state of two words. */
function take32(view: DataView, at: number, a: bigint, b: bigint): Pair {
  const word = (i: number): bigint => view.getBigUint64(at + 8 * i, true);
  const first = a + word(0);
  const sum = first + word(1) + word(2);
  return [u64(sum + word(3)), u64(rotate(b + first + word(3), 21n) + rotate(sum, 44n) + first)];
}

/** The state of a long fingerprint. */
interface Long {
  readonly x: bigint;
  readonly y: bigint;
  readonly z: bigint;
  readonly v: Pair;
  readonly w: Pair;
}

/** The 64 bytes at `at`. The last ones count differently: by `factor`, and with a `weight` of 9. */
function take64(view: DataView, at: number, state: Long, factor: bigint, weight: bigint): Long {
  const { v, w } = state;
  const word = (i: number): bigint => view.getBigUint64(at + 8 * i, true);
  const x = u64(rotate(state.x + state.y + v[0] + word(1), 37n) * factor) ^ u64(w[1] * weight);
  const y = u64(rotate(state.y + v[1] + word(6), 42n) * factor + v[0] * weight + word(5));
  const z = u64(rotate(state.z + w[0], 33n) * factor);
  return {
    // `x` and `z` change places with every round.
    x: z,
    z: x,
    y,
    v: take32(view, at, v[1] * factor, x + w[0]),
    w: take32(view, at + 32, z + w[1], y + word(2)),
  };
}

function beyond64(view: DataView): bigint {
  const size = view.byteLength;
  const y = 81n * K1 + 113n;
  let state: Long = {
    x: 81n * K2 + view.getBigUint64(0, true),
    y,
    z: fold(u64(y * K2 + 113n)) * K2,
    v: [0n, 0n],
    w: [0n, 0n],
  };
  const rest = ((size - 1) % 64) + 1;
  for (let at = 0; at < size - rest; at += 64) state = take64(view, at, state, K1, 1n);
  const factor = K1 + 2n * (u64(state.z) & 0xffn);
  const w0 = state.w[0] + BigInt(rest - 1);
  const v0 = state.v[0] + w0;
  // The last 64 bytes, of which some have been taken before.
  const {
    x,
    y: last,
    z,
    v,
    w,
  } = take64(
    view,
    size - 64,
    { ...state, v: [v0, state.v[1]], w: [w0 + v0, state.w[1]] },
    factor,
    9n,
  );
  return join(join(v[0], w[0], factor) + fold(last) * K0 + z, join(v[1], w[1], factor) + x, factor);
}
