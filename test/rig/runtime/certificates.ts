/** Certificates for nodes and clients of one test, in files as an operator has them. */
import { createPrivateKey, webcrypto } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
// The next library needs this polyfill when it loads.
import "reflect-metadata";
import * as x509 from "@peculiar/x509";

export type AltName = x509.JsonGeneralName;

/** A certificate and its key, in PEM. */
export interface Identity {
  readonly cert: string;
  readonly private: string;
}

export interface Profile {
  readonly notBefore?: Date;
  readonly notAfter?: Date;
  /** Without one, the certificate is an authority that vouches for itself. */
  readonly issuer?: Identity | undefined;
  readonly altNames?: readonly AltName[] | undefined;
}

const { subtle } = webcrypto;
const P256 = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

export interface Certificates {
  readonly directory: string;
  /** What the nodes' files say; `security.ca-path` and `security.cacert-path` are one file. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  remove(): void;
}

/**
 * Writes `ca.pem`, `node.pem` and `node-key.pem` of a node at 127.0.0.1, and `client.pem` and
 * `client-key.pem` of a client called `client`. Each vouches for itself, and `ca.pem` holds both.
 * The node's certificate is also valid for `hosts`.
 */
export async function makeCertificates(
  client = "client",
  hosts: readonly string[] = [],
): Promise<Certificates> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-tls-"));
  const file = (name: string): string => join(directory, name);
  const node = await identityOf("127.0.0.1", ["127.0.0.1", ...hosts]);
  const other = await identityOf(client, ["127.0.0.1"]);
  writeFileSync(file("ca.pem"), `${node.cert}\n${other.cert}`);
  writeFileSync(file("node.pem"), node.cert);
  writeFileSync(file("node-key.pem"), node.private);
  writeFileSync(file("client.pem"), other.cert);
  writeFileSync(file("client-key.pem"), other.private);
  return {
    directory,
    ca: file("ca.pem"),
    cert: file("node.pem"),
    key: file("node-key.pem"),
    remove: () => rmSync(directory, { recursive: true }),
  };
}

/** A certificate that vouches for itself, and is valid for `hosts`. */
export const identityOf = (name: string, hosts: readonly string[] = [name]): Promise<Identity> =>
  certify(name, {
    altNames: hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value })),
  });

/** Makes a key and its certificate. Unlike `rutile cert`, it adds no key identifiers or usages. */
export async function certify(
  name: string,
  { issuer, altNames, ...validity }: Profile = {},
): Promise<Identity> {
  const keys = await subtle.generateKey(P256, true, ["sign", "verify"]);
  const subject = [{ CN: [name] }];
  const certificate = await x509.X509CertificateGenerator.create({
    ...validity,
    subject,
    issuer: issuer === undefined ? subject : new x509.X509Certificate(issuer.cert).subjectName,
    publicKey: keys.publicKey,
    signingKey:
      issuer === undefined
        ? keys.privateKey
        : createPrivateKey(issuer.private).toCryptoKey(P256, false, ["sign"]),
    signingAlgorithm: P256,
    extensions: [
      new x509.BasicConstraintsExtension(issuer === undefined),
      ...(altNames ? [new x509.SubjectAlternativeNameExtension([...altNames])] : []),
    ],
  });
  const pkcs8 = await subtle.exportKey("pkcs8", keys.privateKey);
  return {
    cert: certificate.toString("pem"),
    private: x509.PemConverter.encode(pkcs8, "PRIVATE KEY"),
  };
}
