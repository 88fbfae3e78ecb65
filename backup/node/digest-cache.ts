/**
 * A restore reads each file twice or more, and checks its SHA-256 each time. This cache recognises
 * bytes that it has hashed by their GMAC, which is several times faster. The key is random, and
 * neither it nor a tag leaves the process. So nobody can choose other bytes with the same tag, and
 * two files of a gigabyte have the same one with a probability below 2^-100.
 */
import { createCipheriv, randomBytes } from "node:crypto";
import { type Digest, lengthOf, buffersOf } from "../../engine/storage/backup-file/format.ts";

/** Fewer bytes are not worth an entry. */
const LEAST_BYTES = 64 << 10;
/** About 30 MB of memory for a terabyte of files. Further files are hashed at each reading. */
const MAX_ENTRIES = 1 << 18;

/** Returns a function with the results of `digest`. */
export function cachedDigest(digest: Digest, maxEntries: number = MAX_ENTRIES): Digest {
  const [key, nonce] = [randomBytes(16), randomBytes(12)];
  const byTag = new Map<string, string>();
  return (content) => {
    if (lengthOf(content) < LEAST_BYTES) return digest(content);
    const mac = createCipheriv("aes-128-gcm", key, nonce);
    for (const buffer of buffersOf(content)) mac.setAAD(buffer);
    mac.final();
    const tag = mac.getAuthTag().toString("latin1");
    const known = byTag.get(tag);
    if (known !== undefined) return Buffer.from(known, "latin1");
    const sum = digest(content);
    if (byTag.size < maxEntries) byTag.set(tag, Buffer.from(sum).toString("latin1"));
    return sum;
  };
}
