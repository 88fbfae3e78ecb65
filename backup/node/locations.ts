/** Turns a path or an S3 URL into a backup directory. A mistake in either is `misuse`. */
import { ClientError } from "../../client/core/errors.ts";
import { readKeyFile } from "../../runtime/encryption/key-file.ts";
import { currentCredentials } from "../../runtime/objects/credentials.ts";
import type { FileCalls } from "../../runtime/objects/local.ts";
import { S3Storage } from "../../runtime/objects/s3.ts";
import { StorageError } from "../../runtime/objects/storage.ts";
import { BackupDirectory, type OpenBucket, S3_URL } from "./directory.ts";
import { BackupKey } from "./encryption.ts";

export interface LocationOptions {
  readonly encryptionKey?: string | undefined;
  readonly s3Endpoint?: string | undefined;
  readonly s3Region?: string | undefined;
  readonly s3VirtualHost?: boolean | undefined;
  readonly s3InstanceRole?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  /** If given, requests to S3 are repeated without end. */
  readonly onOutage?: ((problem: string) => void) | undefined;
}

/** `signal` cancels requests to S3. `files` performs the calls on local directories. */
export function openLocation(
  location: string,
  options: LocationOptions,
  signal: AbortSignal | undefined,
  files?: FileCalls,
): BackupDirectory {
  // A URL is not quoted, because it may hold credentials.
  if (location === "" || (/^\w+:\/\//.test(location) && !S3_URL.test(location))) {
    usage("a backup is in a local directory or at s3://BUCKET/PREFIX");
  }
  if (S3_URL.test(location) && location.includes("?")) {
    usage("an S3 URL takes no parameters: use --s3-endpoint, --s3-region and AWS's variables");
  }
  const secret =
    options.encryptionKey === undefined ? undefined : readKeyFile(options.encryptionKey);
  if (typeof secret === "string") usage(secret);
  return new BackupDirectory(
    location,
    bucketOpener(options, signal),
    secret && new BackupKey(secret),
    files,
  );
}

function bucketOpener(options: LocationOptions, signal: AbortSignal | undefined): OpenBucket {
  const credentials = currentCredentials(process.env, options.s3InstanceRole === true);
  return (bucket, prefix) => {
    const { env } = process;
    const endpoint =
      options.s3Endpoint ||
      env["AWS_ENDPOINT_URL_S3"] ||
      env["AWS_ENDPOINT_URL"] ||
      usage("S3 needs an endpoint: give its URL with --s3-endpoint or AWS_ENDPOINT_URL");
    try {
      return new S3Storage({
        endpoint,
        region: options.s3Region || env["AWS_REGION"] || env["AWS_DEFAULT_REGION"],
        bucket,
        prefix,
        forcePathStyle: options.s3VirtualHost !== true,
        credentials,
        timeoutMs: options.timeoutMs,
        onOutage: options.onOutage,
        signal,
      });
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      return usage(error.message);
    }
  };
}

function usage(message: string): never {
  throw new ClientError("misuse", message);
}
