/** The ports of a driver that supplies none. A request that needs one fails and names it. */
import type { EvalPorts } from "./expression/ports.ts";
import { reject } from "./failure.ts";

const lacking = (what: string) => (): never => reject(`this store has no ${what}`);

export const NO_PORTS: EvalPorts = {
  zones: lacking("time zone database"),
  randomBytes: lacking("random source"),
  hash: lacking("hash functions"),
  charset: lacking("character set tables"),
  gb18030Case: lacking("character set tables"),
  weights: lacking("collation tables"),
  regexp: lacking("regular expressions"),
};
