/**
 * The entry point of a store that `tikv-server --stores` starts. Its settings come as a message.
 */
import type { StoreLaunch } from "../../server/supervisor/store-process.ts";
import { launchStore } from "./store-launch.ts";
import { ignoreDebugSignal } from "../../runtime/debug-signal.ts";

ignoreDebugSignal();
// A killed supervisor is a crashed node. A slow stop would keep the next one from starting.
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
process.once("message", (launch: StoreLaunch) => void launchStore(launch));
