/** Turns the locations on a command line into backup directories. */
import type { BackupDirectory } from "../../backup/node/directory.ts";
import { openLocation } from "../../backup/node/locations.ts";
import type { ConnectionFlags } from "../common/connection.ts";
import { warn } from "../common/progress.ts";

export interface LocationFlags extends Pick<ConnectionFlags, "timeout"> {
  readonly encryptionKey?: string;
  readonly s3Endpoint?: string;
  readonly s3Region?: string;
  readonly s3VirtualHost?: true;
  readonly s3InstanceRole?: true;
  readonly follow?: true;
}

/** `signal` cancels requests to S3. */
export function directoryAt(
  location: string,
  flags: LocationFlags,
  signal: AbortSignal,
): BackupDirectory {
  const onOutage = flags.follow && ((problem: string) => warn(`S3: ${problem}; trying again`));
  return openLocation(location, { ...flags, timeoutMs: Number(flags.timeout), onOutage }, signal);
}
