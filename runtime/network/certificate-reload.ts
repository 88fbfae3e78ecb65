/** Reloads a node's certificates when their files change. Open connections keep the old ones. */
import { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import type { Logger } from "../log.ts";
import type { NodeTls } from "./tls.ts";

const CHECK_EVERY_MS = 2000;

/** Updates `tls` in place until the returned function is called. */
export function watchCertificates(
  tls: NodeTls | undefined,
  logger: Logger,
  everyMs: number = CHECK_EVERY_MS,
): () => void {
  if (tls?.read === undefined) return () => undefined;
  const { read } = tls;
  let reported = "";
  const timer = setInterval(() => {
    try {
      const { ca, cert, key } = read();
      if (!ca.equals(tls.ca) || !cert.equals(tls.cert) || !key.equals(tls.key)) {
        // These throw on a file that is half written, and on a key of another certificate.
        createSecureContext({ ca, cert, key });
        const authority = new X509Certificate(ca).subject;
        const expires = new X509Certificate(cert).validTo;
        Object.assign(tls, { ca, cert, key });
        logger.log("info", "reloaded the TLS certificates", { authority, expires });
      }
      reported = "";
    } catch (error) {
      const reason = (error as Error).message;
      if (reason === reported) return;
      reported = reason;
      logger.log("warn", "cannot reload the TLS certificates; keeping the old ones", { reason });
    }
  }, everyMs).unref();
  return () => clearInterval(timer);
}
