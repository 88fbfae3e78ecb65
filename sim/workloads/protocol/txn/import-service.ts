/**
 * The ImportSST calls that TiDB's `ADD INDEX` makes around an ingestion, and the single-file
 * `Ingest`.
 */
import { Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import {
  DuplicateDetectRequest,
  Pair,
  SSTMeta,
} from "../../../../engine/protocol/gen/import_sstpb.ts";
import type { WriteRequest, WriteResponse } from "../../../../engine/protocol/gen/import_sstpb.ts";
import { Context } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { ImportCall, ImportReply } from "../../../../engine/protocol/services.ts";
import { INVALID_ARGUMENT } from "../../../../engine/protocol/status.ts";
import { ANY, type Expected } from "../../../checkers/protocol/match.ts";
import { bytesOf } from "../round.ts";
import { peersOf, useZones } from "./leaders.ts";
import type { TxnRound } from "./txn-round.ts";

export async function importServiceRound(round: TxnRound): Promise<void> {
  await useZones(round);
  const key = round.oneOf(round.keys);
  const [{ machine, replica, route }] = peersOf(round, key);
  const context = Context.make(route);
  const call = async (first: ImportCall, ...rest: ImportCall[]): Promise<unknown> => {
    const stream = round.stream<ImportCall, ImportReply>(machine, first);
    for (const next of rest) stream.client.send(next);
    if (rest.length > 0) stream.client.halfClose();
    await round
      .until(first.method, 3000, () => stream.code !== undefined)
      .finally(() => stream.client.cancel());
    return stream.replies[0]?.response ?? { code: stream.code };
  };
  for (const method of [
    "SwitchMode",
    "AddForcePartitionRange",
    "RemoveForcePartitionRange",
  ] as const) {
    round.expectIfCalm(method, await call({ method, request: {} }), {});
  }
  // Raw pairs would disturb the round's versions, so this stream stages nothing.
  const rawMeta = SSTMeta.make({ uuid: Key(round.id.padEnd(16)), regionId: replica.region.id });
  const rawWritten = await call(
    { method: "RawWrite", request: { chunk: { case: "meta", value: rawMeta } } },
    { method: "RawWrite", request: { chunk: { case: "batch", value: { ttl: 0n, pairs: [] } } } },
  );
  round.expectIfCalm("an empty RawWrite", rawWritten, { metas: [] });
  const write = (chunk: WriteRequest["chunk"]): ImportCall => ({
    method: "Write",
    request: { chunk },
  });
  const versions: Expected[] = [];
  for (const name of ["first", "second", "unsorted"]) {
    const commitTs = await round.timestamp();
    const range = { start: encodeMemcomparable(key), end: encodeMemcomparable(keyAfter(key)) };
    const { id: regionId, regionEpoch } = replica.region;
    const meta = SSTMeta.make({
      uuid: Key((round.id + name).padEnd(16)),
      regionId,
      regionEpoch,
      range,
      endKeyExclusive: true,
    });
    const keys = name === "unsorted" ? [keyAfter(key), key] : [key];
    const pairs = keys.map((one) => Pair.make({ key: one, value: bytesOf(name) }));
    const written = await call(
      write({ case: "meta", value: meta }),
      write({ case: "batch", value: { commitTs, pairs } }),
    );
    round.expectIfCalm(
      `the ${name} Write`,
      written,
      name === "unsorted" ? { code: INVALID_ARGUMENT } : { metas: [ANY] },
    );
    const sst = (written as Partial<WriteResponse>).metas?.[0];
    const ingested = await call({ method: "Ingest", request: { context, sst: sst ?? meta } });
    round.expectIfCalm(`the ${name} Ingest`, ingested, {
      error: sst === undefined ? Boolean : undefined,
    });
    if (sst !== undefined) versions.unshift({ key, commitTs });
  }
  const request = DuplicateDetectRequest.make({
    context,
    startKey: key,
    endKey: keyAfter(key),
    keyOnly: true,
  });
  round.expectIfCalm(request, await call({ method: "DuplicateDetect", request }), {
    pairs: versions,
  });
  round.expect("a get after it", await round.send(key, "KvGet", { key, version: round.latest }), {
    value: "second",
  });
}
