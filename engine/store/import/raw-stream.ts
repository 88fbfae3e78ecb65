/** `RawWrite`: stages a stream of sorted raw pairs, as `Write` does with versions. */
import { hex } from "../../base/bytes.ts";
import { keyspaceOf } from "../../base/keyspace.ts";
import { Pair_OP, type RawWriteRequest } from "../../protocol/gen/import_sstpb.ts";
import { KvPair, RawBatchPutRequest } from "../../protocol/gen/kvrpcpb.ts";
import { INVALID_ARGUMENT, UNAVAILABLE } from "../../protocol/status.ts";
import { storedKey } from "../../raw/keys.ts";
import { commandsOf } from "../../raw/request.ts";
import { rawSeconds } from "../timestamps/raw-clock.ts";
import { abort } from "./jobs.ts";
import { appendRawCommands } from "./raw.ts";
import type { WriteJob } from "./state.ts";
import type { ImportTurn } from "./turn.ts";
import { readNext } from "./write.ts";

export function onRawWriteMessage(
  turn: ImportTurn,
  job: WriteJob,
  { chunk }: RawWriteRequest,
): void {
  const reject = (message: string): void => abort(turn, job, INVALID_ARGUMENT, message);
  if (chunk?.case !== "batch") return reject("a batch is expected");
  const { pairs, ttl } = chunk.value;
  if (pairs.length === 0) return readNext(turn, job);
  const { raw } = turn.regionConfig;
  for (const { key, op } of pairs) {
    if (op !== Pair_OP.Put) return reject(`key ${hex(key)}: only raw puts can be ingested`);
    if (raw.apiV2 === true && keyspaceOf("raw", key) === undefined)
      return reject(`API version 2: key ${hex(key)} is outside the raw keys of any keyspace`);
  }
  if (job.stages && ttl !== 0n && rawSeconds(turn) === 0)
    return abort(turn, job, UNAVAILABLE, "the store has yet to get the time from PD");
  const stored = pairs.map(({ key, value }) => KvPair.make({ key: storedKey(raw, key), value }));
  const request = RawBatchPutRequest.make({ pairs: stored, ttls: [ttl] });
  const translated = commandsOf({ method: "RawBatchPut", request }, raw, rawSeconds(turn));
  if (!translated.ok) return reject("a TTL needs storage.enable-ttl");
  return appendRawCommands(turn, job, translated.commands);
}
