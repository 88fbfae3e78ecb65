/** The metric of a node's TLS certificate. */
import type { Family } from "../../runtime/metrics/registry.ts";
import { expiryOf } from "../../runtime/network/certificate-expiry.ts";
import type { Certificates } from "../../runtime/network/tls.ts";

/** Follows reloads. It has no sample without TLS. */
export const expiryFamily = (tls: Certificates | undefined): Family => ({
  name: "tls_certificate_expiry_timestamp_seconds",
  help: "Unix time at which this node's TLS certificate, or a CA certificate of its chain, expires",
  type: "gauge",
  read() {
    const expiry = tls && expiryOf(tls);
    return expiry === undefined ? [] : [{ value: expiry.atMs / 1000 }];
  },
});
