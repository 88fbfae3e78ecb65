/**
 * Rutile answers the recorded requests as TiKV and PD did, except for the causes that the manual
 * lists. `outside/tikv-servers` makes the recording.
 */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { read } from "../../rig/docs/pages.ts";
import { causeOf, CAUSES } from "../../rig/tikv-comparison/causes/index.ts";
import { replayOnRutile } from "../../rig/tikv-comparison/compare.ts";
import { differencesOf } from "../../rig/tikv-comparison/differences.ts";
import { readRecording } from "../../rig/tikv-comparison/recording.ts";
import {
  type JsonObject,
  show,
  titleOf,
  type Transcript,
} from "../../rig/tikv-comparison/steps.ts";
import { type Suite, SUITES } from "../../rig/tikv-comparison/suites.ts";
import { describe, judge } from "../../rig/tikv-comparison/verdict.ts";

const test = suite("protocol: TiKV's recorded replies");

interface Replayed {
  readonly tikv: Transcript;
  readonly rutile: Transcript;
}

const RECORDED = SUITES.filter(({ needsPdCtl }) => !needsPdCtl);
const replays = new Map<Suite, Promise<Replayed[]>>();

const replayed = (one: Suite): Promise<Replayed[]> =>
  replays.getOrInsertComputed(one, async () => {
    const recording = readRecording(one.name);
    const transcripts = await replayOnRutile(one, recording);
    return recording.map((tikv, i) => ({ tikv, rutile: transcripts[i]! }));
  });

async function allReplayed(): Promise<Replayed[]> {
  const all: Replayed[] = [];
  for (const one of RECORDED) all.push(...(await replayed(one)));
  return all;
}

const unexplainedIn = ({ tikv, rutile }: Replayed): string[] =>
  judge(tikv, rutile)
    .flatMap(({ unexplained }) => unexplained)
    .map((difference) => describe(difference, tikv.isGenerated));

for (const one of RECORDED) {
  test(`every difference has a listed cause: ${one.name}`, async () => {
    const found = (await replayed(one)).flatMap(unexplainedIn);
    assert.ok(found.length === 0, `differences without a cause:\n${found.slice(0, 5).join("\n")}`);
  });
}

test("every cause explains a recorded difference", async () => {
  const judged = (await allReplayed()).flatMap(({ tikv, rutile }) => judge(tikv, rutile));
  const seen = new Set(judged.flatMap(({ causes }) => [...causes]));
  assert.equal(
    CAUSES.filter((cause) => !seen.has(cause)).map(({ name }) => name),
    [],
  );
});

test("the manual's table names exactly the accepted causes", () => {
  const [, table] = /^## Differences from TiKV and PD\n(.*?)^#/ms.exec(
    read("docs/reference/rpcs.md"),
  )!;
  const names = [...table!.matchAll(/\| `([a-z0-9-]+)` \|$/gm)].map(([, name]) => name!);
  assert.equal(names.sort(), CAUSES.map(({ name }) => name).sort());
});

test("no cause hides a reply that has lost its content, or a call that has failed", async () => {
  const wrongReplies: readonly JsonObject[] = [{}, { status: 13 }, { error: { abort: "failed" } }];
  const hidden = new Set<string>();
  for (const { tikv, rutile } of await allReplayed()) {
    const exchanges = tikv.exchanges.slice(
      0,
      tikv.isGenerated ? judge(tikv, rutile).length : undefined,
    );
    for (const [i, exchange] of exchanges.entries()) {
      for (const wrong of wrongReplies.filter(
        (one) => show(one) !== show(rutile.exchanges[i]!.reply),
      )) {
        const differences = differencesOf(exchanges.slice(0, i), exchange, wrong);
        if (differences.length > 0 && differences.every(causeOf))
          hidden.add(`${titleOf(exchange.step)}: ${show(wrong)}`);
      }
    }
  }
  assert.equal([...hidden], []);
});

test.run();
