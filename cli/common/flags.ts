/** Flags read as the kinds of the configuration file, so that both accept the same texts. */
import { InvalidArgumentError } from "commander";
import { allProblems } from "../../server/config/bounds.ts";
import { loadFile } from "../../server/config/file.ts";
import type { Loaded, Schema, Values } from "../../server/config/file.ts";
import { READERS } from "../../server/config/kinds.ts";
import type { Kind, Kinds } from "../../server/config/kinds.ts";
import type { Upstream } from "../../server/config/upstream.ts";
import { describeExpiry, expiryOf } from "../../runtime/network/certificate-expiry.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import { type Output, STANDARD } from "./command-line.ts";
import { pathWarning } from "../../runtime/path-mistakes.ts";
import { printable } from "../../runtime/printable.ts";
import { describeIgnored, refuseUsage } from "./serve.ts";

/** Reads a flag's text as `kind`, for commander's `argParser`. See `withoutEmpty`. */
export const as =
  <K extends Kind>(kind: K): ((text: string) => Kinds[K] | "") =>
  (text) => {
    if (text === "") return text;
    const read = READERS[kind](text);
    if (!read.ok) throw new InvalidArgumentError(`It must be ${read.expected}.`);
    return read.value;
  };

/** An empty flag means the default, as in `--log-file=""`. */
export const withoutEmpty = <T extends object>(options: T): T =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== "")) as T;

/** The keys of a configuration file whose values are paths. */
const PATH_KEY = /[.-](?:dir|directory|path|file|filename|audit-log)$/;

export interface ConfigFlags {
  readonly config?: string;
  readonly configCheck?: true;
  readonly metricsAddr?: string;
}

/**
 * Reads `--config` and makes settings of it; `ignored` names the keys and flags without effect. Any
 * problem ends the process, with one message for all of them.
 */
export function loadConfig<const S extends Schema, T extends { readonly ok: true }>(
  { config, metricsAddr }: ConfigFlags,
  schema: S,
  upstream: Upstream,
  make: (file: Values<S>) => T | { readonly ok: false; readonly detail: string },
): { readonly made: T; readonly ignored: readonly string[] } {
  const loaded: Loaded<S> =
    config === undefined
      ? { ok: true, values: {}, ignored: [] }
      : loadFile(config, schema, upstream);
  const made = loaded.values === undefined ? undefined : make(loaded.values);
  for (const [key, value] of Object.entries(loaded.values ?? {})) {
    const warning = PATH_KEY.test(key) ? pathWarning(key, value) : undefined;
    if (warning !== undefined) STANDARD.writeError(`warning: ${printable(warning)}\n`);
  }
  if (loaded.ok && made?.ok === true) {
    return {
      made,
      ignored: [...loaded.ignored, ...(metricsAddr === undefined ? [] : ["--metrics-addr"])],
    };
  }
  const details = [
    loaded.ok ? undefined : loaded.detail,
    made?.ok === false ? made.detail : undefined,
  ];
  const lines = allProblems(details)?.split("\n") ?? [];
  const heading = lines.length > 1 ? [`the configuration has ${lines.length} problems:`] : [];
  return refuseUsage([...heading, ...lines].join("\n  "));
}

/** The output of a successful `--config-check`. */
export function reportCheck(
  ignored: readonly string[],
  { warnings, tls }: { readonly warnings: readonly string[]; readonly tls: NodeTls | undefined },
  { write, writeError }: Output = STANDARD,
): void {
  const expiry = describeExpiry(tls && expiryOf(tls), Date.now());
  const unused = ignored.length > 0 ? describeIgnored(ignored) : undefined;
  for (const line of [unused, ...warnings, expiry])
    if (line !== undefined) writeError(`warning: ${printable(line)}\n`);
  write("config check successful\n");
}
