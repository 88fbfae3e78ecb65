/**
 * A certificate authority in a directory: `ca.pem`, and `NAME.pem` with `NAME-key.pem` for each.
 */
import { createPrivateKey, randomBytes, X509Certificate } from "node:crypto";
import {
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { openDescriptor } from "../../runtime/descriptor.ts";
import { syncName } from "../../runtime/durable.ts";
import { printable } from "../../runtime/printable.ts";
import { problemOf } from "../../runtime/problem.ts";
import { ClientError } from "../../client/core/errors.ts";
import type * as Signing from "./signing.ts";

export const AUTHORITY = "ca";
/** All nodes share it, so that a new node needs no change in the others' settings. */
export const NODE_COMMON_NAME = "rutile-node";

export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
}

export interface CertificatePlan {
  /** The files of the certificate and its key are named after this. */
  readonly name: string;
  readonly commonName: string;
  /** Host names and addresses at which it may serve. Without any, it is for a client only. */
  readonly hosts: readonly string[];
  readonly days: number;
  readonly replace: boolean;
}

const DAY_MS = 86_400_000;
/** A certificate is valid from this long ago, because the clocks of machines differ. */
const BACKDATE_MS = 3_600_000;
const NAME = /^\w[\w.@-]{0,63}$/;
const HOST = /^(?=.{1,253}$)(\*\.)?[\w-]{1,63}(\.[\w-]{1,63})*$/;

const signing = (): Promise<typeof Signing> => import("./signing.ts");

export const filesOf = (directory: string, name: string): CertificateFiles => ({
  cert: join(directory, `${name}.pem`),
  key: join(directory, `${name}-key.pem`),
});

/** Never replaces an authority: all its certificates would become useless. */
export async function createAuthority(directory: string, days: number): Promise<CertificateFiles> {
  const files = filesOf(directory, AUTHORITY);
  refuseExisting(files, "");
  // Two authorities must differ in name to be trusted side by side.
  const commonName = `Rutile CA ${randomBytes(4).toString("hex")}`;
  const { signAuthority } = await signing();
  return write(directory, files, await signAuthority({ commonName, ...validity(days) }));
}

export async function issue(directory: string, plan: CertificatePlan): Promise<CertificateFiles> {
  const { name, commonName, hosts, days, replace } = plan;
  if (!NAME.test(name) || name.toLowerCase() === AUTHORITY || /-key$/i.test(name))
    refuse(`a name has 1 to 64 letters, digits and _.@-, is not "ca", and does not end in "-key"`);
  const badHost = hosts.find((host) => isIP(host) === 0 && !HOST.test(host));
  if (badHost !== undefined) refuse(`--host needs host names or IP addresses, not "${badHost}"`);
  const files = filesOf(directory, name);
  if (!replace) refuseExisting(files, ": pass --replace to renew it");
  const { endMs, ...issuer } = readAuthority(directory);
  const { signLeaf } = await signing();
  const pems = await signLeaf({ commonName, ...validity(days, endMs) }, hosts, issuer).catch(
    (error: unknown) => refuseAuthority(directory, error),
  );
  return write(directory, files, pems);
}

export const authorityHasKeyIdentifier = async (directory: string): Promise<boolean> =>
  (await signing()).hasKeyIdentifier(readAuthority(directory).raw);

export const expiryOf = ({ cert }: CertificateFiles): Date =>
  new Date(new X509Certificate(readFileSync(cert)).validTo);

function readAuthority(directory: string): Signing.Issuer & { readonly endMs: number } {
  const files = filesOf(directory, AUTHORITY);
  if (!existsSync(files.cert)) refuse(`there is no ${files.cert}: run "rutile cert ca" first`);
  try {
    const certificate = new X509Certificate(readFileSync(files.cert));
    const key = createPrivateKey(readFileSync(files.key));
    const endMs = Date.parse(certificate.validTo);
    if (!certificate.checkPrivateKey(key))
      throw new Error(`${files.key} is not the key of ${files.cert}`);
    if (endMs <= Date.now()) throw new Error("it has expired");
    return { raw: certificate.raw, key, endMs };
  } catch (error) {
    return refuseAuthority(directory, error);
  }
}

const refuseAuthority = (directory: string, error: unknown): never =>
  refuse(`cannot use the authority in ${directory}: ${problemOf(error)}`);

/** RFC 5280 allows no fractions of a second. */
const wholeSecond = (ms: number): Date => new Date(ms - (ms % 1000));

const validity = (days: number, endMs = Infinity): { notBefore: Date; notAfter: Date } => ({
  notBefore: wholeSecond(Date.now() - BACKDATE_MS),
  notAfter: wholeSecond(Math.min(Date.now() + days * DAY_MS, endMs)),
});

/** Both files are complete before either gets its name, because running nodes reload them. */
function write(directory: string, files: CertificateFiles, pems: Signing.Pems): CertificateFiles {
  const suffix = `.${randomBytes(4).toString("hex")}`;
  const paths = [files.key, files.cert];
  try {
    mkdirSync(directory, { recursive: true });
    writeReplacement(files.key, suffix, pems.key, 0o600);
    writeReplacement(files.cert, suffix, pems.cert, 0o644);
    for (const path of paths) renameSync(path + suffix, path);
    syncName(files.cert);
    return files;
  } catch (error) {
    for (const path of paths) if (existsSync(path + suffix)) rmSync(path + suffix);
    return refuse(`cannot write to ${directory}: ${problemOf(error)}`);
  }
}

/** Writes `path + suffix`. If `path` exists, whoever could read it can read the new file. */
function writeReplacement(path: string, suffix: string, pem: string, mode: number): void {
  const old = statSync(path, { throwIfNoEntry: false });
  using file = openDescriptor(path + suffix, "wx", mode);
  writeFileSync(file.fd, `${pem.trimEnd()}\n`);
  if (old !== undefined) copyAccess(file.fd, old, path);
  fsyncSync(file.fd);
}

function copyAccess(fd: number, old: Stats, path: string): void {
  const made = fstatSync(fd);
  try {
    if (made.uid !== old.uid || made.gid !== old.gid) fchownSync(fd, old.uid, old.gid);
    if (made.mode !== old.mode) fchmodSync(fd, old.mode & 0o777);
  } catch (error) {
    // Only root may give a file away.
    const problem = `${path} cannot keep its owner and mode: ${problemOf(error)}`;
    process.stderr.write(`warning: ${printable(problem)}. Check that its node can read it\n`);
  }
}

function refuseExisting({ cert, key }: CertificateFiles, remedy: string): void {
  const found = [cert, key].find((path) => existsSync(path));
  if (found !== undefined) refuse(`${found} exists${remedy}`);
}

function refuse(message: string): never {
  throw new ClientError("misuse", message);
}
