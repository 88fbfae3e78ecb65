/**
 * Replays what `tidb/executors.test.ts` recorded while TiDB's results equalled those on unistore.
 */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import * as assert from "uvu/assert";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { Request, type Response } from "../../../engine/protocol/gen/coprocessor.ts";
import { Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { step, type StoreInput } from "../../../engine/store/index.ts";
import { coprocessorOf } from "../../../engine/coprocessor/job.ts";
import { platformPorts } from "../../../server/coprocessor/ports.ts";
import { suite } from "../../harness.ts";
import { QUERIES } from "../../rig/tidb/executor-queries.ts";
import {
  digestOf,
  fromBase64,
  RECORDING,
  type Recording,
} from "../../rig/coprocessor/recording.ts";
import { mutation, responseOf, TableCluster } from "../../rig/coprocessor/table-cluster.ts";

const test = suite("coprocessor: recorded requests");

const { pairs, exchanges } = JSON.parse(
  gunzipSync(readFileSync(RECORDING)).toString(),
) as Recording;

function loaded(
  alter: (value: Uint8Array, index: number) => Uint8Array = (value) => value,
): TableCluster {
  const cluster = new TableCluster(1);
  cluster.commit(
    pairs.map(([key, value], i) =>
      mutation(Op.Put, keyFromBytes(fromBase64(key)), alter(fromBase64(value), i)),
    ),
  );
  return cluster;
}

function requestOf(text: string): Request {
  const decoded = Request.decode(fromBase64(text));
  assert.ok(decoded.ok);
  return decoded.value;
}

function answer(cluster: TableCluster, { tp, data, ranges, pagingSize }: Request): Response {
  const node = cluster.nodes[0]!;
  let input: StoreInput = {
    type: "request",
    ticket: Ticket(1e6),
    call: cluster.queryCall({ tp, data, ranges, pagingSize }),
  };
  for (let state = node.state!, steps = 0; steps < 100; steps++, input = { type: "resume" }) {
    const next = step(state, cluster.now, node.tables, [input], {
      coprocessor: coprocessorOf(platformPorts),
    });
    for (const effect of next.effects) if (effect.type === "reply") return responseOf(effect.reply);
    ({ state } = next);
  }
  throw new Error("the request does not end");
}

const withFlippedBit = (bytes: Uint8Array, seed: number): Uint8Array =>
  bytes.map((byte, at) => (at === (seed * 7919) % bytes.length ? byte ^ (1 << (seed % 8)) : byte));

test("each request gets the response that TiDB got", () => {
  const cluster = loaded();
  for (const [sql, text, digest] of exchanges) {
    const request = requestOf(text);
    assert.is(digestOf(request, answer(cluster, request)), digest, sql);
  }
});

test("the recording has requests of every query on our tables", () => {
  const recorded = new Set(exchanges.map(([sql]) => sql));
  assert.equal(
    QUERIES.filter((sql) => !/^set |^show |mysql\./.test(sql) && !recorded.has(sql)),
    [],
  );
});

test("damaged plans and rows fail their request, not the store", () => {
  const cluster = loaded((value, i) => (i % 3 === 0 ? withFlippedBit(value, i) : value));
  const errors = exchanges.flatMap(([, text], i) => {
    const request = requestOf(text);
    return [0, 1, 2].map(
      (n) =>
        answer(cluster, { ...request, data: withFlippedBit(request.data, 3 * i + n) }).otherError,
    );
  });
  for (const kind of ["malformed tipb.", "corrupt data: "])
    assert.ok(
      errors.some((error) => error.startsWith(kind)),
      kind,
    );
});

test.run();
