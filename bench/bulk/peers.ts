/**
 * The same bytes through `cp` and through RocksDB's `db_bench`, which has no Raft or transactions.
 */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { appendFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cpuSeconds } from "../cluster/cpu.ts";
import { KEY_BYTES, rowsOf, type Shape } from "./steps.ts";

const MIB = 1 << 20;
const REPLICAS = 3;

/** CPU-seconds per GB; undefined if the program is missing. */
export function measurePeers(root: string, shape: Shape): [string, number | undefined][] {
  const gb = (shape.mib * MIB) / 1e9;
  const costOf = (program: string, args: readonly string[], times = 1): number | undefined => {
    const before = cpuSeconds(process.pid);
    const { error, status, stderr } = spawnSync(program, args, {
      stdio: ["ignore", "ignore", "pipe"],
    });
    if (error !== undefined) return undefined;
    if (status !== 0) throw new Error(`${program} failed: ${stderr.toString().slice(-300)}`);
    return (times * (cpuSeconds(process.pid) - before)) / gb;
  };
  const [original, copy, db] = [join(root, "original"), join(root, "copy"), join(root, "rocksdb")];
  const noise = randomBytes(MIB);
  for (let i = 0; i < shape.mib; i++) appendFileSync(original, noise);
  const script = 'cp --reflink=never "$1" "$2" && sync "$2" && cksum "$2"';
  const copying = costOf("sh", ["-c", script, "sh", original, copy]);
  for (const file of [original, copy]) rmSync(file, { force: true });
  const flags = [
    `--db=${db}`,
    `--num=${rowsOf(shape)}`,
    `--key_size=${KEY_BYTES}`,
    `--value_size=${shape.value}`,
    `--compression_type=${shape.text ? "lz4" : "none"}`,
    "--bloom_bits=10",
  ];
  const fill = `--benchmarks=${shape.order === "sorted" ? "fillseq" : "filluniquerandom"},waitforcompaction`;
  return [
    ["cp, sync and cksum", copying],
    [
      "db_bench: load, times three",
      costOf("db_bench", [fill, "--batch_size=256", ...flags], REPLICAS),
    ],
    ["db_bench: scan", costOf("db_bench", ["--benchmarks=readseq", "--use_existing_db", ...flags])],
  ];
}
