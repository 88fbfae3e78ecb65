/**
 * Opens the storage that a request of BR names. The caller chooses the path or endpoint, so it must
 * be one that the store's configuration lists. No message holds credentials.
 */
import { isAbsolute, resolve } from "node:path";
import { BrError } from "../../backup/core/br/ports.ts";
import type { Signal } from "../../client/core/ports.ts";
import type { S3, StorageBackend } from "../../engine/protocol/gen/brpb.ts";
import * as status from "../../engine/protocol/status.ts";
import { type AllowedStorage, endpointOf, trimSlashes } from "../config/br.ts";
import { sharedCredentials } from "../../runtime/objects/credentials.ts";
import { fileThreads } from "../../runtime/objects/file-threads.ts";
import { type FileCalls, LocalStorage } from "../../runtime/objects/local.ts";
import { type S3Options, S3Storage } from "../../runtime/objects/s3.ts";
import { type ObjectStorage, StorageError } from "../../runtime/objects/storage.ts";
import { withSlashes } from "../../runtime/system.ts";

/** Each allowed directory has its own threads, so a mount that hangs does not stop the others. */
const threadsByRoot = new Map<string, FileCalls>();
const ownCredentials = sharedCredentials();

export function openStorage(
  allowed: readonly AllowedStorage[],
  given: StorageBackend | undefined,
  signal: Signal,
): Pick<ObjectStorage, "read" | "size" | "write"> {
  const backend = given?.backend;
  if (backend === undefined) {
    throw new BrError(status.INVALID_ARGUMENT, "only local:// and s3:// storage is supported");
  }
  try {
    const storage =
      backend.case === "local"
        ? openLocal(allowed, backend.value.path)
        : openS3(allowed, backend.value, signal);
    return {
      read: (name, maxBytes, offset) => storage.read(name, maxBytes, offset).catch(rethrow),
      size: (name) => storage.size(name).catch(rethrow),
      write: (name, bytes) => storage.write(name, bytes).catch(rethrow),
    };
  } catch (error) {
    return rethrow(error);
  }
}

function openLocal(allowed: readonly AllowedStorage[], given: string): ObjectStorage {
  const path = resolve(given);
  const root = allowed.find(
    (one) => one.type === "local" && isWithin(withSlashes(path), withSlashes(one.path)),
  );
  if (!isAbsolute(given) || root?.type !== "local") return notAllowed(`local://${given}`);
  threadsByRoot.getOrInsertComputed(root.path, () => fileThreads());
  return new LocalStorage(path, threadsByRoot.get(root.path));
}

function openS3(allowed: readonly AllowedStorage[], s3: S3, signal: Signal): ObjectStorage {
  const { bucket, forcePathStyle } = s3;
  const prefix = trimSlashes(s3.prefix);
  const named = endpointOf(s3.endpoint);
  // A request without an endpoint goes to the configured one.
  const match = allowed.find(
    (one) =>
      one.type === "s3" &&
      one.bucket === bucket &&
      (one.prefix === "" || isWithin(prefix, one.prefix)) &&
      (s3.endpoint === "" || named === one.endpoint),
  );
  if (match?.type !== "s3") {
    return notAllowed(`s3://${bucket}/${prefix}${named === undefined ? "" : `?endpoint=${named}`}`);
  }
  const headers = Object.entries({
    "x-amz-storage-class": s3.storageClass,
    "x-amz-acl": s3.acl,
    "x-amz-server-side-encryption": s3.sse,
    "x-amz-server-side-encryption-aws-kms-key-id": s3.sseKmsKeyId,
  }).filter(([, value]) => value !== "");
  return new S3Storage({
    endpoint: match.endpoint,
    region: s3.region || undefined,
    bucket,
    prefix,
    forcePathStyle,
    credentials: credentialsOf(s3),
    // BR has used it before it calls a store.
    isEndpointKnown: true,
    headers: Object.fromEntries(headers),
    signal: signal instanceof AbortSignal ? signal : undefined,
  });
}

/** The credentials of the request, or else the store's own. */
function credentialsOf({
  accessKey,
  secretAccessKey,
  sessionToken,
  roleArn,
}: S3): S3Options["credentials"] {
  if (roleArn !== "") throw new StorageError("S3 roles (role-arn) are not supported");
  if (accessKey === "") return ownCredentials();
  return { accessKeyId: accessKey, secretAccessKey, sessionToken: sessionToken || undefined };
}

const isWithin = (path: string, root: string): boolean =>
  path === root || path.startsWith(root.endsWith("/") ? root : `${root}/`);

function notAllowed(location: string): never {
  const message = `${location.slice(0, 500)} is not allowed: add it to backup.allowed-storage in the configuration of every store`;
  throw new BrError(status.PERMISSION_DENIED, message);
}

/** Storage has its own retries, so BR need not repeat the call. */
function rethrow(error: unknown): never {
  throw error instanceof StorageError
    ? new BrError(status.FAILED_PRECONDITION, error.message)
    : error;
}
