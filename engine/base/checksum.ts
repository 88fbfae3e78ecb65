/**
 * Checksums of bytes, in plain code: the engine has no native one. Each can be run over pieces: the
 * checksum of the first piece is the `running` value of the next.
 *
 * CRC-32 (the one of zlib and Ethernet, reflected polynomial EDB88320) guards what we write to
 * disk. CRC-32C (82F63B78) guards RocksDB's blocks. CRC-64/XZ (reflected polynomial
 * C96C5795D7870F42) is what TiKV's RawChecksum answers with.
 */

const CRC32_POLYNOMIAL = 0xedb88320;
const CRC32C_POLYNOMIAL = 0x82f63b78;
const CRC64_POLYNOMIAL_HIGH = 0xc96c5795;
const CRC64_POLYNOMIAL_LOW = 0xd7870f42;

/**
 * Eight tables of 256: `[k * 256 + b]` is what byte `b` does to the register when `k` more bytes
 * follow it.
 */
const CRC32_TABLES: Uint32Array = crc32Tables(CRC32_POLYNOMIAL);
const CRC32C_TABLES: Uint32Array = crc32Tables(CRC32C_POLYNOMIAL);
/** The high and low halves of one table of 256. */
const CRC64_HIGH: Uint32Array = new Uint32Array(256);
const CRC64_LOW: Uint32Array = new Uint32Array(256);
fillCrc64Tables();

/** `crc32`, or a host's faster code for the same result. */
export type Crc32 = (bytes: Uint8Array, start: number, end: number, running: number) => number;

/**
 * The CRC-32 of `bytes[start, end)` behind what `running` is the CRC-32 of. An unsigned 32-bit
 * integer. Borrows `bytes`.
 */
export function crc32(
  bytes: Uint8Array,
  start: number = 0,
  end: number = bytes.length,
  running: number = 0,
): number {
  return crcBy(CRC32_TABLES, bytes, start, end, running);
}

/** The CRC-32 of two byte strings joined, from that of each and the length of the second. */
export function joinedCrc32(first: number, second: number, secondLength: number): number {
  // Each byte multiplies the register by x^8. The highest bit is the lowest power.
  let shifted = first;
  for (let left = secondLength, power = 1 << 23; left > 0; left >>>= 1) {
    if (left & 1) shifted = crc32Product(shifted, power);
    power = crc32Product(power, power);
  }
  return (shifted ^ second) >>> 0;
}

/** The product of two polynomials, modulo that of CRC-32. */
function crc32Product(a: number, b: number): number {
  let product = 0;
  for (let bits = a, term = b; bits !== 0; bits <<= 1) {
    if (bits >>> 31) product ^= term;
    term = (term >>> 1) ^ (term & 1 ? CRC32_POLYNOMIAL : 0);
  }
  return product;
}

/** The CRC-32C of `bytes[start, end)`. Borrows `bytes`. */
export const crc32c = (bytes: Uint8Array, start: number, end: number): number =>
  crcBy(CRC32C_TABLES, bytes, start, end, 0);

function crcBy(
  tables: Uint32Array,
  bytes: Uint8Array,
  start: number,
  end: number,
  running: number,
): number {
  let crc = ~running;
  let at = start;
  for (const last = end - 8; at <= last; at += 8) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      tables[1792 + (crc & 0xff)]! ^
      tables[1536 + ((crc >>> 8) & 0xff)]! ^
      tables[1280 + ((crc >>> 16) & 0xff)]! ^
      tables[1024 + (crc >>> 24)]! ^
      tables[768 + bytes[at + 4]!]! ^
      tables[512 + bytes[at + 5]!]! ^
      tables[256 + bytes[at + 6]!]! ^
      tables[bytes[at + 7]!]!;
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ tables[(crc ^ bytes[at]!) & 0xff]!;
  return ~crc >>> 0;
}

/**
 * The CRC-64/XZ of `bytes[start, end)` behind what `running` is the CRC-64/XZ of. Borrows `bytes`.
 */
export function crc64(
  bytes: Uint8Array,
  start: number = 0,
  end: number = bytes.length,
  running: bigint = 0n,
): bigint {
  let high = ~Number(running >> 32n);
  let low = ~Number(running & 0xffff_ffffn);
  for (let at = start; at < end; at++) {
    const index = (low ^ bytes[at]!) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ CRC64_LOW[index]!;
    high = (high >>> 8) ^ CRC64_HIGH[index]!;
  }
  return (BigInt(~high >>> 0) << 32n) | BigInt(~low >>> 0);
}

function crc32Tables(polynomial: number): Uint32Array {
  const tables = new Uint32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? polynomial : 0);
    tables[byte] = crc;
  }
  for (let i = 256; i < tables.length; i++) {
    const before = tables[i - 256]!;
    tables[i] = (before >>> 8) ^ tables[before & 0xff]!;
  }
  return tables;
}

function fillCrc64Tables(): void {
  for (let byte = 0; byte < 256; byte++) {
    let high = 0;
    let low = byte;
    for (let bit = 0; bit < 8; bit++) {
      const odd = low & 1;
      low = (low >>> 1) | (high << 31);
      high >>>= 1;
      if (odd) {
        low ^= CRC64_POLYNOMIAL_LOW;
        high ^= CRC64_POLYNOMIAL_HIGH;
      }
    }
    CRC64_HIGH[byte] = high;
    CRC64_LOW[byte] = low;
  }
}
