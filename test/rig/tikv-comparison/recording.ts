/** TiKV's transcripts of each suite, which let a test compare Rutile with TiKV in its absence. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Transcript } from "./steps.ts";

const FOLDER = new URL("../../../../test/fixtures/tikv-replies/", import.meta.url);

const fileOf = (suite: string): URL => new URL(`${suite}.jsonl.gz`, FOLDER);

export const readRecording = (suite: string): Transcript[] =>
  gunzipSync(readFileSync(fileOf(suite)))
    .toString()
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Transcript);

export function writeRecording(suite: string, transcripts: readonly Transcript[]): void {
  const lines = transcripts.map((transcript) => `${JSON.stringify(transcript)}\n`);
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(fileOf(suite), gzipSync(lines.join(""), { level: 9 }));
}
