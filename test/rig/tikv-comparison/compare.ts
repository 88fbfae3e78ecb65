/** Runs one suite on Rutile, beside TiKV or against TiKV's recorded replies. */
import { Connection } from "./connection.ts";
import { play, replay, type Target } from "./player.ts";
import { shrunk } from "./shrink.ts";
import type { Case, Transcript } from "./steps.ts";
import type { Suite } from "./suites.ts";
import { startRutile, type System } from "./systems.ts";
import { describe, judge, type Totals } from "./verdict.ts";

export interface Comparison {
  readonly suite: Suite;
  readonly cases: readonly Case[];
  readonly startReference: () => Promise<System>;
  readonly pdCtl?: string | undefined;
  /** Gets each new kind of difference that no cause explains. */
  readonly report: (description: string) => void;
}

/** Shrinking takes a hundred runs of a case, and one fault can show in many ways. */
const MAX_SHRUNK = 10;

/** Returns the reference's transcripts. */
export async function compare(comparison: Comparison, totals: Totals): Promise<Transcript[]> {
  const { suite, cases, pdCtl, report } = comparison;
  await using reference = await targetOf(await comparison.startReference(), suite, pdCtl);
  await using rutile = await targetOf(await startRutile(suite.settings), suite, pdCtl);
  let number = 0;
  let shrunkCount = 0;
  const pair = { reference, rutile, nextNumber: () => ++number };
  const transcripts: Transcript[] = [];
  for (const one of cases) {
    const transcript = await play(reference, one, pair.nextNumber());
    transcripts.push(transcript);
    for (const difference of totals.add(
      one.part,
      judge(transcript, await replay(rutile, transcript)),
    )) {
      const shrinks = one.isGenerated && shrunkCount++ < MAX_SHRUNK;
      report(describe(shrinks ? await shrunk(pair, one, difference) : difference, shrinks));
    }
  }
  return transcripts;
}

/** Returns Rutile's transcript for each recorded one. */
export async function replayOnRutile(
  suite: Suite,
  recording: readonly Transcript[],
): Promise<Transcript[]> {
  await using rutile = await targetOf(await startRutile(suite.settings), suite);
  const transcripts: Transcript[] = [];
  for (const transcript of recording) transcripts.push(await replay(rutile, transcript));
  return transcripts;
}

async function targetOf(
  system: System,
  { hasRawBounds }: Suite,
  pdCtl?: string,
): Promise<Target & AsyncDisposable> {
  const connection = await Connection.open(system).catch(async (error: unknown) => {
    await system.stop();
    throw error;
  });
  return { connection, hasRawBounds, pdCtl, [Symbol.asyncDispose]: () => connection.close() };
}
