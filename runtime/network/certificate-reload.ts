/**
 * Reloads a node's certificates when their files change, and logs their expiry. Open connections
 * keep the old ones.
 */
import { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import type { Logger } from "../log.ts";
import { describeExpiry, expiryOf, hasExpired } from "./certificate-expiry.ts";
import type { NodeTls } from "./tls.ts";

const CHECK_EVERY_MS = 2000;
const WARN_EVERY_MS = 3_600_000;
const ERROR_EVERY_MS = 60_000;

/** Updates `tls` in place until the returned function is called. */
export function watchCertificates(
  tls: NodeTls | undefined,
  logger: Logger,
  everyMs: number = CHECK_EVERY_MS,
): () => void {
  if (tls?.read === undefined) return () => undefined;
  const { read } = tls;
  let reported = "";
  let logExpiry = expiryLog(tls, logger);
  logExpiry(Date.now());
  const timer = setInterval(() => {
    try {
      const { ca, cert, key } = read();
      if (!ca.equals(tls.ca) || !cert.equals(tls.cert) || !key.equals(tls.key)) {
        // Parse before use: a half-written file, or the key of another certificate, throws here.
        createSecureContext({ ca, cert, key });
        const authority = new X509Certificate(ca).subject;
        const expires = new X509Certificate(cert).validTo;
        Object.assign(tls, { ca, cert, key });
        logger.log("info", "reloaded the TLS certificates", { authority, expires });
        logExpiry = expiryLog(tls, logger);
      }
      reported = "";
    } catch (error) {
      const reason = (error as Error).message;
      if (reason !== reported)
        logger.log("warn", "cannot reload the TLS certificates; keeping the old ones", { reason });
      reported = reason;
    }
    logExpiry(Date.now());
  }, everyMs).unref();
  return () => clearInterval(timer);
}

/** The result logs the expiry of the present certificates, if a line is due at the given time. */
export function expiryLog(tls: NodeTls, logger: Logger): (nowMs: number) => void {
  const expiry = expiryOf(tls);
  let last = { reason: "", atMs: 0 };
  return (nowMs) => {
    const reason = describeExpiry(expiry, nowMs);
    if (reason === undefined) return;
    const isExpired = hasExpired(expiry, nowMs);
    const periodMs = isExpired ? ERROR_EVERY_MS : WARN_EVERY_MS;
    if (reason === last.reason && Math.abs(nowMs - last.atMs) < periodMs) return;
    last = { reason, atMs: nowMs };
    if (isExpired) logger.log("error", "a TLS certificate has expired", { reason });
    else logger.log("warn", "a TLS certificate expires soon", { reason });
  };
}
