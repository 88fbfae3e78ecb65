/**
 * The law of logs: by default no line shows a key's values, and each still says where the key is.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { keyText } from "../../../client/core/bytes.ts";
import { describeKey, describeRange } from "../../../engine/access/verdict.ts";
import { hex, Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { keyErrorOf } from "../../../engine/mvcc/refusal.ts";
import { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { SILENT } from "../../../runtime/log.ts";
import { type Fields, redacted } from "../../../runtime/redaction.ts";
import { logSettings } from "../../../server/config/log.ts";
import { SlowLog } from "../../../server/timing/slow-log.ts";
import { STAGES, type Trace } from "../../../server/timing/trace.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/redaction");

const DEFAULT = logSettings({}, {}).logRedaction;
const text = (value: string) => `\x02${value}\x00`;
const TABLE = "t\x80\0\0\0\0\0\0\x76";

/** Each makes a key with a secret in it, and has the place that a log should name. */
const FORMS: readonly (readonly [(secret: string) => string, string | undefined])[] = [
  [(secret) => secret, undefined],
  [(secret) => text("users") + text(secret), '["users"]'],
  [(secret) => `${text("users")}\x15\xfe${text(secret)}`, '["users"]'],
  [
    (secret) => `${text("users")}\xfe${text("byToken")}${text(secret)}`,
    '["users"] index ["byToken"]',
  ],
  [(secret) => `${TABLE}_r${secret}`, "t_118_r"],
  [(secret) => `${TABLE}_i\x80\0\0\0\0\0\0\x03${secret}`, "t_118_i_3"],
];

const anySecret = fc.stringMatching(/^Q[A-Z]{5}[ -~]{0,300}$/);

function assertHidden(fields: Fields, secret: string): void {
  const line = Object.values(redacted(fields, DEFAULT)).join(" ");
  for (const form of [secret.slice(0, 6), hex(Key(secret.slice(0, 6)))])
    assert.not(line.toLowerCase().includes(form.toLowerCase()), line);
}

test("the slow log names a key's collection, index or table, and none of its values", async () => {
  const law = fc.property(
    fc.constantFrom(...FORMS),
    anySecret,
    fc.boolean(),
    ([keyOf, place], secret, inKeyspace) => {
      const lines: Fields[] = [];
      const log = new SlowLog({ ...SILENT, log: (_at, _text, fields) => lines.push(fields!) }, 0);
      const context = Context.make({ apiVersion: inKeyspace ? 2 : 0 });
      const request = { context, key: (inKeyspace ? "x\0\0\x05" : "") + keyOf(secret) };
      const trace = { request, totalMs: 1, arrivedAtMs: 0, ms: STAGES.map(() => 0), region: 7 };
      log.observe(trace as unknown as Trace, "answered");
      assertHidden(lines[0]!, secret);
      const shown = redacted(lines[0]!, DEFAULT);
      assert.equal([shown["in"], shown["region"]], [place, 7]);
      assert.match(String(shown["key"]), /^#[\da-f]{8}$/);
    },
  );
  await fc.assert(law);
});

test("refusals, errors and changes are logged without their keys", async () => {
  const law = fc.property(fc.constantFrom(...FORMS), anySecret, ([keyOf], secret) => {
    const key = Key(keyOf(secret));
    const damage = { cf: "write", key: encodeKey(key), reason: "corrupt", offset: 0 } as const;
    const [startTs, commitTs] = [Timestamp(1n), Timestamp(2n)];
    const conflict = { type: "txn_lock_not_found", startTs, commitTs, key } as const;
    for (const fields of [
      { key: describeKey(key) },
      { key: describeRange({ start: key, end: Key("") }) },
      { because: `key ${keyText(key)} is locked by transaction 5` },
      { detail: keyErrorOf({ type: "damaged", damage }).abort },
      { error: keyErrorOf(conflict).retryable },
      { request: `/regions/split {"split_keys": ["00", "${hex(key)}"]}` },
      { request: `/config/rule {"start_key":"${hex(key)}`.slice(0, 200) },
    ])
      assertHidden(fields, secret);
  });
  await fc.assert(law);
});

test("a digest tells keys apart, and a text without a key stays whole", () => {
  const [a, again, b] = ["a", "a", "b"].map((key) => redacted({ key }, DEFAULT)["key"]);
  assert.equal([a === again, a === b], [true, false]);
  const fields = {
    detail: "read failed: EIO in table-0000000000000007",
    request: '/config {"a":1}',
  };
  assert.equal(redacted(fields, DEFAULT), fields);
});

test.run();
