/** The stores' role in `rutile backup`: where they should write, and what they have done. */
import { EMPTY_BYTES } from "../../engine/base/bytes.ts";
import type { StoreLocation, Ways } from "../../backup/core/store-files.ts";
import { Local, S3, StorageBackend } from "../../engine/protocol/gen/brpb.ts";
import { type BackupDirectory, S3_URL } from "../../backup/node/directory.ts";
import type { LocationFlags } from "./locations.ts";
import { plural } from "../common/progress.ts";

/**
 * The backup's location as the stores get it, or the reason why they are not asked. The location
 * has no credentials, because each store uses its own.
 */
export function storeLocation(
  { path, key }: BackupDirectory,
  flags: LocationFlags,
  hasTls: boolean,
): StoreLocation | string {
  if (key !== undefined && !hasTls) return "the stores get the encryption key only over TLS";
  const secret = key?.secret ?? EMPTY_BYTES;
  const [, bucket, prefix = ""] = S3_URL.exec(path) ?? [];
  if (bucket === undefined) {
    const backend = { case: "local", value: Local.make({ path }) } as const;
    return { storage: StorageBackend.make({ backend }), secret };
  }
  const { env } = process;
  const value = S3.make({
    endpoint: flags.s3Endpoint || env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"] || "",
    region: flags.s3Region || env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || "",
    bucket,
    prefix,
    forcePathStyle: flags.s3VirtualHost !== true,
  });
  return { storage: StorageBackend.make({ backend: { case: "s3", value } }), secret };
}

/** By default stores may use no location, so that refusal is worded as advice. */
export function causeOf(problem: string | undefined): string {
  if (problem === undefined) return "";
  const isUnlisted = problem.includes("add it to backup.allowed-storage");
  return ` (${isUnlisted ? "stores use a location directly if backup.allowed-storage lists it" : problem})`;
}

export function describeWays(
  { written, sent, problem, scanned }: Ways,
  hasBase: boolean,
): string[] {
  const cause = causeOf(problem);
  const how = hasBase ? "read whole and compared with the base" : "read row by row";
  return [
    ...(written === 0 ? [] : [`${plural(written, "file")} written by the stores`]),
    ...(sent === 0 ? [] : [`${plural(sent, "file")} passed through this command${cause}`]),
    ...(scanned === 0 ? [] : [`${plural(scanned, "key range")} ${how}`]),
  ];
}

export const joinWays = (a: Ways, b: Ways): Ways => ({
  written: a.written + b.written,
  sent: a.sent + b.sent,
  scanned: a.scanned + b.scanned,
  problem: a.problem ?? b.problem,
});
