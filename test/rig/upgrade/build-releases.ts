/**
 * Builds the last release before the tests that share it, so that none of them builds it in its own
 * time. With `--oldest`, it also builds the oldest release whose nodes may run beside this build.
 */
import { LAST_RELEASE, OLDEST_PEER, releasedCli } from "../../../bench/released.ts";

releasedCli(LAST_RELEASE);
if (process.argv.includes("--oldest")) releasedCli(OLDEST_PEER);
