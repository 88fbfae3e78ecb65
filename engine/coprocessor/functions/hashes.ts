/** Digests, checksums and the length in the header of COMPRESS. */
import { keyToBytes } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { warn } from "../evaluation/context.ts";
import type { Signatures } from "../expression/expression.ts";
import type { HashName } from "../expression/ports.ts";
import { binary, unary } from "../expression/signature.ts";
import { ErrorCode } from "../types/errors.ts";

const SHA2: Readonly<Record<number, HashName>> = {
  0: "sha256",
  224: "sha224",
  256: "sha256",
  384: "sha384",
  512: "sha512",
};

export const HASHES: Signatures = {
  CRC32: unary("bytes", "int", (s) => crc32(keyToBytes(s as Key))),
  MD5: unary("bytes", "bytes", (s, { context }) => context.ports.hash("md5", s)),
  SHA1: unary("bytes", "bytes", (s, { context }) => context.ports.hash("sha1", s)),
  SHA2: binary("bytes", "int", "bytes", (s, bits, { context }) => {
    const name = SHA2[Number(bits)];
    return name === undefined ? null : context.ports.hash(name, s);
  }),
  UncompressedLength: unary("bytes", "int", (s, { context }) => {
    if (s.length > 4) return [3, 2, 1, 0].reduce((length, i) => length * 256 + s.charCodeAt(i), 0);
    if (s !== "") warn(context, ErrorCode.ZlibData, "ZLIB: Input data corrupted");
    return 0;
  }),
};
