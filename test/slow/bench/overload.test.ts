/** The figures and the plot of the benchmark `overload`. */
import * as assert from "uvu/assert";
import type { Call } from "../../../bench/overload/protocol.ts";
import { figuresOf } from "../../../bench/overload/spikes.ts";
import { linePlot } from "../../../bench/plot.ts";
import { suite } from "../../harness.ts";

const test = suite("bench: overload");

const call = (startMs: number, tookMs: number, outcome: Call["outcome"] = "ok"): Call => ({
  startMs,
  tookMs,
  outcome,
});

const plot = (name: string, y: number): string =>
  linePlot([{ title: "t", xLabel: "x", yLabel: "y", lines: [{ name, points: [[5, y]] }] }]);

test("a success counts if it meets its deadline and ends in the settled part of the window", () => {
  const calls = [
    call(0, 10),
    call(1900, 200),
    call(2000, 1001),
    call(2500, 900, "undetermined"),
    call(3900, 200),
    call(8999, 10, "failed"),
    call(9000, 10),
    call(9500, 1001),
  ];
  assert.equal(
    figuresOf(
      { calls, lastError: "", cpuSeconds: [1, 9] },
      { seconds: 4, recoveryAfter: 5, deadline: 1000 },
    ),
    {
      offered: 1.5,
      successes: 0.5,
      undeterminedShare: 0.2,
      recoveredShare: 0.5,
      clientCores: 0.25,
    },
  );
});

test("a plot escapes names, draws zeros, and refuses a missing value", () => {
  assert.match(plot("<a>", 1), "&#60;a&#62;");
  assert.not.match(plot("a", 0), "NaN");
  assert.throws(() => plot("a", Number.NaN), /not finite/);
});

test.run();
