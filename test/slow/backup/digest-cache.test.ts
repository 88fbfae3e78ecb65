import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { hex } from "../../../engine/base/bytes.ts";
import { cachedDigest } from "../../../backup/node/digest-cache.ts";
import { sha256 } from "../../../backup/node/directory.ts";
import { suite } from "../../harness.ts";

const test = suite("backup/digest cache");

const BYTES = 70_000;

test("a file that changes between two readings gets the digest of its new bytes", async () => {
  const digest = cachedDigest(sha256);
  const offsets = fc.nat(BYTES - 1);
  await fc.assert(
    fc.property(offsets, offsets, fc.nat(255), fc.nat(2), (at, cut, byte, added) => {
      const file = new Uint8Array(BYTES + added);
      digest(file).fill(0);
      file[at] = byte;
      assert.is(hex(digest([file.subarray(0, cut), file.subarray(cut)])), hex(sha256(file)));
      assert.is(hex(digest(file)), hex(sha256(file)));
    }),
  );
});

test("each file is hashed once, up to the limit of entries", () => {
  let hashed = 0;
  const digest = cachedDigest((content) => {
    hashed += 1;
    return sha256(content);
  }, 2);
  for (const byte of [1, 2, 3, 1, 2, 3]) digest(new Uint8Array(BYTES).fill(byte));
  assert.is(hashed, 4);
});

test.run();
