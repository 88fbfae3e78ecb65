// probe.mjs PORT/PATH: ends with status 0 if the node in this container answers with status 200.
// The probes of Kubernetes cannot present a client certificate. This takes that of `rutile ctl`.
import { readFileSync } from "node:fs";

const { RUTILE_CACERT: ca, RUTILE_CERT: cert, RUTILE_KEY: key } = process.env;
const scheme = ca ? "https" : "http";
const tls = ca ? { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) } : {};
const { get } = await import(`node:${scheme}`);
get(`${scheme}://127.0.0.1:${process.argv[2]}`, tls, ({ statusCode }) => {
  process.exit(statusCode === 200 ? 0 : 1);
});
