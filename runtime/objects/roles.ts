/**
 * Temporary S3 credentials from AWS's own providers, which are loaded only if a role is configured.
 * They would send identity tokens to `AWS_ENDPOINT_URL`, which here names the S3 server. So every
 * client of theirs is told to ignore it.
 */
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { type Profile, type Profiles, readProfiles } from "./profiles.ts";
import { type S3Credentials, StorageError } from "./storage.ts";

type Providers = typeof import("@aws-sdk/credential-providers");
type Issued = S3Credentials & { readonly expiration?: Date };
/** One link of AWS's chain. */
type Link = (aws: Providers, env: NodeJS.ProcessEnv, profiles: Profiles) => () => Promise<Issued>;
type IdentityConfig = Pick<
  Parameters<Providers["fromWebToken"]>[0],
  "clientConfig" | "clientPlugins"
>;

interface StsConfig {
  readonly region: string;
  readonly endpoint?: string;
}

const PACKAGE = "@aws-sdk/credential-providers";
const SSO_SETTINGS = [
  "sso_start_url",
  "sso_account_id",
  "sso_session",
  "sso_region",
  "sso_role_name",
];
const RENEW_BEFORE_MS = 300_000;
const RETRY_MS = 10_000;
const TIMEOUT_MS = 30_000;
/** Earlier versions of the SDK lack the option. They look up no endpoint without a service's id. */
const NO_CONFIGURED_ENDPOINT = { ignoreConfiguredEndpointUrls: true, serviceId: "" };

export function hasProviders(): boolean {
  try {
    return createRequire(import.meta.url).resolve(PACKAGE) !== "";
  } catch {
    return false;
  }
}

/** Such a profile signs as its role, even if it has keys of its own. */
export const isAssumedRole = (profile: Profile): boolean =>
  profile.has("role_arn") && profile.has("source_profile") !== profile.has("credential_source");

/** Undefined if no role is configured. A `StorageError` is final; other errors may pass. */
export function roleCredentials(
  env: NodeJS.ProcessEnv,
  first: Profiles,
  asksInstanceMetadata: boolean,
  keepUndatedMs: number = Infinity,
): ((expired?: S3Credentials) => Promise<S3Credentials>) | undefined {
  const isDisabled = (env["AWS_EC2_METADATA_DISABLED"] || "false") !== "false";
  const profile = first.section(first.name);
  const links = [
    namesRole(profile) && fromProfile,
    profile.has("role_arn") && profile.has("credential_process") && fromProcess,
    env["AWS_WEB_IDENTITY_TOKEN_FILE"] && fromTokenFile,
    env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] || env["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"]
      ? fromContainer
      : asksInstanceMetadata && !isDisabled && fromInstance,
  ].filter((link) => typeof link === "function");
  if (links.length === 0) return undefined;
  return renewing(keepUndatedMs, async () => {
    const [aws, profiles] = [await loadProviders(), readProfiles(env)];
    if (!asksInstanceMetadata) refuseInstanceMetadata(profiles);
    const errors: unknown[] = [];
    for (const link of links) {
      try {
        return await link(aws, env, profiles)();
      } catch (error) {
        if (error instanceof StorageError) throw error;
        errors.push(error);
        if ((error as { readonly tryNextLink?: boolean }).tryNextLink !== true) break;
      }
    }
    const mayMeanSts = env["AWS_ENDPOINT_URL"] && !env["AWS_ENDPOINT_URL_STS"];
    if (!mayMeanSts || (links[0] !== fromProfile && links[0] !== fromTokenFile)) throw errors[0];
    const hint =
      "AWS_ENDPOINT_URL names only S3: another STS than AWS's needs AWS_ENDPOINT_URL_STS";
    throw new Error(`${(errors[0] as Error).message} (${hint})`);
  });
}

const namesRole = (profile: Profile): boolean =>
  isAssumedRole(profile) ||
  (profile.has("role_arn") && profile.has("web_identity_token_file")) ||
  ["credential_process", "login_session", ...SSO_SETTINGS].some((name) => profile.has(name));

const filesOf = ({ name, credentialsPath, configPath }: Profiles) => ({
  profile: name,
  filepath: credentialsPath,
  configFilepath: configPath,
  ignoreCache: true,
});

