/** The earlier releases' other kinds of directories, their followed backups and their exports. */
import { suite } from "../../../harness.ts";
import { DIRECTORY_TESTS } from "../../../rig/upgrade/directories.ts";

const test = suite("upgrade/directories-others");

for (const { title, isMain, run } of DIRECTORY_TESTS) if (!isMain) test(title, run);

test.run();
