/** AWS's files of profiles. */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import ini from "ini";

/** Settings by their names in lower case. */
export type Profile = ReadonlyMap<string, string>;

export interface ProfileFiles {
  /** Of the profile in use. */
  readonly name: string;
  readonly credentials: string;
  readonly config: string;
}

export function profileFiles(env: NodeJS.ProcessEnv): ProfileFiles {
  const folder = join(env["HOME"] || homedir(), ".aws");
  return {
    name: env["AWS_PROFILE"] || "default",
    credentials: env["AWS_SHARED_CREDENTIALS_FILE"] || join(folder, "credentials"),
    config: env["AWS_CONFIG_FILE"] || join(folder, "config"),
  };
}

/** Empty if the file lacks the section. Throws if it cannot be read. */
export function readProfile(path: string, section: string): Profile {
  // AWS allows indented headers and comments behind them, and a dot in them means no nesting.
  const text = readFileSync(path, "utf8").replace(
    /^\s*\[(.*?)\].*$/gm,
    (_, name: string) => `[${name.trim() === section ? "wanted" : "other"}]`,
  );
  const settings = Object.entries((ini.parse(text)["wanted"] ?? {}) as Record<string, unknown>);
  return new Map(
    settings.flatMap(([name, value]) =>
      typeof value === "string" && value !== "" ? [[name.toLowerCase(), value] as const] : [],
    ),
  );
}
