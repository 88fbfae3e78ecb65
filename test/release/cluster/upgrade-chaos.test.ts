/** The faults that a release's `rutile chaos` saved act again under this build. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { withNodes } from "../../../bench/cluster/nodes.ts";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { CURRENT_CLI } from "../../../bench/released.ts";
import { suite } from "../../harness.ts";
import { chaosSchedules } from "../../rig/upgrade/fixture.ts";

const test = suite("cluster/upgrade-chaos");

const PROGRAM = fileURLToPath(new URL("../../rig/upgrade/chaos-program.js", import.meta.url));

/** PD refuses to change a region while its last change goes on, so these kinds count only once. */
const OPERATORS = ["merge", "move", "new-leader"];

const countedKinds = (kinds: readonly string[]): string[] =>
  kinds.filter((kind, i) => !OPERATORS.includes(kind) || kinds.indexOf(kind) === i).sort();

/** `store-error` acts only on the calls of client-go. */
const SCHEDULES = chaosSchedules().filter(({ name }) => !name.endsWith("/store-error.json"));

for (const { name, path } of SCHEDULES) {
  test(`the faults of ${name} act, and lose nothing that was acknowledged`, () =>
    withNodes(async ({ directory: cwd }) => {
      const { faults } = JSON.parse(readFileSync(path, "utf8")) as { faults: { kind: string }[] };
      const flags = ["--replay", path, "--repeats", "1", "--timeout", "600", "--verbose"];
      const program = [process.execPath, PROGRAM, CURRENT_CLI, "stop"];
      const args = [CURRENT_CLI, "chaos", ...flags, "--", ...program];
      const child = spawn(process.execPath, args, { cwd });
      // The runner ends this process if the file takes too long.
      const kill = () => child.kill();
      process.once("exit", kill);
      const ended = once(child, "close").finally(() => process.off("exit", kill));
      let said = "";
      for (const stream of [child.stdout, child.stderr])
        stream.on("data", (data) => (said += data));
      const expected = countedKinds(faults.map(({ kind }) => kind));
      const acted = () =>
        countedKinds([...said.matchAll(/ s {2}(\S+) at /g)].map((one) => one[1]!));
      const isDone = async () => acted().length >= expected.length || child.exitCode !== null;
      // After a timeout, the comparison below names the missing faults.
      await waitFor("all faults act", 280_000, isDone).catch(() => undefined);
      const kinds = acted();
      writeFileSync(join(cwd, "stop"), "");
      assert.is((await ended)[0], 0, said);
      assert.equal(kinds, expected);
    }));
}

test.run();
