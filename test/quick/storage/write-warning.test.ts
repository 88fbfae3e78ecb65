import * as assert from "uvu/assert";
import type { LogEffect } from "../../../engine/base/log.ts";
import { warnOfFailedWrite } from "../../../engine/storage/write-warning.ts";
import { suite } from "../../harness.ts";

const test = suite("write warning");

test("a failed write is logged at once, and then at most every ten seconds", () => {
  const effects: LogEffect[] = [];
  const refusal = { type: "stalled", reason: "no_space", file: "log-1" } as const;
  let warnedAt = Number.NEGATIVE_INFINITY;
  const heard: number[] = [];
  for (let ms = 0; ms <= 25_000; ms += 50) {
    const now = { monotonicMs: ms, wallMs: 0 };
    const before = effects.length;
    warnedAt = warnOfFailedWrite({ now, effects }, warnedAt, refusal);
    if (effects.length > before) heard.push(ms);
  }
  assert.equal(heard, [0, 10_000, 20_000]);
  assert.equal(effects[0]?.fields, { reason: "no_space", file: "log-1" });
});

test.run();
