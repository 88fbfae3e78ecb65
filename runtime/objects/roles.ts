/**
 * Temporary S3 credentials from AWS's own providers, which are loaded only if a role is configured.
 * The SDK's default chain is not used, because it ends by asking instance metadata.
 */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Profile, type ProfileFiles, profileFiles, readProfile } from "./profiles.ts";
import { type S3Credentials, StorageError } from "./storage.ts";

type Providers = typeof import("@aws-sdk/credential-providers");
type Provider = () => Promise<S3Credentials & { readonly expiration?: Date }>;

const PACKAGE = "@aws-sdk/credential-providers";
const ROLE_SETTINGS = ["role_arn", "credential_process", "sso_session", "sso_start_url"];
const RENEW_BEFORE_MS = 300_000;
const RETRY_MS = 10_000;
const TIMEOUT_MS = 30_000;

/** Undefined if no role is configured. A `StorageError` is final; other errors may pass. */
export function roleCredentials(
  env: NodeJS.ProcessEnv,
  asksInstanceMetadata: boolean,
): (() => Promise<S3Credentials>) | undefined {
  const choose = providerOf(env, asksInstanceMetadata);
  return choose && renewing(async () => choose(await loadProviders())());
}

function providerOf(
  env: NodeJS.ProcessEnv,
  asksInstanceMetadata: boolean,
): ((aws: Providers) => Provider) | undefined {
  const files = profileFiles(env);
  const clientConfig = { region: env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || "us-east-1" };
  const profile = mergedProfile(files, files.name);
  if (ROLE_SETTINGS.some((name) => profile.has(name))) {
    const { name, credentials: filepath, config: configFilepath } = files;
    return (aws) => {
      if (!asksInstanceMetadata) refuseInstanceMetadata(files);
      return aws.fromIni({
        profile: name,
        filepath,
        configFilepath,
        ignoreCache: true,
        clientConfig,
      });
    };
  }
  if (env["AWS_WEB_IDENTITY_TOKEN_FILE"]) return (aws) => aws.fromTokenFile({ clientConfig });
  if (env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] || env["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"])
    return (aws) => aws.fromHttp({ maxRetries: 0, timeout: 5000 });
  return asksInstanceMetadata ? (aws) => aws.fromInstanceMetadata({ timeout: 5000 }) : undefined;
}

function mergedProfile({ credentials, config }: ProfileFiles, name: string): Profile {
  const sections = [
    ...(name === "default" ? [[config, name] as const] : []),
    [config, `profile ${name}`] as const,
    [credentials, name] as const,
  ];
  return new Map(
    sections.flatMap(([path, section]) =>
      existsSync(path) ? [...readProfile(path, section)] : [],
    ),
  );
}

/** A profile, or one that it names as its source, can send the SDK there. */
function refuseInstanceMetadata(files: ProfileFiles): void {
  const seen = new Set<string>();
  for (let name: string | undefined = files.name; name !== undefined && !seen.has(name);) {
    seen.add(name);
    const profile = mergedProfile(files, name);
    if (profile.get("credential_source") === "Ec2InstanceMetadata")
      throw new StorageError(
        `profile "${name}" uses instance metadata, which needs --s3-instance-role`,
      );
    name = profile.get("source_profile");
  }
}

const loadProviders = (): Promise<Providers> =>
  import("@aws-sdk/credential-providers").catch(() => {
    throw new StorageError(`an S3 role needs a package beside Rutile: npm install ${PACKAGE}`);
  });

/** Renews credentials before they expire. While that fails, the old ones serve until they do. */
function renewing(provider: Provider): () => Promise<S3Credentials> {
  let held: S3Credentials | undefined;
  let [renewAtMs, expiresAtMs] = [0, 0];
  let pending: Promise<S3Credentials> | undefined;
  async function renew(): Promise<S3Credentials> {
    const answered = new AbortController();
    const late = sleep(TIMEOUT_MS, undefined, { signal: answered.signal }).then(() => {
      throw new Error(`nothing arrived for ${TIMEOUT_MS} ms`);
    });
    try {
      const { accessKeyId, secretAccessKey, sessionToken, expiration } = await Promise.race([
        provider(),
        late,
      ]);
      expiresAtMs = expiration?.getTime() ?? Infinity;
      renewAtMs = expiresAtMs - Math.min(RENEW_BEFORE_MS, (expiresAtMs - Date.now()) / 2);
      return (held = { accessKeyId, secretAccessKey, sessionToken });
    } catch (error) {
      if (held === undefined || Date.now() >= expiresAtMs) throw error;
      renewAtMs = Math.min(Date.now() + RETRY_MS, expiresAtMs);
      return held;
    } finally {
      answered.abort();
    }
  }
  return () =>
    held !== undefined && Date.now() < renewAtMs
      ? Promise.resolve(held)
      : (pending ??= renew().finally(() => (pending = undefined)));
}
