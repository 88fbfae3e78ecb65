/** Directories that the releases wrote open whole, and again after the feature level has risen. */
import { suite } from "../../harness.ts";
import { DIRECTORY_TESTS } from "../../rig/upgrade/directories.ts";

const test = suite("upgrade/directories");

for (const { title, isMain, run } of DIRECTORY_TESTS) if (isMain) test(title, run);

test.run();
