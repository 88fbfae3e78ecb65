/**
 * AWS's files of profiles, read as AWS's SDK for JavaScript reads them. The SDK is optional and
 * does not export its parser, so a property test compares the two.
 */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { problemOf } from "../problem.ts";
import { decodeText } from "../text-file.ts";

/** A nested setting is named `outer.inner`. */
export type Profile = ReadonlyMap<string, string>;
type Sections = Map<string, Map<string, string>>;

export interface Profiles {
  /** The name of the profile in use. */
  readonly name: string;
  readonly credentialsPath: string;
  readonly configPath: string;
  /** Why the credentials file cannot be read. It then counts as empty. */
  readonly problem: string | undefined;
  /** Merges both files. `[services NAME]` is `services.NAME`. Empty if neither has the section. */
  readonly section: (name: string) => Profile;
}

const TYPED_SECTION = /^([\w-]+)\s(["'])?([\w@+.%:/-]+)\2$/;
const SECTION_TYPES = ["profile", "sso-session", "services"];

export function readProfiles(env: NodeJS.ProcessEnv): Profiles {
  const pathOf = (variable: string, file: string): string =>
    (env[variable] || `~/.aws/${file}`).replace(/^~\/.*/s, (path) =>
      join(env["HOME"] || homedir(), path.slice(2)),
    );
  const name = env["AWS_PROFILE"] || "default";
  const credentialsPath = pathOf("AWS_SHARED_CREDENTIALS_FILE", "credentials");
  const configPath = pathOf("AWS_CONFIG_FILE", "config");
  const { text, problem } = read(credentialsPath);
  const credentials = parse(text);
  const config = parse(read(configPath).text);
  const inConfig = (wanted: string): Profile | undefined => {
    const isBare = /^(default$|sso-session\.|services\.)/.test(wanted);
    return config.get(`profile.${wanted}`) ?? (isBare ? config.get(wanted) : undefined);
  };
  return {
    name,
    credentialsPath,
    configPath,
    problem,
    section: (wanted) => new Map([...(inConfig(wanted) ?? []), ...(credentials.get(wanted) ?? [])]),
  };
}

function read(path: string): { readonly text: string; readonly problem?: string } {
  try {
    return { text: decodeText(readFileSync(path)) };
  } catch (error) {
    return { text: "", problem: problemOf(error) };
  }
}

/** Empty for a section that is ignored. */
function sectionName(header: string): string {
  const [, type, , name] = TYPED_SECTION.exec(header) ?? [];
  if (type === undefined) return header;
  return SECTION_TYPES.includes(type) ? `${type}.${name}` : "";
}

/** A comment begins only after white space, and quotes are part of a value. */
function parse(text: string): Sections {
  const sections: Sections = new Map();
  let [section, outer] = ["", ""];
  for (const whole of text.split(/\r?\n/)) {
    const line = whole.split(/(?:^|\s)[;#]/)[0]!.trim();
    const at = line.indexOf("=");
    if (line.startsWith("[") && line.endsWith("]"))
      [section, outer] = [sectionName(line.slice(1, -1)), ""];
    else if (section !== "" && at > 0) {
      const [name, value] = [line.slice(0, at).trim(), line.slice(at + 1).trim()];
      if (value === "") outer = name;
      else {
        if (!/^\s/.test(whole)) outer = "";
        const settings = sections.get(section) ?? new Map<string, string>();
        sections.set(section, settings.set(outer === "" ? name : `${outer}.${name}`, value));
      }
    }
  }
  return sections;
}
