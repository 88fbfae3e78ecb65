/** Writes and range deletions between full and incremental backups, and the restore of each. */
import { join } from "node:path";
import { boolean, constantFrom, record, subarray } from "fast-check";
import { splitAt } from "../../../bench/cluster/split.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { RawClient, TxnClient } from "../../../client/index.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../../client/node/transport.ts";
import {
  anySize,
  confined,
  KEYS,
  RANGE,
  ROOT,
  withoutUndefinedBounds,
} from "../../../sim/specification/arguments.ts";
import { ignore } from "../../../sim/specification/caller.ts";
import { send } from "../../../sim/workloads/calls.ts";
import type { Build, Case, Program } from "./build.ts";
import { recordContent, recording } from "./recording-client.ts";

const ROUNDS = 3;
const someKeys = subarray([...KEYS], { minLength: 3 });
/** Each lies in one region. */
const anyPart = constantFrom(`${ROOT}a/`, `${ROOT}b/`, `${ROOT}c/`);

/** As TiKV's clients send it. Returns the store's error. */
async function kvDeleteRange(pd: string, prefix: string): Promise<string> {
  const [transport, clock, closing] = [
    new GrpcTransport(undefined),
    new MonotonicClock(),
    new AbortController(),
  ];
  const ports = { transport, clock, random: chance, log: undefined, closed: closing.signal };
  const range = { startKey: Key(`${prefix}0`), endKey: Key(`${prefix}~`) };
  try {
    const cluster = new Cluster(ports, [pd], "transactional", undefined);
    return (await send(cluster, range.startKey, "KvDeleteRange", range)).error;
  } finally {
    closing.abort();
    transport.close();
    clock.close();
  }
}

/** `@` stands for the directory of the run. Only a command that `mayFail` has no known status. */
async function run(build: Build, { observed }: Case, line: string, mayFail = false): Promise<void> {
  const args = line
    .split(" ")
    .map((word) => (word.startsWith("@") ? join(build.directory, word) : word));
  const { status, output } = await build.command([...args, "--quiet"]);
  if (status !== 0 && !mayFail) throw new Error(`${line} has status ${status}: ${output}`);
  observed.push({ call: line, result: { status } });
}

async function chain(build: Build, client: TxnClient, name: string, one: Case): Promise<void> {
  const { draw, observed } = one;
  await client.deleteRange({ prefix: ROOT });
  const recorded = recording(client, "client", observed);
  for (let round = 0; round < ROUNDS; round++) {
    const t = await recorded.begin();
    for (const key of draw(someKeys))
      await t.put(
        key,
        String(round).padEnd(draw(anySize)),
        draw(boolean()) ? { expireInMs: 1 } : {},
      );
    await t.commit();
    await t.settled();
    if (draw(boolean())) {
      const prefix = draw(anyPart);
      const result = await kvDeleteRange((await build.cluster()).endpoints, prefix);
      observed.push({ call: `KvDeleteRange of ${prefix}`, result });
    } else
      await recorded
        .deleteRange(withoutUndefinedBounds(confined({ ...draw(record(RANGE)) })))
        .catch(ignore);
    await recordContent(client, ROOT, observed);
    const base = round === 0 ? "" : ` --base @${name}.${draw(constantFrom(0, round - 1))}`;
    await run(build, one, `backup @${name}.${round} --prefix ${ROOT} --verify${base}`);
  }
  await run(build, one, `backup @${name}.0 --prefix ${ROOT}`, true);
  await run(build, one, `backup @${name}.${ROUNDS - 1} --verify-only`);
  for (let round = 0; round < ROUNDS; round++) {
    const [restore, copy] = [`restore @${name}.${round}`, `copy/${name}.${round}/`];
    await run(build, one, `${restore} --add-prefix ${copy} --verify`);
    await recordContent(client, copy, observed);
    const flags = draw(subarray(["--replace", `--prefix ${draw(anyPart)}`]));
    await run(build, one, [restore, ...flags].join(" "), true);
    await recordContent(client, ROOT, observed);
  }
}

async function raw(build: Build, client: RawClient, name: string, one: Case): Promise<void> {
  const prefix = `${name}/`;
  for (const key of one.draw(someKeys))
    await client.put(prefix + key, key.padEnd(one.draw(anySize)));
  await run(build, one, `backup @${name} --raw --prefix ${prefix}`);
  await client.deleteRange(prefix, `${prefix}~`);
  await recordContent(client, prefix, one.observed);
  await run(build, one, `restore @${name}`);
  await recordContent(client, prefix, one.observed);
}

export const backups: Program = async (build, begin, size) => {
  const [cluster, { connectRaw, connectTxn }] = [await build.cluster(), await build.client()];
  await splitAt(cluster, [Key(`${ROOT}b/`)], false);
  const [txn, rawOne] = [connectTxn([cluster.endpoints]), connectRaw([cluster.endpoints])];
  try {
    for (let i = 0; i < 2 * size; i++)
      await chain(build, txn.client, `chain${i}`, begin(`chain ${i}`));
    for (let i = 0; i < size; i++) await raw(build, rawOne.client, `raw${i}`, begin(`raw ${i}`));
  } finally {
    for (const { close } of [txn, rawOne]) close();
  }
};