const fromProfile: Link = (aws, env, profiles) => {
  const clientConfig = stsConfig(env, profiles);
  const [sso, oidc] = [env["AWS_ENDPOINT_URL_SSO"], env["AWS_ENDPOINT_URL_SSO_OIDC"]];
  const hasGeneral = env["AWS_ENDPOINT_URL"] || profiles.section(profiles.name).has("endpoint_url");
  const portal = { ...NO_CONFIGURED_ENDPOINT, ...(sso && { endpoint: sso }) };
  return aws.fromIni({
    ...filesOf(profiles),
    // The clients of SSO share this one, and take their region from the profile.
    clientConfig: hasGeneral && !(sso && oidc) ? portal : {},
    roleAssumer: (masterCredentials, params) =>
      aws.fromTemporaryCredentials({ masterCredentials, params, clientConfig })(),
    roleAssumerWithWebIdentity: ({ RoleArn, RoleSessionName, WebIdentityToken }) =>
      aws.fromWebToken({
        roleArn: RoleArn,
        roleSessionName: RoleSessionName,
        webIdentityToken: WebIdentityToken,
        ...identityConfig(env, profiles),
      })(),
  });
};

const fromProcess: Link = (aws, _, profiles) => aws.fromProcess(filesOf(profiles));
const fromTokenFile: Link = (aws, env, profiles) =>
  aws.fromTokenFile(identityConfig(env, profiles));
const fromContainer: Link = (aws) => aws.fromHttp({ maxRetries: 0, timeout: 5000 });
const fromInstance: Link = (aws) => aws.fromInstanceMetadata({ timeout: 5000 });

/** Only an endpoint that is named for STS replaces AWS's own. */
function stsConfig(env: NodeJS.ProcessEnv, { name, section }: Profiles): StsConfig {
  const profile = section(name);
  const region =
    env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || profile.get("region") || "us-east-1";
  const ignores =
    env["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] ?? profile.get("ignore_configured_endpoint_urls");
  const endpoint =
    env["AWS_ENDPOINT_URL_STS"] ||
    section(`services.${profile.get("services") ?? ""}`).get("sts.endpoint_url");
  return { ...NO_CONFIGURED_ENDPOINT, region, ...(endpoint && ignores !== "true" && { endpoint }) };
}

/** Earlier versions of the SDK ignore the endpoint for web identity, so its request is checked. */
function identityConfig(env: NodeJS.ProcessEnv, profiles: Profiles): IdentityConfig {
  const clientConfig = stsConfig(env, profiles);
  const check = ({ hostname, port = "" }: { hostname: string; port?: number | "" }): void => {
    const named = clientConfig.endpoint === undefined ? undefined : new URL(clientConfig.endpoint);
    const isSts =
      named === undefined
        ? /^sts[.-]/.test(hostname)
        : hostname === named.hostname && String(port) === named.port;
    if (isSts) return;
    throw new StorageError(
      `this version of ${PACKAGE} would send the identity token to ${hostname}: update it, or set AWS_ENDPOINT_URL_STS`,
    );
  };
  const plugin: NonNullable<IdentityConfig["clientPlugins"]>[number] = {
    applyToStack: (stack) =>
      stack.add(
        (next) => (call) => {
          check(call.request as Parameters<typeof check>[0]);
          return next(call);
        },
        { step: "build" },
      ),
  };
  return { clientConfig, clientPlugins: [plugin] };
}

/** A profile, or one that it names as its source, can send the SDK there. */
function refuseInstanceMetadata(profiles: Profiles): void {
  const seen = new Set<string>();
  for (let name: string | undefined = profiles.name; name !== undefined && !seen.has(name);) {
    seen.add(name);
    const profile = profiles.section(name);
    if (profile.get("credential_source") === "Ec2InstanceMetadata")
      throw new StorageError(
        `profile "${name}" uses instance metadata, which needs --s3-instance-role`,
      );
    name = profile.get("source_profile");
  }
}

async function loadProviders(): Promise<Providers> {
  // Bundlers accept a missing package only within `try`.
  try {
    return await import("@aws-sdk/credential-providers");
  } catch {
    throw new StorageError(`an S3 role needs a package beside Rutile: npm install ${PACKAGE}`);
  }
}

/** Renews credentials before they expire. While that fails, the old ones serve until they do. */
function renewing(
  keepUndatedMs: number,
  provider: () => Promise<Issued>,
): (expired?: S3Credentials) => Promise<S3Credentials> {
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
      if (expiration === undefined) renewAtMs = Date.now() + keepUndatedMs;
      return (held = { accessKeyId, secretAccessKey, sessionToken, isRenewable: true });
    } catch (error) {
      if (held === undefined || Date.now() >= expiresAtMs) throw error;
      renewAtMs = Math.min(Date.now() + RETRY_MS, expiresAtMs);
      return held;
    } finally {
      answered.abort();
    }
  }
  return (expired) => {
    if (expired !== undefined && expired === held) held = undefined;
    return held !== undefined && Date.now() < renewAtMs
      ? Promise.resolve(held)
      : (pending ??= renew().finally(() => (pending = undefined)));
  };
}
