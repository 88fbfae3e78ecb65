/**
 * Makes a P-256 key and its certificate, in the profile of RFC 5280. Only `authority.ts` imports
 * this, on first use: the library takes longer to load than most commands take to run.
 */
import { type KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
// The next library needs this polyfill when it loads.
import "reflect-metadata";
import * as x509 from "@peculiar/x509";

export interface Pems {
  readonly cert: string;
  readonly key: string;
}

export interface Subject {
  readonly commonName: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface Issuer {
  /** The issuer's certificate, in DER. */
  readonly raw: Buffer;
  readonly key: KeyObject;
}

const { subtle } = webcrypto;
const P256 = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
/** By OpenSSL's name of the curve, or the type of another key. */
const ALGORITHMS = new Map<string, webcrypto.Algorithm & Record<string, string>>([
  ["prime256v1", P256],
  ["secp384r1", { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" }],
  ["secp521r1", { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" }],
  ["rsa", { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" }],
]);

export async function signAuthority({ commonName, ...validity }: Subject): Promise<Pems> {
  const keys = await subtle.generateKey(P256, true, ["sign", "verify"]);
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    ...validity,
    name: [{ CN: [commonName] }],
    keys,
    signingAlgorithm: P256,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pemsOf(certificate, keys.privateKey);
}

/** Without `hosts` it is for a client only. Throws if the issuer cannot be used. */
export async function signLeaf(
  { commonName, ...validity }: Subject,
  hosts: readonly string[],
  issuer: Issuer,
): Promise<Pems> {
  const type = issuer.key.asymmetricKeyDetails?.namedCurve ?? issuer.key.asymmetricKeyType ?? "";
  const algorithm = ALGORITHMS.get(type);
  if (algorithm === undefined)
    throw new Error(`its key must be RSA, P-256, P-384 or P-521, not ${type}`);
  const authority = new x509.X509Certificate(issuer.raw);
  // Go and rustls find an authority by the bytes of its name.
  if (!issuer.raw.includes(Buffer.from(authority.subjectName.toArrayBuffer())))
    throw new Error("its name has an encoding that is not supported");
  const keyId = authority.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const pkcs8 = issuer.key.export({ type: "pkcs8", format: "der" });
  const keys = await subtle.generateKey(P256, true, ["sign", "verify"]);
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const serves = hosts.length > 0;
  const certificate = await x509.X509CertificateGenerator.create({
    ...validity,
    subject: [{ CN: [commonName] }],
    issuer: authority.subjectName,
    publicKey: keys.publicKey,
    signingKey: await subtle.importKey("pkcs8", pkcs8, algorithm, false, ["sign"]),
    signingAlgorithm: algorithm,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(serves ? [serverAuth, clientAuth] : [clientAuth]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      keyId === undefined
        ? await x509.AuthorityKeyIdentifierExtension.create(authority.publicKey)
        : new x509.AuthorityKeyIdentifierExtension(keyId),
      ...(serves ? [new x509.SubjectAlternativeNameExtension(hosts.map(altNameOf))] : []),
    ],
  });
  return pemsOf(certificate, keys.privateKey);
}

/** Strict verifiers reject an authority without one, such as those of release 0.3.0. */
export const hasKeyIdentifier = (raw: Buffer): boolean =>
  new x509.X509Certificate(raw).getExtension(x509.SubjectKeyIdentifierExtension) !== null;

function altNameOf(host: string): x509.JsonGeneralName {
  if (isIP(host) !== 6) return { type: isIP(host) === 0 ? "dns" : "ip", value: host };
  // The library reads only hexadecimal groups, and a certificate has no zone.
  const { hostname } = new URL(`http://[${host.replace(/%.*/, "")}]`);
  return { type: "ip", value: hostname.slice(1, -1) };
}

const pemsOf = async (cert: x509.X509Certificate, key: webcrypto.CryptoKey): Promise<Pems> => ({
  cert: cert.toString("pem"),
  key: x509.PemConverter.encode(await subtle.exportKey("pkcs8", key), "PRIVATE KEY"),
});
