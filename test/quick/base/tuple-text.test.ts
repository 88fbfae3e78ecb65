import { pack } from "fdb-tuple";
import * as assert from "uvu/assert";
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { likelyTupleText, tupleText } from "../../../engine/base/tuple-text.ts";
import { suite } from "../../harness.ts";

const test = suite("tuple text");
const textOf = (...elements: Parameters<typeof pack>[0] & unknown[]): string | undefined =>
  tupleText(keyFromBytes(pack(elements)));

test("each type of element is shown as it was packed", () => {
  assert.is(textOf("links", 'é\0"😀\u202e\x7f', ""), '["links","é\\u0000\\"😀\\u202e\\u007f",""]');
  assert.is(textOf(0, 255, -256, 2n ** 70n), "[0,255,-256,1180591620717411303424]");
  assert.is(textOf(-(2n ** 70n), true, false), "[-1180591620717411303424,true,false]");
  assert.is(textOf({ type: "double", value: 2 }, -0.5, Infinity), "[2.0,-0.5,Infinity]");
  assert.is(textOf(Buffer.of(0, 255, 1), Buffer.of()), "[0x00ff01,0x]");
});

test("other bytes are no tuple", () => {
  for (const key of [
    "",
    "links",
    "\x02a",
    "\x02a\x00\xff",
    "\x02\xff\x00",
    "\x15",
    "\x15\x00",
    "\x1d",
  ])
    assert.is(tupleText(key as Key), undefined, JSON.stringify(key));
  assert.is(likelyTupleText("&" as Key), undefined);
});

test.run();
