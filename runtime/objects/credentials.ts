/**
 * Finds S3 credentials in the order of AWS's default provider chain. That chain itself is not used,
 * because it ends by asking instance metadata, and does not see keys change in their file.
 */
import { type Profile, type Profiles, readProfiles } from "./profiles.ts";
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
    // Without the providers, a profile may be unusable, so the variables come first.
    if (given !== undefined && !(env["AWS_PROFILE"] && hasProviders()))
      return (lasting = () => given)();
    const profiles = readProfiles(env);
    const profile = profiles.section(profiles.name);
    const keys = isAssumedRole(profile) ? undefined : keysIn(profile);
    if (keys !== undefined) return (last = checkedKeys(keys, profiles));
    if (last === undefined || isAssumedRole(profile)) lasting = roleOf(profiles);
    if (lasting !== undefined) return lasting();
    // The variables come last if a profile is named.
    if (last === undefined && given !== undefined) return (lasting = () => given)();
    return last ?? refuse(env, profiles);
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

/** AWS's tools take quotes as a part of the value, and S3 would only call the key unknown. */
function checkedKeys(keys: S3Credentials, { name }: Profiles): S3Credentials {
  // A secret may have quotes, but no key id has.
  if (/^(["']).*\1$/.test(keys.accessKeyId))
    throw new StorageError(`the keys of profile "${name}" are in quotes: remove the quotes`);
  return keys;
}

function refuse(env: NodeJS.ProcessEnv, profiles: Profiles): never {
  const { name, credentialsPath, problem } = profiles;
  const [source, profile] = [`profile "${name}" of ${credentialsPath}`, profiles.section(name)];
  const capitalized = [...profile.keys()].find((key) => /^aws_/i.test(key) && /[A-Z]/.test(key));
  if (capitalized !== undefined)
    throw new StorageError(`${source} has ${capitalized}: write that name in lower case`);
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
