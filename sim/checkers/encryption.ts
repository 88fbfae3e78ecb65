/**
 * No marker reaches an encrypted disk, even for a moment, and no byte of a key stream encrypts two
 * different contents. The markers are texts that every run writes.
 */
import { hex, keyFromBytes } from "../../engine/base/bytes.ts";
import {
  ENCRYPTION_HEADER_BYTES,
  readEncryptionHeader,
} from "../../engine/storage/encryption/header.ts";
import type { WriteObserver } from "../disk/encrypted-disk.ts";
import type { World } from "../kernel/world.ts";
import { passed, violated } from "./verdict.ts";

/** The bank's keys, the stores' addresses in PD's catalog, and the magic of plain files. */
const MARKER = /bank\/\d\d\d|store\d[-\d]*:20160|RUTILE[LMT]/;

export function encryptionChecker(world: World, name: string): WriteObserver {
  const fail = (text: string): void =>
    violated(world, "encryption", `${name} ${text}`, { nodes: [name] });
  return observeWrites(fail, () => passed(world, "encryption"));
}

/** `onMarker` is called for each write that the node wants made with a marker in it. */
export function observeWrites(fail: (text: string) => void, onMarker: () => void): WriteObserver {
  /** By key and IV: what was ever stored at each offset, plus one; 0 where nothing was. */
  const streams = new Map<string, Uint16Array>();
  return {
    ordered(bytes) {
      if (MARKER.test(keyFromBytes(bytes))) onMarker();
    },
    stored(disk, file, offset, bytes) {
      const marker = MARKER.exec(keyFromBytes(bytes))?.[0];
      if (marker !== undefined) fail(`stores "${marker}" unencrypted in ${file}`);
      // Preallocated zeros use no key stream.
      if (offset < ENCRYPTION_HEADER_BYTES || bytes.every((byte) => byte === 0)) return;
      const header = readEncryptionHeader(disk, file);
      if (typeof header === "string") return;
      const id = `${header.keyId}/${hex(header.iv)}`;
      let used = streams.get(id) ?? new Uint16Array(0);
      if (used.length < offset + bytes.length) {
        const larger = new Uint16Array(2 * (offset + bytes.length));
        larger.set(used);
        streams.set(id, (used = larger));
      }
      for (let i = 0; i < bytes.length; i++) {
        const [before, now] = [used[offset + i], (bytes[i] ?? 0) + 1];
        if (before !== 0 && before !== now) {
          return fail(`encrypts two contents with the key stream of ${file} at byte ${offset + i}`);
        }
        used[offset + i] = now;
      }
    },
  };
}
