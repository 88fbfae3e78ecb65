/** `playground --secure`: certificates and a master key in the data directory, and the settings. */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Certificates } from "../runtime/network/tls.ts";
import {
  AUTHORITY,
  createAuthority,
  expiryOf,
  filesOf,
  issue,
  NODE_COMMON_NAME,
} from "../server/certificates/authority.ts";

export const ADMIN = "admin";
const NODE = "node";
const TIDB = "tidb";
const HOSTS = ["127.0.0.1", "localhost"];
const RENEW_WITHIN_MS = 30 * 86_400_000;

export const certificatesIn = (directory: string): string => join(directory, "certs");

export const masterKeyIn = (directory: string): string =>
  join(certificatesIn(directory), "master.key");

/** A directory that was secure stays so. */
export const isSecureDirectory = (directory: string): boolean =>
  existsSync(filesOf(certificatesIn(directory), NODE).cert);

/** Makes what is missing, and renews what is about to expire. */
export async function prepareCertificates(directory: string): Promise<void> {
  const certs = certificatesIn(directory);
  if (!existsSync(filesOf(certs, AUTHORITY).cert)) await createAuthority(certs, 3650);
  if (!existsSync(masterKeyIn(directory))) {
    const key = `${randomBytes(32).toString("hex")}\n`;
    writeFileSync(masterKeyIn(directory), key, { mode: 0o600, flag: "wx", flush: true });
  }
  for (const [name, commonName, hosts] of [
    [NODE, NODE_COMMON_NAME, HOSTS],
    [TIDB, TIDB, HOSTS],
    [ADMIN, ADMIN, []],
  ] as const) {
    const files = filesOf(certs, name);
    if (existsSync(files.cert) && expiryOf(files).getTime() > Date.now() + RENEW_WITHIN_MS)
      continue;
    await issue(certs, { name, commonName, hosts, days: 365, replace: true });
  }
}

export function pathsOf(directory: string, name: string): Record<keyof Certificates, string> {
  const certs = certificatesIn(directory);
  return { ca: filesOf(certs, AUTHORITY).cert, ...filesOf(certs, name) };
}

export function adminCertificates(directory: string): Certificates {
  const { ca, cert, key } = pathsOf(directory, ADMIN);
  return { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
}

/** Lines for the configuration file of `node`, which is `pd`, `tidb` or a store. */
export function securitySettings(directory: string, node: string): readonly string[] {
  const { ca, cert, key } = pathsOf(resolve(directory), node === TIDB ? TIDB : NODE);
  const settings =
    node === TIDB
      ? { "cluster-ssl-ca": ca, "cluster-ssl-cert": cert, "cluster-ssl-key": key }
      : {
          [node === "pd" ? "cacert-path" : "ca-path"]: ca,
          "cert-path": cert,
          "key-path": key,
          "redact-info-log": true,
          "encryption.data-encryption-method": "aes256-ctr",
          "encryption.master-key.type": "file",
          "encryption.master-key.path": resolve(masterKeyIn(directory)),
          "permissions.mode": "enforce",
          "permissions.admin-cn": [ADMIN, TIDB],
          "permissions.audit-log": resolve(directory, `${node}-audit.log`),
        };
  return Object.entries(settings).map(
    ([name, value]) => `security.${name} = ${JSON.stringify(value)}`,
  );
}
