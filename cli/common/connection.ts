/** The flags by which a command finds a cluster: `--pd`, the TLS files and `--timeout`. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { Option } from "commander";
import type { Command } from "commander";
import { formatAddress, parseAddress } from "../../runtime/network/address.ts";
import { problemOf } from "../../runtime/problem.ts";
import { CommandError, EXIT } from "./failure.ts";
import { as } from "./flags.ts";

export interface TlsFlags {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

export interface ConnectionFlags extends TlsFlags {
  readonly pd: string;
  readonly timeout: number | "";
}

/** In PEM. Without `ca` the system's authorities are trusted. */
export interface TlsFiles {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

export interface Connection {
  /** `host:port`, at least one. */
  readonly endpoints: readonly string[];
  /** The environment variable that has given them, if any. */
  readonly variable?: string;
  /** The options to pass to `connectRaw` and `connectTxn`. */
  readonly options: { readonly tls?: TlsFiles };
  /** For each operation, with its retries. */
  readonly timeoutMs: number;
}

const MAX_TIMEOUT_MS = 24 * 3_600_000;

export const addTlsFlags = (command: Command): Command =>
  command
    .addOption(new Option("--cacert <file>", "PEM file of the CA").env("RUTILE_CACERT"))
    .addOption(new Option("--cert <file>", "PEM file of the client certificate").env("RUTILE_CERT"))
    .addOption(new Option("--key <file>", "PEM file of its private key").env("RUTILE_KEY"));

export function addConnectionFlags(command: Command, timeoutSeconds: number = 10): Command {
  const pd = new Option("--pd <list>", "placement members, as host:port,...")
    .env("RUTILE_PD")
    .default("127.0.0.1:2379");
  const timeout = new Option("--timeout <duration>", "time limit of each operation")
    .argParser(as("duration"))
    .default(timeoutSeconds * 1000, `${timeoutSeconds}s`);
  return addTlsFlags(command.addOption(pd)).addOption(timeout);
}

/** Checks the flags and reads their files. Connects to nothing: see `reachCluster`. */
export function connectionOf(flags: ConnectionFlags): Connection {
  const source = sourceOf("--pd", flags.pd);
  const texts = flags.pd.split(",").map((text) => text.trim());
  const tls = readTlsFlags(flags) ?? (texts.some((t) => t.startsWith("https:")) ? {} : undefined);
  const endpoints = texts.map((text) => {
    const address = parseAddress(text);
    if (address === undefined || address.port === 0)
      refuse(`${source} needs host:port, not "${text}"`);
    if (tls !== undefined && text.startsWith("http://")) {
      const named = source === "--pd" ? text : `${text} (${source})`;
      refuse(`${named} is not encrypted, but TLS is requested: use https://`);
    }
    return formatAddress(address);
  });
  const timeoutMs = Number(flags.timeout);
  if (timeoutMs < 1 || timeoutMs > MAX_TIMEOUT_MS) refuse("--timeout must be from 1ms to 24h");
  return {
    endpoints,
    ...(source !== "--pd" && { variable: source }),
    options: tls === undefined ? {} : { tls },
    timeoutMs,
  };
}

/** Undefined if no TLS flag is given. */
export function readTlsFlags({ cacert = "", cert = "", key = "" }: TlsFlags): TlsFiles | undefined {
  if ((cert === "") !== (key === "")) {
    const given = cert === "" ? sourceOf("--key", key) : sourceOf("--cert", cert);
    refuse(
      `--cert and --key must be given together${given.startsWith("--") ? "" : `, but only ${given} is set`}`,
    );
  }
  const certificate = (pem: Buffer): X509Certificate => new X509Certificate(pem.toString());
  const authority = cacert === "" ? undefined : { ca: readPem("--cacert", cacert, certificate) };
  if (cert === "") return authority;
  const own = {
    cert: readPem("--cert", cert, certificate),
    key: readPem("--key", key, createPrivateKey),
  };
  if (!certificate(own.cert).checkPrivateKey(createPrivateKey(own.key))) {
    refuse(
      `${withVariable("--key", key)} is not the key of the certificate in ${withVariable("--cert", cert)}`,
    );
  }
  return { ...authority, ...own };
}

function readPem(flag: string, path: string, parse: (pem: Buffer) => unknown): Buffer {
  let pem: Buffer | undefined;
  try {
    pem = readFileSync(path);
    parse(pem);
    return pem;
  } catch (error) {
    const kind = flag === "--key" ? "an unencrypted private key" : "a certificate";
    return refuse(
      `${sourceOf(flag, path)} ${path}: ${pem === undefined ? problemOf(error) : `not ${kind} in PEM`}`,
    );
  }
}

/** For messages: the flag's environment variable if that has this value, and otherwise the flag. */
function sourceOf(flag: string, value: string): string {
  const variable = `RUTILE_${flag.slice(2).toUpperCase()}`;
  return process.env[variable] === value ? variable : flag;
}

function withVariable(flag: string, value: string): string {
  const source = sourceOf(flag, value);
  return source === flag ? value : `${value} (${source})`;
}

function refuse(message: string): never {
  throw new CommandError(EXIT.usage, message);
}
