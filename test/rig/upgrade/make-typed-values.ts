/** Writes `typed-values.json` again, with each release that has subspaces. */
import { writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import semver from "semver";
import { type Release, releasedCli, RELEASES } from "../../../bench/released.ts";
import { clientOf } from "../client/schema-support.ts";
import { FIXTURE, PROGRAMS, type StoredForm } from "./typed-values.ts";

const forms: StoredForm[] = [];
for (const release of Object.keys(RELEASES).filter((name) => semver.gte(name, "0.5.0"))) {
  const cli = pathToFileURL(releasedCli(release as Release)!);
  const { codecs, subspace } = await import(new URL("client/index.js", cli).href);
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
      else known.releases.push(release);
    }
  }
}
writeFileSync(FIXTURE, `[\n${forms.map((form) => JSON.stringify(form)).join(",\n")}\n]\n`);
