/** The specification's calls, one after another, on a cluster and on an embedded database. */
import { oneof } from "fast-check";
import { splitAt } from "../../../bench/cluster/split.ts";
import { Key } from "../../../engine/base/bytes.ts";
import type { RawClient, TxnClient } from "../../../client/index.ts";
import { ROOT } from "../../../sim/specification/arguments.ts";
import { anyOf, Caller, type Host, ignore } from "../../../sim/specification/caller.ts";
import { CLIENT_CALLS, timestamp } from "../../../sim/specification/client-calls.ts";
import { History } from "../../../sim/specification/history.ts";
import { RAW_OPERATIONS } from "../../../sim/specification/raw-calls.ts";
import { RawKeys } from "../../../sim/specification/raw-model.ts";
import type { Case, Program } from "./build.ts";
import { plain, recordContent, recording } from "./recording-client.ts";

const CASES = 2;
const STEPS = 30;

/** The other build judges the results, so the specification's own verdicts are not needed. */
const HOST: Host = {
  nowMs: () => 0,
  sleep: () => Promise.resolve(),
  controller: () => new AbortController(),
  fail: () => undefined,
  delayMs: () => Infinity,
  boundMs: () => undefined,
  safePoint: () => 0n,
  isUndisturbed: false,
};

const anyCall = anyOf(CLIENT_CALLS);
const anyRawCall = oneof(
  ...RAW_OPERATIONS.map(([weight, { arbitrary }]) => ({ weight, arbitrary })),
);

async function transactional(client: TxnClient, { draw, observed }: Case): Promise<void> {
  await client.deleteRange({ prefix: ROOT });
  const history = new History();
  const caller = new Caller("c", recording(client, "client", observed), HOST, history);
  const unrecorded = new Caller("c", client, HOST, history);
  const from = await timestamp(unrecorded);
  for (let i = 0; i < STEPS; i++) {
    await draw(anyCall)(caller, undefined).catch(ignore);
    await recordContent(client, ROOT, observed);
    // Lets the next step read at the last commit.
    await timestamp(unrecorded);
  }
  for await (const { commitTs, changes } of client.watch({ prefix: ROOT, from, progress: true })) {
    if (changes.length > 0) observed.push({ call: "an event of a watch", result: plain(changes) });
    if (commitTs >= history.latest) break;
  }
}

async function raw(
  caller: Caller,
  target: RawClient,
  prefix: string,
  { draw, observed }: Case,
): Promise<void> {
  const client = recording(target, "raw", observed);
  const keys = new RawKeys(
    { client, hasFamilies: false, hasTtl: false, unanswered: () => 0, clockErrorMs: () => 0 },
    prefix,
  );
  for (let i = 0; i < STEPS; i++) await draw(anyRawCall)(caller, keys).catch(ignore);
  await recordContent(target, prefix, observed);
}

export const calls: Program = async (build, begin, size) => {
  const [cluster, { connectRaw, connectTxn }] = [await build.cluster(), await build.client()];
  await splitAt(cluster, [Key(`${ROOT}b/`)], false);
  const [txn, rawOne] = [connectTxn([cluster.endpoints]), connectRaw([cluster.endpoints])];
  const database = await (await build.embedded()).open(":memory:");
  try {
    for (let i = 0; i < CASES * size; i++) {
      await transactional(txn.client, begin(`cluster ${i}`));
      await transactional(database.client, begin(`embedded ${i}`));
      const caller = new Caller("c", txn.client, HOST, new History());
      await raw(caller, rawOne.client, `raw/${i}/`, begin(`raw ${i}`));
    }
  } finally {
    for (const { close } of [txn, rawOne]) close();
    await database.close();
  }
};
