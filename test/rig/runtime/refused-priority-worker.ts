/** A store's job thread, in a sandbox that refuses `setpriority`. */
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";

os.setPriority = (): never => {
  throw new Error("uv_os_setpriority returned EPERM");
};
syncBuiltinESMExports();
process.emitWarning = (): void => undefined;
await import("../../../runtime/jobs/store-worker.ts");
