/** Each of the main checks fails on a planted bug. */
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { afterRun, suite } from "../../harness.ts";
import { BUGS } from "../../tools/planted/bugs.ts";
import { enginesOf } from "../../tools/planted/engines.ts";
import { CANARIES, keptOf, replayKept } from "../../tools/planted/kept.ts";

const test = suite("planted bugs of the main checks");
const root = fileURLToPath(new URL("../../../..", import.meta.url));

const bugCalled = (id: string) => BUGS.find((bug) => bug.id === id)!;
const engines = await enginesOf(
  root,
  CANARIES.map(([, id]) => bugCalled(id)),
);
afterRun(() => engines.end());

for (const [check, id] of CANARIES) {
  test(`a bug that violates ${check} is caught by that check`, async () => {
    const bug = bugCalled(id);
    assert.is(keptOf(root, bug)?.check, check);
    assert.is(
      await engines.withBug(bug, (play) => replayKept(root, bug, play)),
      undefined,
      bug.name,
    );
  });
}

test.run();
