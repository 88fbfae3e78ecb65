/** A coprocessor without the ports of a platform. A request that needs one fails and names it. */
import type { EvalPorts } from "../../../engine/coprocessor/expression/ports.ts";
import { reject } from "../../../engine/coprocessor/failure.ts";
import { coprocessorOf } from "../../../engine/coprocessor/job.ts";
import type { StepPorts } from "../../../engine/store/reads/state.ts";

const unsupported = (what: string) => (): never => reject(`this store has no ${what}`);

const NO_PORTS: EvalPorts = {
  zones: unsupported("time zone database"),
  randomBytes: unsupported("random source"),
  hash: unsupported("hash functions"),
  charset: unsupported("character set tables"),
  gb18030Case: unsupported("character set tables"),
  weights: unsupported("collation tables"),
  regexp: unsupported("regular expressions"),
};

export const STEP_PORTS: StepPorts = { coprocessor: coprocessorOf(NO_PORTS) };
