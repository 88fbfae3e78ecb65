/**
 * When a certificate stops being accepted: at its own expiry, or at that of an authority above it.
 */
import { X509Certificate } from "node:crypto";

export interface Expiry {
  /** Names the certificate of the chain that expires first. */
  readonly subject: string;
  readonly atMs: number;
  /** From this time on, a warning is due. */
  readonly warnMs: number;
}

/** A short-lived certificate gets its warning in the last quarter of its validity instead. */
const WARN_BEFORE_MS = 30 * 86_400_000;
const PEM_BLOCK = /-----BEGIN (?:TRUSTED )?CERTIFICATE-----[^-]+-----END [A-Z ]+-----/g;

const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** The certificates of a PEM file, without those that cannot be parsed. */
export const certificatesIn = (pem: string | Uint8Array): readonly X509Certificate[] =>
  (Buffer.from(pem).toString().match(PEM_BLOCK) ?? []).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });

/**
 * Returns when the chain of the first certificate expires. An authority counts only if it is in
 * that chain and has not been renewed.
 */
export function expiryOfChain(certificates: readonly X509Certificate[]): Expiry | undefined {
  const [leaf, ...others] = certificates;
  if (leaf === undefined) return undefined;
  const latestFirst = others.sort((a, b) => endOf(b) - endOf(a));
  const chain = [leaf];
  for (const link of chain) {
    if (link.checkIssued(link)) break;
    const issuer = latestFirst.find((one) => link.checkIssued(one) && !chain.includes(one));
    if (issuer !== undefined) chain.push(issuer);
  }
  const first = chain.reduce((a, b) => (endOf(b) < endOf(a) ? b : a));
  const atMs = endOf(first);
  const name = JSON.stringify((first.subject ?? "").replaceAll("\n", ", "));
  return {
    subject: `${first === leaf ? "the certificate" : "the authority"} ${name}`,
    atMs,
    warnMs: atMs - Math.min(WARN_BEFORE_MS, (atMs - Date.parse(first.validFrom)) / 4),
  };
}

/** Undefined without a certificate. */
export const expiryOf = (tls: {
  readonly ca?: string | Uint8Array | undefined;
  readonly cert?: string | Uint8Array | undefined;
}): Expiry | undefined => {
  const own = certificatesIn(tls.cert ?? "");
  return own.length === 0 ? undefined : expiryOfChain([...own, ...certificatesIn(tls.ca ?? "")]);
};

export const hasExpired = (expiry: Expiry | undefined, nowMs: number): boolean =>
  expiry !== undefined && nowMs > expiry.atMs;

/** Undefined until a warning is due. */
export function describeExpiry(expiry: Expiry | undefined, nowMs: number): string | undefined {
  if (expiry === undefined || nowMs < expiry.warnMs) return undefined;
  const time = new Date(expiry.atMs).toISOString().replace(".000", "");
  return `${expiry.subject} ${hasExpired(expiry, nowMs) ? "expired" : "expires"} at ${time}`;
}
