import * as assert from "uvu/assert";
import { fingerprint64 } from "../../../engine/base/farmhash.ts";
import { suite } from "../../harness.ts";

const test = suite("farmhash");

const data = Uint8Array.from({ length: 200 }, (_, i) => i * i + 7 * i);

/** By the number of bytes of `data`, as github.com/dgryski/go-farm gives them. */
const KNOWN: readonly (readonly [number, bigint])[] = [
  [0, 0x9ae16a3b2f90404fn],
  [1, 0xbe6056edf5e94b54n],
  [3, 0xc58f48b2f28b4e23n],
  [4, 0x8157c76f904256b4n],
  [7, 0x5055053809c44b67n],
  [8, 0xd0f98acf3377c37bn],
  [16, 0x95363f20ecbd918en],
  [17, 0xa1bb26c83b437fc0n],
  [32, 0x5b88b4baa80d6189n],
  [33, 0xbe2865a1942c3e81n],
  [64, 0xc1edf7ed5031e191n],
  [65, 0xef2bf7e5fdcf6c40n],
  [128, 0xe0865a5a3f9039c2n],
  [129, 0x1ca4a56d32c2d856n],
  [200, 0x82b59095075bca7bn],
];

test("fingerprints are those of other implementations", () => {
  for (const [size, fingerprint] of KNOWN) {
    assert.is(fingerprint64(data.subarray(0, size)), fingerprint, `${size} bytes`);
  }
});

test("so is the fingerprint of the fingerprints of 0 to 200 bytes", () => {
  const all = new DataView(new ArrayBuffer(8 * 201));
  for (let size = 0; size <= 200; size++) {
    all.setBigUint64(8 * size, fingerprint64(data.subarray(0, size)), true);
  }
  assert.is(fingerprint64(new Uint8Array(all.buffer)), 0x321539d8c4ee58a3n);
});

test.run();
