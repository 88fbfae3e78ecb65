/** A test cluster with shorthands for uploads and their ingestion. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { Pair, SSTMeta } from "../../../engine/protocol/gen/import_sstpb.ts";
import { RawGetRequest, type RawGetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { ImportCall } from "../../../engine/protocol/services.ts";
import type { StreamInput } from "../../../engine/protocol/stream.ts";
import { decodeEntry } from "../../../engine/region/command.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { view } from "../../../engine/store/query.ts";
import { bytes, getCall, said } from "./calls.ts";
import { RunningCluster } from "./clients.ts";

const ticket = Ticket(1);
export const STREAM: { readonly type: "stream"; readonly ticket: Ticket } = {
  type: "stream",
  ticket,
};
export const uuid: Key = Key("0123456789abcdef");

/** Calls return their error, or an empty string. */
export class Store extends RunningCluster {
  stream(...inputs: readonly StreamInput<ImportCall>[]): string {
    for (const input of inputs) {
      this.leaderAt("").node.inbox.push(input);
      this.settle();
    }
    this.run(200);
    for (let i = 0; i < 100 && this.streamEffects.at(-1)?.action !== "end"; i++) this.run(200);
    const effects = this.streamEffects.splice(0);
    assert.is(effects.at(-1)?.action, "end");
    const errors = effects.map((effect) => {
      if (effect.action === "end") return effect.message;
      if (effect.action !== "send" || effect.reply.method !== "Ingest") return "";
      return effect.reply.response.error?.message;
    });
    return errors.join("");
  }

  write(
    keys: readonly string[],
    commitTs: bigint = 10n,
    last: "half_closed" | "cancelled" = "half_closed",
    fields: Partial<Pair> = {},
  ): string {
    const { regionId, regionEpoch } = this.context();
    const meta = { case: "meta", value: SSTMeta.make({ uuid, regionId, regionEpoch }) } as const;
    const pairs = keys.map((key) =>
      Pair.make({ key: Key(key), value: bytes(`v${commitTs}`), ...fields }),
    );
    const batch = { case: "batch", value: { commitTs, pairs } } as const;
    return this.stream(
      { ...STREAM, event: "opened", call: { method: "Write", request: { chunk: meta } } },
      { ...STREAM, event: "message", call: { method: "Write", request: { chunk: batch } } },
      { ...STREAM, event: last },
    );
  }

  rawWrite(keys: readonly string[], ttl: bigint = 0n): string {
    const { regionId, regionEpoch } = this.context();
    const meta = { case: "meta", value: SSTMeta.make({ uuid, regionId, regionEpoch }) } as const;
    const pairs = keys.map((key) => Pair.make({ key: Key(key), value: bytes(`raw ${key}`) }));
    const batch = { case: "batch", value: { ttl, pairs } } as const;
    return this.stream(
      { ...STREAM, event: "opened", call: { method: "RawWrite", request: { chunk: meta } } },
      { ...STREAM, event: "message", call: { method: "RawWrite", request: { chunk: batch } } },
      { ...STREAM, event: "half_closed" },
    );
  }

  rawGet(key: string): string {
    const request = RawGetRequest.make({ context: this.context(), key: Key(key) });
    const { response } = this.send({ method: "RawGet", request });
    return Buffer.from((response as RawGetResponse).value).toString();
  }

  ingest(): string {
    const request = { context: this.context(), sst: SSTMeta.make({ uuid }) };
    return this.stream({ ...STREAM, event: "opened", call: { method: "Ingest", request } });
  }

  get(key: string, ts: bigint = 100n): string {
    return said(this.send(getCall(this.context(), key, ts)));
  }

  /** How many entries with data the leader sends during `action`. */
  entriesOf(action: () => string): number {
    const { node, replica } = this.leaderAt("");
    const follower = this.nodes.find((other) => other !== node)!;
    const { misses } = follower;
    const indexes = new Set<number>();
    follower.misses = (envelope) => {
      if (envelope.type === "raft" && envelope.message.type === "append_request") {
        for (const { index, data } of envelope.message.entries) {
          const isNew = index > replica.raft.log.last && data.length > 0;
          if (isNew && decodeEntry(data, createWire()).type !== "gap_timestamp") indexes.add(index);
        }
      }
      return misses(envelope);
    };
    assert.is(action(), "");
    follower.misses = misses;
    return indexes.size;
  }

  /** Whether each store has a version of `key`. */
  copies(key: string): readonly boolean[] {
    return this.nodes.map(({ state, tables }) => {
      const first = view(state!, tables).first("write", encodeKey(Key(key)), Key(""));
      return first !== undefined;
    });
  }

  stagingFile(): string {
    return tableFile(this.nodes[0]!.state!.imports.uploads[0]!.file!);
  }
}
