import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EvalBudget } from "../../../../engine/coprocessor/evaluation/budget.ts";
import { collationOf } from "../../../../engine/coprocessor/text/collation.ts";
import { compileLike } from "../../../../engine/coprocessor/text/like.ts";
import { platformPorts } from "../../../../server/coprocessor/ports.ts";
import { suite } from "../../../harness.ts";
import {
  DECIMAL,
  INT,
  TEXT,
  call,
  evaluate,
} from "../../../rig/coprocessor/expression/expressions.ts";

const test = suite("expressions on strings");

test("positions count characters in text and bytes in binary strings", () => {
  assert.is(evaluate(call("Substring3ArgsUTF8", TEXT, "aé😀z", -3n, 2n)), "é😀");
  assert.is(evaluate(call("Substring2Args", TEXT, "aéz", 4n)), "z");
  assert.is(evaluate(call("Substring2ArgsUTF8", TEXT, "abc", 0n)), "");
  assert.is(evaluate(call("RightUTF8", TEXT, "aé😀", 2n)), "é😀");
  assert.is(evaluate(call("ReverseUTF8", TEXT, "aé😀")), "😀éa");
  assert.is(evaluate(call("CastStringAsString", { ...TEXT, flen: 2 }, "aé😀")), "aé warning 1406");
  assert.is(evaluate(call("UpperUTF8", TEXT, "ßéᾳ")), "ßÉᾼ");
  assert.is(evaluate(call("ConcatWS", TEXT, ",", "", null, "b")), ",b");
});

test("the collation of the call decides equality and order", () => {
  assert.is(evaluate(call("EQString", INT, "a ", "a")), "1");
  assert.is(evaluate(call("EQString", { ...INT, collate: 46 }, "a ", "a")), "0");
  assert.is(evaluate(call("EQString", { ...INT, collate: -255 }, "a ", "a")), "0");
  assert.is(evaluate(call("EQString", { ...INT, collate: -45 }, "ß", "S")), "1");
  assert.is(evaluate(call("InString", { ...INT, collate: -224 }, "ß", "x", "SS")), "1");
  assert.is(evaluate(call("Strcmp", INT, "啊", "中")), "1");
  assert.is(evaluate(call("Strcmp", { ...INT, collate: -28 }, "啊", "中")), "-1");
  assert.is(evaluate(call("Strcmp", { ...INT, collate: -248 }, "啊", "中")), "-1");
  assert.is(evaluate(call("Strcmp", { ...INT, collate: -87 }, "啊", "中")), "-1");
  assert.is(evaluate(call("EQString", { ...INT, collate: -8 }, "a", "a")), "error 1105");
});

test("LIKE matches characters, escapes and collations", () => {
  assert.is(evaluate(call("LikeSig", INT, "aabéc", "%ab_c%%", 92n)), "1");
  assert.is(evaluate(call("LikeSig", { ...INT, collate: -63 }, "é", "_", 92n)), "0");
  assert.is(evaluate(call("LikeSig", { ...INT, collate: -45 }, "É%", "e|%", 124n)), "1");
  assert.is(evaluate(call("LikeSig", INT, "a ", "a", 92n)), "0");
});

test("LIKE finds by searching what it finds by steps, also among invalid bytes", async () => {
  const pieces = ["a", "b", "\xc3\xa9", "\xc3", "\xa9", "\xef\xbf\xbd", "%", "%", "_", "\\"];
  const anyText = (maxLength: number) =>
    fc.string({ unit: fc.constantFrom(...pieces), maxLength, size: "max" });
  await fc.assert(
    fc.property(anyText(4), anyText(16), fc.constantFrom(-46, -63, -249), (middle, text, id) => {
      const searching = collationOf(id, platformPorts);
      const stepping = { ...searching, caseInsensitive: true };
      for (const pattern of [middle, `%${middle}`, `%${middle}%`, `%${text.slice(3)}`]) {
        const [found, wanted] = [searching, stepping].map((collation) =>
          compileLike(pattern, 92, collation, new EvalBudget())(text),
        );
        assert.is(found, wanted, pattern);
      }
    }),
    { numRuns: 3000 },
  );
});

test("regular expressions take positions, occurrences and match types", () => {
  assert.is(evaluate(call("RegexpLikeSig", { ...INT, collate: -45 }, "A", "a")), "1");
  assert.is(evaluate(call("RegexpLikeSig", { ...INT, collate: -45 }, "A", "a", "ic")), "0");
  assert.is(evaluate(call("RegexpSubstrSig", TEXT, "a1é22b3", "\\d+", 3n, 2n)), "3");
  assert.is(evaluate(call("RegexpInStrSig", INT, "😀😀ab", "b")), "4");
  assert.is(evaluate(call("RegexpReplaceSig", TEXT, "abé", "(b)(.)", "\\2\\1")), "aéb");
  assert.is(evaluate(call("RegexpReplaceSig", TEXT, "baa😀", "a*", "-")), "-b-😀-");
  assert.is(evaluate(call("RegexpLikeSig", INT, "a", "(")), "error 1139");
  assert.is(evaluate(call("RegexpReplaceSig", TEXT, "a", "(", null)), "NULL");
});

test("patterns and results have bounds", () => {
  assert.is(evaluate(call("RegexpLikeSig", INT, `${"a".repeat(5000)}!`, "^(a+)+$")), "0");
  assert.is(evaluate(call("LikeSig", INT, "a".repeat(5000), `${"%a".repeat(50)}b`, 92n)), "0");
  assert.is(evaluate(call("Space", TEXT, 1n << 40n)), "NULL warning 1301");
  assert.is(
    evaluate(call("Replace", TEXT, "a".repeat(100), "a", call("Space", TEXT, 1n << 24n))),
    "NULL warning 1301",
  );
});

test("character sets convert both ways and reject what they lack", () => {
  assert.is(
    evaluate(
      call(
        "HexStrArg",
        TEXT,
        call("ToBinary", TEXT, call("Concat", { ...TEXT, charset: "gb18030" }, "中😀")),
      ),
    ),
    "D6D09439FC36",
  );
  assert.is(
    evaluate(call("ToBinary", TEXT, call("Concat", { ...TEXT, charset: "gbk" }, "😀"))),
    "error 1300",
  );
  assert.is(evaluate(call("FromBinary", { ...TEXT, charset: "gbk" }, "é")), "茅");
  assert.is(evaluate(call("FromBinary", { ...TEXT, charset: "gbk" }, "中")), "error 3854");
});

test("hashes and UUIDs have their standard values", () => {
  assert.is(evaluate(call("MD5", TEXT, "abc")), "900150983cd24fb0d6963f7d28e17f72");
  assert.is(evaluate(call("CRC32", INT, "123456789")), "3421780262");
  assert.is(evaluate(call("SHA2", TEXT, "abc", 1n)), "NULL");
  assert.is(evaluate(call("UUIDTimestamp", DECIMAL, call("UUID", TEXT))), "1700000000.000000");
  assert.is(
    evaluate(call("UUIDTimestamp", DECIMAL, "017F22E2-79B0-7CC3-98C4-DC0C0C07398F")),
    "1645557742.000000",
  );
  assert.is(evaluate(call("UUIDVersion", INT, "abc")), "error 1411");
});

test.run();
