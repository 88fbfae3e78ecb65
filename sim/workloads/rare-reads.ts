export { RARE_READS } from "./counters.ts";
