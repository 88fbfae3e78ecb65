/** The ports of a driver that supplies none. A request that needs one fails and names it. */
import type { EvalPorts } from "./expression/ports.ts";
import { reject } from "./failure.ts";

const unsupported = (what: string) => (): never => reject(`this store has no ${what}`);

export const NO_PORTS: EvalPorts = {
  zones: unsupported("time zone database"),
  randomBytes: unsupported("random source"),
  hash: unsupported("hash functions"),
  charset: unsupported("character set tables"),
  gb18030Case: unsupported("character set tables"),
  weights: unsupported("collation tables"),
  regexp: unsupported("regular expressions"),
};
