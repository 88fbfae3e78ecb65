/** Finds S3 credentials in the environment or in AWS's credentials file, and nowhere else. */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { problemOf } from "../problem.ts";
import { StorageError } from "./storage.ts";

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

/**
 * Returns a function that finds them anew, because temporary ones are replaced in their file. While
 * that file is being rewritten, it returns the last ones.
 */
export function currentCredentials(env: NodeJS.ProcessEnv = process.env): () => S3Credentials {
  let last: S3Credentials | undefined;
  return () => {
    try {
      last = findCredentials(env);
    } catch (error) {
      if (last === undefined) throw error;
    }
    return last;
  };
}

function findCredentials(env: NodeJS.ProcessEnv): S3Credentials {
  const variable = (name: string): string | undefined => env[name] || undefined;
  const given = credentialsOf("the environment", (name) => variable(name.toUpperCase()));
  if (given !== undefined) return given;
  const path =
    variable("AWS_SHARED_CREDENTIALS_FILE") ??
    join(variable("HOME") ?? homedir(), ".aws", "credentials");
  const profile = variable("AWS_PROFILE") ?? "default";
  const source = `profile "${profile}" of ${path}`;
  const missing = `no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them into ${source}`;
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    throw new StorageError(`${missing} (${problemOf(error)})`);
  }
  const section = sectionOf(text, profile);
  const found = credentialsOf(source, (name) => {
    const value = section.get(name);
    if (!/^(["']).*\1$/.test(value ?? "")) return value;
    throw new StorageError(`${name} in ${source} is in quotes: remove them`);
  });
  if (found === undefined) throw new StorageError(missing);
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

/** The settings of one section of an INI file. */
function sectionOf(text: string, wanted: string): Map<string, string> {
  const settings = new Map<string, string>();
  let section: string | undefined;
  for (const line of text.split("\n").map((one) => one.trim())) {
    section = /^\[(.*)\]/.exec(line)?.[1]!.trim() ?? section;
    const [, name, value] = /^(\w+)\s*=\s*(\S+)/.exec(line) ?? [];
    if (section === wanted && name !== undefined) settings.set(name.toLowerCase(), value!);
  }
  return settings;
}
