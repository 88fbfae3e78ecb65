/** Finds S3 credentials: keys in the environment or in AWS's credentials file, or else a role. */
import { problemOf } from "../problem.ts";
import { type Profile, profileFiles, readProfile } from "./profiles.ts";
import { roleCredentials } from "./roles.ts";
import { type S3Credentials, StorageError } from "./storage.ts";

/** A promise means that a role's provider is asked, which may fail for a time. */
export type CredentialSource = () => S3Credentials | Promise<S3Credentials>;

/**
 * Returns a function that finds keys anew, because temporary ones are replaced in their file. While
 * that file is being rewritten, it returns the last ones.
 */
export function currentCredentials(
  env: NodeJS.ProcessEnv = process.env,
  asksInstanceMetadata: boolean = false,
): CredentialSource {
  let last: S3Credentials | undefined;
  let role: CredentialSource | undefined;
  return () => {
    if (role !== undefined) return role();
    try {
      last = findKeys(env);
    } catch (error) {
      if (last !== undefined) return last;
      if (error instanceof NoKeys) role = roleCredentials(env, asksInstanceMetadata);
      if (role === undefined) throw error;
      return role();
    }
    return last;
  };
}

class NoKeys extends StorageError {}

function findKeys(env: NodeJS.ProcessEnv): S3Credentials {
  const given = credentialsOf("the environment", (name) => env[name.toUpperCase()] || undefined);
  if (given !== undefined) return given;
  const { name, credentials: path } = profileFiles(env);
  const source = `profile "${name}" of ${path}`;
  const missing = `no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them into ${source}, or configure a role`;
  let profile: Profile;
  try {
    profile = readProfile(path, name);
  } catch (error) {
    throw new NoKeys(`${missing} (${problemOf(error)})`);
  }
  const found = credentialsOf(source, (setting) => profile.get(setting));
  if (found === undefined) throw new NoKeys(missing);
  return found;
}

function credentialsOf(
  source: string,
  valueOf: (name: string) => string | undefined,
): S3Credentials | undefined {
  const accessKeyId = valueOf("aws_access_key_id");
  const secretAccessKey = valueOf("aws_secret_access_key");
  if (accessKeyId === undefined && secretAccessKey === undefined) return undefined;
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw new StorageError(`${source} must have both an S3 access key id and its secret`);
  }
  return { accessKeyId, secretAccessKey, sessionToken: valueOf("aws_session_token") };
}
