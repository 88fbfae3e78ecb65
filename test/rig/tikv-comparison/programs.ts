/** Finds the real programs, or skips the test. */
import type { TikvPrograms } from "../../../bench/cluster/node.ts";
import { skip } from "../../harness.ts";

export const programOf = (variable: string): string =>
  process.env[variable] || skip(`${variable} is not set`);

export const tikvPrograms = (): TikvPrograms => ({
  store: programOf("TIKV_SERVER"),
  pd: programOf("PD_SERVER"),
});
