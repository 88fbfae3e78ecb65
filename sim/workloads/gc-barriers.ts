export { GC_BARRIERS } from "./counters.ts";
