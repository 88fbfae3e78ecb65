/** The official clients as programs: which can run on this machine, and how. */
import { execFile } from "node:child_process";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { buildGo } from "../../../bench/go.ts";
import { installPython } from "./python.ts";

const exec = promisify(execFile);
const root = fileURLToPath(new URL("../../../../", import.meta.url));

/**
 * A program with the subcommands `operations`, `write` and `verify` for raw keys; where it has
 * transactions, `transactions`; and where it has the bank, `bank` and `audit`.
 */
export interface RealClient {
  readonly name: string;
  readonly language: "Go" | "Rust" | "Python" | "Java";
  readonly file: string;
  /** What comes before the subcommand. */
  readonly args: readonly string[];
  /**
   * How it does transactions: not at all; over regions that it splits itself; or over regions that
   * are split for it.
   */
  readonly transactions: "none" | "splitting" | "split";
  /** Whether it fails a commit on a new leader's `MaxTimestampNotSynced`, instead of retrying. */
  readonly needsStableLeaders?: boolean;
  /** Whether its transactions run the bank, too. */
  readonly bank: boolean;
  /** Whether it has the flag `--keyspace` and the subcommands `keyspaces` and `permissions`. */
  readonly keyspaces?: boolean;
  /** The writes that its subcommand `raw-calls` has. */
  readonly rawModes: readonly string[];
  /** The ways in which its subcommand `transaction-calls` can commit. */
  readonly commitModes: readonly string[];
}

const RAW_MODES = ["put", "batch-put", "swap"];
const LOCKING = ["optimistic", "pessimistic"];
const COMMIT_MODES = LOCKING.flatMap((one) => [one, `${one}-async`, `${one}-one-phase`]);

/**
 * The tests wait for servers, not for the clients: compiling them well would cost more. `.ci/run`
 * builds h2spec with the same flags, so that Go compiles its standard library once.
 */
const QUICK_GO_BUILD = ["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"];
const QUICK_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
/** The Netty in TiKV's Java clients uses `sun.misc.Unsafe`, of which the JVM would warn. */
const ALLOW_UNSAFE = "--sun-misc-unsafe-memory-access=allow";

/** A client, or why this machine cannot run it. */
export type Found =
  | { readonly name: string; readonly client: RealClient }
  | { readonly name: string; readonly missing: string };

/** Builds or installs every wanted client that this machine has the toolchain for. */
export async function findClients(
  isWanted: (name: string) => boolean = () => true,
): Promise<Found[]> {
  const builders: readonly [string, (name: string) => Promise<Found>][] = [
    ["client-go v2.0.7, the last tagged release", (name) => goClient(name, "go.mod")],
    ["client-go of April 2026", (name) => goClient(name, "recent.mod")],
    ["the crate tikv-client 0.4.0", (name) => rustClient(name, "rust", "rutile-test-client")],
    [
      "the crate surrealdb-tikv-client 0.5.0",
      (name) => rustClient(name, "rust-surrealdb", "rutile-test-surrealdb"),
    ],
    ["tikv-client for Python", pythonClient],
    ["tikv-client-java 3.3.5", javaClient],
  ];
  const found: Found[] = [];
  for (const [name, build] of builders) if (isWanted(name)) found.push(await build(name));
  return found;
}

/** The program of `go/` with the dependencies of one module file. */
export async function goClient(name: string, modfile: string): Promise<Found> {
  const file = await buildGo("test/rig/tikv-clients/go", modfile, QUICK_GO_BUILD);
  if (file === undefined) return { name, missing: "no go on this machine" };
  return {
    name,
    client: {
      name,
      file,
      args: [],
      transactions: "splitting",
      bank: true,
      keyspaces: true,
      language: "Go",
      rawModes: RAW_MODES,
      commitModes: COMMIT_MODES,
    },
  };
}

/**
 * Cargo keeps what it builds outside of the repository, so that a fresh clone finds it: compiling
 * the client takes minutes.
 */
async function rustClient(name: string, folder: string, program: string): Promise<Found> {
  try {
    await exec("cargo", ["--version"]);
  } catch {
    return { name, missing: "no cargo on this machine" };
  }
  const begun = performance.now();
  const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
  const target = process.env["CARGO_TARGET_DIR"] ?? join(cache, "rutile", "cargo-target");
  const directory = join(root, "test/rig/tikv-clients", folder);
  await exec("cargo", ["build", "--quiet", "--locked"], {
    cwd: directory,
    env: { ...process.env, CARGO_TARGET_DIR: target },
  });
  const seconds = ((performance.now() - begun) / 1000).toFixed(1);
  console.log(`# ${name} was built in ${seconds} s`);
  const file = join(target, "debug", program);
  return {
    name,
    client: {
      name,
      file,
      args: [],
      transactions: "split",
      needsStableLeaders: true,
      bank: true,
      language: "Rust",
      rawModes: RAW_MODES,
      commitModes: COMMIT_MODES,
    },
  };
}

async function pythonClient(name: string): Promise<Found> {
  const python = await installPython();
  if (typeof python !== "string") return { name, ...python };
  // -B keeps compiled modules out of the repository.
  const args = ["-B", join(root, "test/rig/tikv-clients", "python", "client.py")];
  return {
    name,
    client: {
      name,
      file: python,
      args,
      transactions: "none",
      bank: false,
      language: "Python",
      rawModes: ["put", "batch-put"],
      commitModes: LOCKING,
    },
  };
}

async function javaClient(name: string): Promise<Found> {
  const options = await buildJava("java");
  if (options === undefined) return { name, missing: NO_JAVA };
  const args = [...options, "rutile.Main"];
  return {
    name,
    client: {
      name,
      file: "java",
      args,
      transactions: "splitting",
      bank: false,
      language: "Java",
      rawModes: RAW_MODES,
      commitModes: ["optimistic"],
    },
  };
}

const JAVA_RELEASE = 25;
export const NO_JAVA: string = `no JDK ${JAVA_RELEASE} with Maven on this machine`;

/** Returns the options of `java` that run the project in `folder`; undefined without Java. */
export async function buildJava(folder: string): Promise<string[] | undefined> {
  if (!(await hasJava())) return undefined;
  const directory = join(root, "test/rig/tikv-clients", folder);
  await exec("mvn", ["--quiet", "--batch-mode", "compile"], {
    cwd: directory,
    env: { ...process.env, MAVEN_OPTS: [process.env["MAVEN_OPTS"] ?? "", ...QUICK_JVM].join(" ") },
  });
  const built = join(root, "dist", folder);
  const classPath = [join(built, "classes"), join(built, "dependency", "*")].join(delimiter);
  return [...QUICK_JVM, ALLOW_UNSAFE, "-cp", classPath];
}

async function hasJava(): Promise<boolean> {
  try {
    await exec("mvn", ["--version"]);
    const { stdout } = await exec("javac", ["--version"]);
    return Number(/\d+/.exec(stdout)?.[0]) >= JAVA_RELEASE;
  } catch {
    return false;
  }
}
