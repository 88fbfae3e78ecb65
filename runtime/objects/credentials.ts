/**
 * Finds S3 credentials in the order of AWS's default provider chain. That chain itself is not used,
 * because it ends by asking instance metadata, and does not see keys change in their file.
 */
import { type Profile, type Profiles, readProfiles, withoutQuotes } from "./profiles.ts";
import { hasProviders, isAssumedRole, roleCredentials } from "./roles.ts";
import { type S3Credentials, StorageError } from "./storage.ts";

/**
 * A promise means that a role's provider is asked, which may fail for a time. `expired` are
 * credentials that S3 has just rejected.
 */
export type CredentialSource = (expired?: S3Credentials) => S3Credentials | Promise<S3Credentials>;

/**
 * Returns a function that finds keys anew, because temporary ones are replaced in their file. While
 * that file is being rewritten, it returns the last ones.
 */
export function currentCredentials(
  env: NodeJS.ProcessEnv = process.env,
  asksInstanceMetadata: boolean = false,
  roleOf: (profiles: Profiles) => CredentialSource | undefined = (profiles) =>
    roleCredentials(env, profiles, asksInstanceMetadata),
): CredentialSource {
  let last: S3Credentials | undefined;
  let lasting: CredentialSource | undefined;
  return (expired) => {
    if (lasting !== undefined) return lasting(expired);
    const given = keysOf((name) => env[name.toUpperCase()] || undefined, false);
    // Without the providers, the variables come first, as in releases up to 0.5.0.
    if (given !== undefined && !(env["AWS_PROFILE"] && hasProviders()))
      return (lasting = () => given)();
    const profiles = readProfiles(env);
    const profile = profiles.section(profiles.name);
    const keys = isAssumedRole(profile) ? undefined : keysIn(profile);
    // No key id has quotes, so the file was written for an earlier release.
    const isQuoted = keys !== undefined && withoutQuotes(keys.accessKeyId) !== keys.accessKeyId;
    if (keys !== undefined)
      return (last = (isQuoted ? keysIn(profiles.lenient()) : undefined) ?? keys);
    if (last === undefined || isAssumedRole(profile)) lasting = roleOf(profiles);
    if (lasting !== undefined) return lasting();
    // AWS's chain has found nothing. Releases up to 0.5.0 also accepted these.
    if (last === undefined && given !== undefined) return (lasting = () => given)();
    return (last = keysIn(profiles.lenient()) ?? last ?? refuse(env, profiles));
  };
}

/** A server asks again after this long for keys without an expiry, which may have been rotated. */
const KEEP_UNDATED_MS = 60_000;

/**
 * Makes a source for each request to a server. Each reads the configuration anew, and they share
 * a role's keys while its profile stays the same.
 */
export function sharedCredentials(): () => CredentialSource {
  let role:
    { readonly settings: string; readonly source: CredentialSource | undefined } | undefined;
  return () =>
    currentCredentials(process.env, false, (profiles) => {
      const settings = JSON.stringify([...profiles.section(profiles.name)]);
      if (role?.settings !== settings)
        role = { settings, source: roleCredentials(process.env, profiles, false, KEEP_UNDATED_MS) };
      return role.source;
    });
}

const keysIn = (profile: Profile): S3Credentials | undefined =>
  keysOf((name) => profile.get(name), true);

function keysOf(
  valueOf: (name: string) => string | undefined,
  isRenewable: boolean,
): S3Credentials | undefined {
  const accessKeyId = valueOf("aws_access_key_id");
  const secretAccessKey = valueOf("aws_secret_access_key");
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey, sessionToken: valueOf("aws_session_token"), isRenewable };
}

function refuse(env: NodeJS.ProcessEnv, profiles: Profiles): never {
  const { name, credentialsPath, problem } = profiles;
  const [source, profile] = [`profile "${name}" of ${credentialsPath}`, profiles.section(name)];
  for (const setting of ["aws_access_key_id", "aws_secret_access_key"]) {
    const where = env[setting.toUpperCase()] ? "the environment" : profile.has(setting) && source;
    if (where) throw new StorageError(`${where} must have both an S3 access key id and its secret`);
  }
  if (profile.has("role_arn")) {
    throw new StorageError(
      `profile "${name}" has role_arn, so it needs one of source_profile, credential_source and web_identity_token_file`,
    );
  }
  throw new StorageError(
    `no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them into ${source}, or configure a role${problem === undefined ? "" : ` (${problem})`}`,
  );
}
