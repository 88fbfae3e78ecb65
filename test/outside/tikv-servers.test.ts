/**
 * Rutile answers as the TiKV and PD that `TIKV_SERVER` and `PD_SERVER` name, except for the causes
 * that the manual lists. `FC_SEED` chooses the requests, and `COMPARE_SIZE` multiplies their
 * number. With `--update`, the test records TiKV's replies for `slow/protocol/tikv-replies`.
 */
import * as assert from "uvu/assert";
import { afterRun, suite } from "../harness.ts";
import { UPDATING } from "../rig/docs/pages.ts";
import { SEED } from "../rig/runner/seed.ts";
import { numberFrom } from "../rig/runner/variables.ts";
import { compare } from "../rig/tikv-comparison/compare.ts";
import { programOf, tikvPrograms } from "../rig/tikv-comparison/programs.ts";
import { writeRecording } from "../rig/tikv-comparison/recording.ts";
import { casesOf, SUITES } from "../rig/tikv-comparison/suites.ts";
import { startTikv } from "../rig/tikv-comparison/systems.ts";
import { Totals } from "../rig/tikv-comparison/verdict.ts";

const test = suite("outside/TiKV's servers");
/** CI replays a recording, which should take at most 15 CPU-seconds. */
const SIZE = UPDATING ? 3 : numberFrom("COMPARE_SIZE", 10);
const totals = new Totals();

for (const one of SUITES) {
  test(`every difference from TiKV has a listed cause: ${one.name}`, async () => {
    const programs = tikvPrograms();
    let unexplained = 0;
    const transcripts = await compare(
      {
        suite: one,
        cases: casesOf(one, SEED, SIZE),
        startReference: () => startTikv(programs, one.settings),
        pdCtl: one.needsPdCtl && programOf("PD_CTL"),
        report(description) {
          unexplained += 1;
          console.log(`\n${description}`);
        },
      },
      totals,
    );
    if (UPDATING && !one.needsPdCtl) writeRecording(one.name, transcripts);
    assert.is(unexplained, 0, "the differences above have no cause");
  });
}

afterRun(() => {
  if (!totals.isEmpty) console.log(`\nseed ${SEED}, size ${SIZE}\n${totals.toString()}\n`);
});

test.run();
