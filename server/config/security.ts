/** The TLS section of a configuration file. */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Certificates, NodeTls } from "../../runtime/network/tls.ts";

/** The paths, of which all or none must be set. */
export interface SecurityFile {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly allowedNames: readonly string[] | undefined;
  readonly allowedAltNames?: readonly string[] | undefined;
}

/** `tls` is undefined if TLS is off. */
export type Security =
  | { readonly ok: true; readonly tls: NodeTls | undefined }
  /** An error message. */
  | { readonly ok: false; readonly detail: string };

/** Reads the files. `caKey` is the name of the setting for the CA file. */
export function readSecurity(
  { ca, cert, key, allowedNames = [], allowedAltNames = [] }: SecurityFile,
  caKey: string,
): Security {
  const given = [ca, cert, key].filter((path) => path !== undefined && path !== "");
  if (given.length === 0) {
    if (allowedNames.length === 0) return { ok: true, tls: undefined };
    return {
      ok: false,
      detail: "security.cert-allowed-cn requires TLS, but no certificates are set",
    };
  }
  if (ca === undefined || cert === undefined || key === undefined || given.length < 3) {
    const detail = `security.${caKey}, security.cert-path and security.key-path must be set together`;
    return { ok: false, detail };
  }
  try {
    const read = (): Certificates => ({
      ca: readFileSync(ca),
      cert: readFileSync(cert),
      key: readFileSync(key),
    });
    // An empty text is part of every name, and would admit them all.
    const altNames = allowedAltNames.filter((name) => name !== "");
    const tls = { ...read(), allowedNames, allowedAltNames: altNames, read };
    const certificate = new X509Certificate(tls.cert);
    if (!certificate.checkPrivateKey(createPrivateKey(tls.key))) {
      return { ok: false, detail: `${key} is not the key of the certificate in ${cert}` };
    }
    return { ok: true, tls };
  } catch (error) {
    return { ok: false, detail: `cannot read the certificates: ${(error as Error).message}` };
  }
}
