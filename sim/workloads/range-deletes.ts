/**
 * A raw client that writes batches of new keys and deletes ranges of them. A scan in either
 * direction must then show exactly the other keys of the batch.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import { Cluster } from "../../engine/client/cluster.ts";
import type { Ports } from "../../engine/client/ports.ts";
import { RawClient } from "../../engine/client/raw-client.ts";
import { passed, violated } from "../checkers/verdict.ts";
import type { Client } from "../kernel/world.ts";
import { below, between, chance, pick, type Random } from "../base/random.ts";
import { asyncClient } from "./async-client.ts";
import { countOutcome } from "../checkers/history.ts";
import { failureOf, PATIENCE } from "./library.ts";
import { endpointsOf } from "../kernel/endpoints.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

const KEYS = 8;
const THINK_US = 300_000;
const TIMEOUT = { timeoutMs: PATIENCE.timeoutMs };

interface Batch {
  readonly prefix: string;
  /** The keys that remain. */
  readonly keys: readonly string[];
}

export const RANGE_DELETES: WorkloadDefinition<Counts<"rangeDeleters">> = {
  count: ({ rangeDeleters = 0 }) => rangeDeleters,
  client: rangeDeleteClient,
  features: { "range deletion": { enable: { rangeDeleters: 1 }, happened: /^delete ranges$/ } },
};

function rangeDeleteClient({ world, node, name }: ClientContext): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    let unanswered = 0;
    const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
      const answer = await ports.transport.tikv(address, call, options);
      if (!answer.ok) unanswered += 1;
      return answer;
    };
    const counting = { ...ports, transport: { ...ports.transport, tikv } };
    const raw = new RawClient(new Cluster(counting, endpointsOf(world), "raw"));
    const batches: Batch[] = [];

    const write = async (random: Random, number: number): Promise<void> => {
      const prefix = `q/${name}/${between(random, 10, 99)}/${number}/`;
      const keys = Array.from({ length: KEYS }, (_, i) => `${prefix}${i}`);
      const before = unanswered;
      await raw.batchPut(
        keys.map((key) => [key, key]),
        TIMEOUT,
      );
      // An attempt without an answer may still arrive after a delete.
      if (unanswered === before) batches.push({ prefix, keys });
    };

    const deleteRange = async (random: Random): Promise<void> => {
      // The batch is forgotten if the outcome is unknown.
      const { prefix, keys } = batches.splice(below(random, batches.length), 1)[0]!;
      const first = below(random, KEYS);
      const [start, end] = [`${prefix}${first}`, `${prefix}${between(random, first + 1, KEYS)}`];
      await raw.deleteRange(start, end, TIMEOUT);
      batches.push({ prefix, keys: keys.filter((key) => key < start || key >= end) });
    };

    const scan = async (random: Random): Promise<void> => {
      const { prefix, keys } = pick(random, batches);
      const options = { reverse: chance(random, 500_000), pageSize: pick(random, [3, 256]) };
      const found: string[] = [];
      for await (const { key } of raw.scan({ prefix, ...options, ...TIMEOUT }))
        found.push(keyFromBytes(key));
      if (options.reverse) found.reverse();
      if (found.join() === keys.join()) return passed(world, "durability");
      const text = `after range deletes ${name} finds [${found.join()}], not [${keys.join()}]`;
      violated(world, "durability", text, { nodes: [name] });
    };

    const kinds = [
      ["put batch", write],
      ["delete ranges", deleteRange],
      ["scan batch", scan],
      ["scan batch", scan],
    ] as const;
    await operate(THINK_US, async (random, number) => {
      const [kind, run] = batches.length === 0 ? kinds[0] : pick(random, kinds);
      const failure = await failureOf(run(random, number));
      countOutcome(world, name, kind, failure === undefined ? "ok" : "unknown");
    });
  });
}
