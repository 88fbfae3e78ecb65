/** Turns the locations on a command line into backup directories. */
import { currentCredentials } from "../../runtime/objects/credentials.ts";
import { S3Storage } from "../../runtime/objects/s3.ts";
import { StorageError } from "../../runtime/objects/storage.ts";
import type { ConnectionFlags } from "../cli/connection.ts";
import { CommandError, EXIT } from "../cli/failure.ts";
import { BackupDirectory, type OpenBucket, S3_URL } from "../../runtime/backup/directory.ts";
import { readKeyFile } from "../../runtime/encryption/key-file.ts";
import { BackupKey } from "../../runtime/backup/encryption.ts";
import { warn } from "./progress.ts";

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
  // A URL is not quoted, because it may hold credentials.
  if (location === "" || (/^\w+:\/\//.test(location) && !S3_URL.test(location))) {
    usage("a backup is in a local directory or at s3://BUCKET/PREFIX");
  }
  if (S3_URL.test(location) && location.includes("?")) {
    usage("an S3 URL takes no parameters: use --s3-endpoint, --s3-region and AWS's variables");
  }
  const secret = flags.encryptionKey === undefined ? undefined : readKeyFile(flags.encryptionKey);
  if (typeof secret === "string") usage(secret);
  return new BackupDirectory(
    location,
    bucketOpener(flags, signal),
    secret && new BackupKey(secret),
  );
}

function bucketOpener(flags: LocationFlags, signal: AbortSignal): OpenBucket {
  const credentials = currentCredentials(process.env, flags.s3InstanceRole === true);
  return (bucket, prefix) => {
    const { env } = process;
    const endpoint =
      flags.s3Endpoint ||
      env["AWS_ENDPOINT_URL_S3"] ||
      env["AWS_ENDPOINT_URL"] ||
      usage("S3 needs an endpoint: give its URL with --s3-endpoint or AWS_ENDPOINT_URL");
    try {
      return new S3Storage({
        endpoint,
        region: flags.s3Region || env["AWS_REGION"] || env["AWS_DEFAULT_REGION"],
        bucket,
        prefix,
        forcePathStyle: flags.s3VirtualHost !== true,
        credentials,
        timeoutMs: Number(flags.timeout),
        onOutage: flags.follow && ((problem) => warn(`S3: ${problem}; trying again`)),
        signal,
      });
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      return usage(error.message);
    }
  };
}

function usage(message: string): never {
  throw new CommandError(EXIT.usage, message);
}
