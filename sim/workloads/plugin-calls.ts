/**
 * A client that keeps counters through a coprocessor plugin. A call that writes is not repeated, so
 * an acknowledged one counts exactly once. After a failed write the client moves on to new keys.
 */
import { inRange, Key, keyFromBytes } from "../../engine/base/bytes.ts";
import { RawClient } from "../../client/core/raw/raw-client.ts";
import type { LoadedPlugin, PluginCall } from "../../client/core/raw/plugin-types.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import type { Client } from "../kernel/world.ts";
import { between, pick, type Random, sample } from "../base/random.ts";
import { CALL, oneIn, optionsOf, sample as generate } from "../specification/arguments.ts";
import { constant } from "../specification/fast-check.ts";
import { History } from "../specification/history.ts";
import { callPlugin } from "../specification/plugins.ts";
import { callerOf } from "./callers.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, expect, rawClusterOf, splitAt } from "./calls.ts";
import { failureOf, libraryOf, PATIENCE } from "./library.ts";
import { valueBytes, valueId } from "./value.ts";
import { installPlugins } from "../kernel/machines/plugins.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

const KINDS = [
  [6, "increment"],
  [1, "delete"],
  [1, "delete-range"],
  [5, "list"],
  [1, "throw"],
  [1, "split"],
] as const;
type Kind = (typeof KINDS)[number][1];

/** Each has one key of every client. Regions split only between them. */
const SLOTS = Array.from({ length: 6 }, (_, i) => Key(`p/${i}/`));
const RANGE = { start: "p/", end: "p0" };

const OPTIONS = optionsOf<RawClient["coprocessor"]>({
  start: constant(RANGE.start),
  end: constant(RANGE.end),
  prefix: oneIn(2, "p", "p/"),
  // Replaced by the operation.
  data: constant(""),
  version: oneIn(2, "^1"),
  concurrency: oneIn(2, 1, 2, 16),
  atMostOnce: oneIn(4, true),
  timeoutMs: constant(PATIENCE.timeoutMs),
  signal: CALL.signal,
});

/** The plugin's argument is a kind of operation and then keys, separated by spaces. */
const COUNTERS_PLUGIN: LoadedPlugin = { version: "1.0.0", satisfies: () => true, run };

async function run({ ranges, data, storage }: PluginCall): Promise<string> {
  const [kind, ...all] = keyFromBytes(data).split(" ");
  if (kind === "throw") throw new Error("as requested");
  let listed = "";
  if (kind === "list") {
    for await (const { key, value } of storage.scan()) {
      if (all.includes(keyFromBytes(key))) listed += `${keyFromBytes(key)}=${valueId(value)} `;
    }
    return listed;
  }
  const [start, end] = [keyFromBytes(ranges[0]!.start), keyFromBytes(ranges[0]!.end)];
  for (const key of all.filter((one) => inRange(Key(one), start, end))) {
    if (kind === "delete") await storage.delete(key);
    else if (kind === "delete-range") await storage.deleteRange({ start: key, end: `${key}\0` });
    else {
      const old = await storage.get(key);
      await storage.put(key, valueBytes(old === undefined ? 1 : valueId(old)! + 1, 8));
    }
  }
  return listed;
}

export const PLUGINS: WorkloadDefinition<Counts<"pluginUsers">> = {
  count: ({ pluginUsers = 0 }) => pluginUsers,
  client: pluginClient,
  features: {
    plugins: {
      enable: { pluginUsers: 1 },
      // The plugin's client splits at raw keys, and transactional clients cannot decode those.
      knobs: { rawBorders: false },
      happened: /^plugin: (increment|put and list)$/,
    },
  },
};

function pluginClient(context: ClientContext): Client {
  const { world, node, name, thinkUs } = context;
  for (const store of world.stores) installPlugins(store, new Map([["counters", COUNTERS_PLUGIN]]));
  return asyncClient(world, node, name, async (ports, operate) => {
    const library = libraryOf(world, ports);
    const cluster = rawClusterOf(world, library.requests.observe(ports));
    const raw = new RawClient(cluster);
    const caller = callerOf(context, library, new History());
    const counters = new Map<string, number>();
    let generation = 0;

    const compare = (what: string, found: string, expected: string): void =>
      expect(
        context,
        "plugins",
        found === expected,
        `finds that ${what} "${found}", not "${expected}"`,
      );

    const call = async (kind: Kind, keys: readonly string[], random: Random): Promise<string> => {
      const drawn = generate(OPTIONS, () => random.int32());
      const atMostOnce = kind === "list" ? drawn.atMostOnce === true : drawn.atMostOnce;
      const options = { ...drawn, data: [kind, ...keys].join(" "), atMostOnce };
      let [covered, text] = [RANGE.start, ""];
      await callPlugin(caller, options, kind === "throw", async (given) => {
        for await (const { start, end, data } of raw.coprocessor("counters", given)) {
          compare("a result starts at", keyFromBytes(start), covered);
          covered = keyFromBytes(end);
          text += keyFromBytes(data);
        }
      });
      compare("the results end at", covered, RANGE.end);
      return text;
    };

    const perform = async (kind: Kind, random: Random): Promise<void> => {
      const keys = SLOTS.map((slot) => `${slot}${name}/${generation}`);
      if (kind === "split") {
        await splitAt(cluster, pick(random, SLOTS), true);
      } else if (kind === "throw") {
        const failure = await failureOf(call(kind, [], random));
        compare("a call that throws", failure === undefined ? "succeeds" : "fails", "fails");
      } else if (kind === "list") {
        const live = keys.filter((key) => counters.has(key));
        const expected = live.map((key) => `${key}=${counters.get(key)} `).join("");
        compare("the plugin lists", await call(kind, keys, random), expected);
      } else {
        const some = sample(random, keys, between(random, 1, keys.length));
        await call(kind, some, random).catch((error: unknown) => {
          generation += 1;
          throw error;
        });
        for (const key of some) {
          if (kind === "increment") counters.set(key, (counters.get(key) ?? 0) + 1);
          else counters.delete(key);
        }
      }
    };

    await operate(thinkUs, async (random) => {
      const kind = pickNamed<Kind>(random, "kind", KINDS, (one) => one);
      await attempt(context, `plugin: ${kind}`, perform(kind, random), "unknown");
    });
  });
}
