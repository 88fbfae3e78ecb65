/** The variables that the user's commands get in addition to those of `rutile chaos`. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { userConfigDirectory } from "../../runtime/system.ts";

export type Variables = Readonly<Record<string, string>>;

/** What takes the place of `{pd}`, `{tidb}` and `{tidb-port}` in a run's commands and variables. */
export interface Addresses {
  readonly pd: string;
  readonly tidb?: string;
  readonly "tidb-port"?: string;
}

const PD_VARIABLES = { RUTILE_PD: "{pd}", PD_ADDRS: "{pd}" };
/** The `mysql` command reads the last two. */
const TIDB_VARIABLES = {
  RUTILE_TIDB: "{tidb}",
  MYSQL_HOST: "127.0.0.1",
  MYSQL_TCP_PORT: "{tidb-port}",
};

export const withAddresses = (text: string, addresses: Addresses): string =>
  text.replaceAll(
    /\{(pd|tidb|tidb-port)\}/g,
    (whole, name: keyof Addresses) => addresses[name] ?? whole,
  );

/** `assignments` have the form `NAME=VALUE`. */
export function variablesOf(assignments: readonly string[], hasTidb: boolean = false): Variables {
  const given = new Map(
    assignments.map((text) => {
      const at = text.indexOf("=");
      return [text.slice(0, at), text.slice(at + 1)];
    }),
  );
  // Without `-count`, `go test` answers from its cache. A later count of the user overrides this.
  const GOFLAGS = `-count=1 ${given.get("GOFLAGS") ?? usersGoFlags()}`.trim();
  return { ...PD_VARIABLES, ...(hasTidb && TIDB_VARIABLES), ...Object.fromEntries(given), GOFLAGS };
}

/** The variable hides the flags that `go env -w` has stored, so those must be carried over. */
function usersGoFlags(): string {
  const { GOFLAGS = "" } = process.env;
  if (GOFLAGS !== "") return GOFLAGS;
  // The question must not make Go download the toolchain that a module names.
  const env = { ...process.env, GOTOOLCHAIN: "local" };
  const answer = spawnSync("go", ["env", "GOFLAGS"], { env, encoding: "utf8", timeout: 10_000 });
  return answer.status === 0 ? answer.stdout.trim() : storedGoFlags();
}

/** For a program that runs a `go` which is not on this process's PATH. */
function storedGoFlags(): string {
  const { GOENV = "" } = process.env;
  if (GOENV === "off") return "";
  try {
    const text = readFileSync(GOENV || join(userConfigDirectory(), "go", "env"), "utf8");
    return [...text.matchAll(/^GOFLAGS=(.*)$/gm)].at(-1)?.[1] ?? "";
  } catch {
    // Go also ignores a file that it cannot read.
    return "";
  }
}
