/** TPC-C on one warehouse. `GO_TPC` is the path of `go-tpc`. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { skip } from "../../harness.ts";

export type Tpcc = (port: number, args: string) => Promise<string>;

export const TPCC_COMPLETED: RegExp = /Summary\] \w+(?<!_ERR) .*Count: (\d+)/g;
export const TPCC_FAILED: RegExp = /Summary\] \w+_ERR .*Count: (\d+)/g;

export async function run(file: string, args: string): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(file, args.split(" "), {
    maxBuffer: 64 << 20,
  });
  return stdout + stderr;
}

export function tpccOrSkip(): Tpcc {
  const file = process.env["GO_TPC"] || skip("GO_TPC is not set");
  return (port, args) => run(file, `tpcc -H 127.0.0.1 -P ${port} --warehouses 1 ${args}`);
}

/** The sum of the numbers that `pattern` captures. */
export const countOf = (output: string, pattern: RegExp): number =>
  [...output.matchAll(pattern)].reduce((total, [, count]) => total + Number(count), 0);

export async function checkConditions(tpcc: Tpcc, port: number): Promise<void> {
  // go-tpc exits with 0 even if a condition fails.
  const report = await tpcc(port, "check");
  assert.not.match(report, /fail|panic/i, report);
  assert.is(report.match(/at condition/g)?.length, 11);
}
