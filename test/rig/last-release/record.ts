/**
 * `record.js CLI DIRECTORY SEED SIZE [PROGRAM...]` runs programs on one build, and writes their
 * transcripts to `transcripts.json` in the directory. Each build needs a process of its own.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { randomOf } from "../../../sim/base/random.ts";
import { sample } from "../../../sim/specification/arguments.ts";
import { backups } from "./backups.ts";
import { Build, type Case, type Program } from "./build.ts";
import { calls } from "./calls.ts";
import { ctl } from "./ctl.ts";
import { schemas } from "./schemas.ts";
import type { Transcript } from "./transcript.ts";
import { typed } from "./typed/program.ts";

/** `ctl` is last, because it removes the cluster's placement member. */
const PROGRAMS: Readonly<Record<string, Program>> = { schemas, typed, calls, backups, ctl };

const [cli, directory, seed, size, ...only] = process.argv.slice(2);
if (!only.every((name) => name in PROGRAMS))
  throw new Error(`the programs are ${Object.keys(PROGRAMS).join(", ")}`);
const build = new Build(cli!, directory!);
process.once("SIGTERM", () => void build.stop().finally(() => process.exit(1)));
const transcripts: Record<string, Transcript> = {};
const save = (): void =>
  writeFileSync(join(directory!, "transcripts.json"), JSON.stringify(transcripts, undefined, 1));
try {
  for (const [name, program] of Object.entries(PROGRAMS)) {
    if (only.length > 0 && !only.includes(name)) continue;
    const transcript: Transcript = (transcripts[name] = {});
    const begin = (title: string): Case => {
      const random = randomOf(`${seed}/${name}/${title}`);
      return {
        draw: (arbitrary) => sample(arbitrary, () => random.int32()),
        observed: (transcript[title] = []),
      };
    };
    await program(build, begin, Number(size)).finally(save);
  }
} finally {
  await build.stop();
}
