/** `make-typed-values.js RELEASE` adds the stored forms of that release to `typed-values.json`. */
import { readFileSync, writeFileSync } from "node:fs";
import semver from "semver";
import { moduleOf, type Release, releasedCli } from "../../../bench/released.ts";
import { fail } from "../../../engine/base/assert.ts";
import { clientOf } from "../client/schema-support.ts";
import { FIXTURE, PROGRAMS, type StoredForm } from "./typed-values.ts";

const release = process.argv[2] as Release;
const cli = releasedCli(release) ?? fail("the released build is not available");
const { codecs, subspace } = await import(moduleOf(cli, "client").href);
const forms = JSON.parse(readFileSync(FIXTURE, "utf8")) as StoredForm[];
for (const [program, { schema, fields, input, lastRelease }] of Object.entries(PROGRAMS)) {
  if (semver.gt(release, lastRelease ?? release)) continue;
  for (const codec of ["json", "msgpack"] as const) {
    const cell = { bytes: new Uint8Array(0) };
    try {
      const space = subspace("any", { key: [], value: codecs[codec](schema), ...fields });
      await space["putInput" in space ? "putInput" : "put"](clientOf(cell), [], input);
    } catch (error) {
      console.log(`${release} refuses ${program} (${codec}): ${String(error)}`);
      continue;
    }
    const bytes = Buffer.from(cell.bytes).toString("latin1");
    const known = forms.find((form) => form.program === program && form.bytes === bytes);
    if (known === undefined) forms.push({ program, codec, releases: [release], bytes });
    else if (!known.releases.includes(release)) known.releases.push(release);
  }
}
writeFileSync(FIXTURE, `[\n${forms.map((form) => JSON.stringify(form)).join(",\n")}\n]\n`);
