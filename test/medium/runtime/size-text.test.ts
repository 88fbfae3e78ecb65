/** How commands print sizes. */
import * as assert from "uvu/assert";
import { sizeText } from "../../../runtime/text.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/size text");

test("a size has the largest unit that fits, and one byte is singular", () => {
  assert.equal([0, 1, 1023, 1536].map(sizeText), ["0 bytes", "1 byte", "1023 bytes", "1.5 KiB"]);
});

test.run();
