/**
 * The part `store-load`: each step feeds a load and offers of PD to the load measurement of a copy
 * of one store. It must report the load, and split exactly where that pays
 * (docs/design/placement.md#scheduling).
 */
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { KvPair, Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../../../engine/protocol/services.ts";
import { isDecodable } from "../../../engine/region/borders.ts";
import { DEFAULT_LOAD } from "../../../engine/store/defaults.ts";
import { recordFlow } from "../../../engine/store/load/events.ts";
import { sumFlow, takeLoadStats } from "../../../engine/store/load/flow.ts";
import { onLoadSplits } from "../../../engine/store/load/split.ts";
import { noLoad } from "../../../engine/store/load/state.ts";
import type { StoreTurn } from "../../../engine/store/turn.ts";
import { openTurn } from "../../../engine/store/working-copy.ts";
import { storeMemtable } from "../../../engine/store/disk/io.ts";
import { between, pick, type Random } from "../../base/random.ts";
import { LOAD_SPLITS } from "../../checkers/load-splits.ts";
import { verify } from "../../checkers/published-step.ts";
import { copyOf } from "../../checkers/variants/refusals.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";
import type { Part, Step } from "../part.ts";
import { startStores } from "../raft/groups.ts";

const NO_OBSTACLES = ["", "", "transactions", "transactions"];
const OBSTACLES = ["idle", "off", "small gain", "follower", "flashback", "few requests"];
const PAIRS = Array<KvPair>(3).fill(KvPair.make());

const spread = (random: Random): string => `${between(random, 100, 999)}/suffix`;
/**
 * The key of request `i`. Only the first two loads can be spread. Odd requests of a queue delete.
 */
const SHAPES: Readonly<Record<string, (random: Random, i: number) => string>> = {
  spread,
  one_prefix: (random) => `a-long-prefix/${spread(random)}`,
  hot_key: (random) => (random() < 0.85 ? "500" : spread(random)),
  ascending: (_, i) => `${1e7 + i}`,
  two_hot_keys: (random) => (random() < 0.7 ? "a-long-prefix/1" : "a-long-prefix/2"),
  queue: (_, i) => `${2e7 + i - (i % 2) * 3001}`,
};

export const loadTrials: Part = (world) => {
  const { machine } = startStores(world, LATEST_LEVEL, [EMPTY_KEY]).nodes[0]!;
  const step = (random: Random): Step => {
    const [shape, keyOf] = pick(random, Object.entries(SHAPES));
    const reads = shape === "queue" ? [] : (["KvGet", "KvScan", "RawScan"] as const);
    const method = pick(random, ["RawPut", "KvPrewrite", "RawPut", ...reads] as const);
    const obstacle = pick(random, [...NO_OBSTACLES, ...NO_OBSTACLES, ...OBSTACLES]);
    const splitQps = obstacle === "off" ? 0 : pick(random, [100, 3000]);
    const [parts, gain] = [between(random, 2, 4), obstacle === "small gain" ? 1.2 : 3];
    const text = `${method} of ${shape} ${obstacle}, ${parts} parts, ${splitQps} reads`;
    const expect = (holds: boolean, problem: string): void =>
      verify({ world, machine }, LOAD_SPLITS, holds ? undefined : `${problem} (${text})`);
    const config = { ...machine.config, load: { ...DEFAULT_LOAD, splitQps } };
    const now = { monotonicMs: 0, wallMs: 1e12 };
    const state = { ...copyOf(machine.state!), load: noLoad(), config };
    const turn = openTurn(state, now, machine.watched, false);
    const regionId = obstruct(turn, obstacle);
    const keys: Key[] = [];
    const nextCall = (): TikvCall => {
      const key = Key(keyOf(random, keys.length));
      const deletes = keys.push(key) % 2 === 0 && shape === "queue";
      const mutations = [Mutation.make({ op: deletes ? Op.Del : Op.Put, key })];
      const own = deletes && method === "RawPut" ? "RawDelete" : method;
      return storeCall(own, { key, startKey: key, mutations } as never, { regionId });
    };
    const batch = obstacle === "few requests" ? 1 : 32;
    let borders: readonly Key[] | undefined;
    for (let second = 1; second <= 15 && borders === undefined; second++) {
      for (let tick = 0; tick < 10; tick++)
        serve(turn, Array.from({ length: batch }, nextCall), keys.length, random() < 0.5);
      expect(
        second === 1 || !takeLoadStats(turn, { busyMs: 0 }).interval,
        "reports an empty interval",
      );
      now.monotonicMs += 1000;
      const busyMs = now.monotonicMs * (obstacle === "idle" ? 0.5 : 0.9);
      const stats = takeLoadStats(turn, { busyMs, cores: "unused" });
      const { needsCores, hotspots } = turn.load.window;
      const mayAsk = obstacle !== "idle" && second >= 10 && hotspots.length === 0;
      expect(mayAsk || !needsCores, "asks for cores that would not help");
      const counts = [
        stats.queryStats!.get + stats.queryStats!.put,
        stats.keysRead! + stats.keysWritten!,
      ];
      const wanted = [10 * batch, (method.endsWith("Scan") ? 30 : 10) * batch];
      expect(counts.join() === wanted.join(), "misreports its load");
      for (const id of [0, regionId]) onLoadSplits(turn, [{ regionId: id, parts, gain }]);
      for (const { purpose } of idMap.values(turn.pd.calls.byTicket))
        if (purpose.type === "split") borders = purpose.keys;
      const hasActed = borders !== undefined || hotspots.length > 0;
      expect(!hasActed || second >= 10, `splits or reports a hotspot after only ${second} s`);
    }
    // A store refuses such requests. They must not become samples.
    for (const some of [[], [Key("k".repeat(config.region.maxKeyBytes + 1))]])
      serve(turn, [storeCall("RawBatchDelete", { keys: some }, { regionId })], 1e6, false);
    const last = turn.load.window.candidates.get(regionId)?.samples.at(-1);
    expect((last?.key.length ?? 0) < 99, "samples an invalid request");
    const isRaw = method.startsWith("Raw");
    const needsRawBorder = isRaw && shape === "one_prefix";
    const isBlocked = /follower|flashback|few/.test(obstacle);
    const isReadMuch = /Get|Scan/.test(method) && splitQps === 100 && !needsRawBorder && !isBlocked;
    const keepsPrefix = needsRawBorder && obstacle === "transactions";
    const canSpread = (shape === "spread" || shape === "one_prefix") && !keepsPrefix;
    const pays = canSpread && (obstacle === "" || obstacle === "transactions" || isReadMuch);
    expect(pays === !!borders || (isReadMuch && !canSpread), pays ? "does not split" : "splits");
    const kinds = turn.load.window.hotspots.map(({ kind }) => kind).join();
    const isQuiet = canSpread || /idle|follower|few/.test(obstacle);
    const named = keepsPrefix ? "raw_prefix" : shape.replace("two_hot_keys", "hot_key,hot_key");
    expect(!!borders || shape === "queue" || kinds === (isQuiet ? "" : named), `names "${kinds}"`);
    if (borders === undefined || isReadMuch) return [shape, text];
    expect(needsRawBorder || borders.every(isDecodable), "makes a needless raw border");
    const counts = Array<number>(borders.length + 1).fill(0);
    for (const key of isRaw ? keys : keys.map(encodeMemcomparable))
      counts[borders.filter((border) => border <= key).length]! += 1;
    expect(Math.max(...counts) < (1.3 * keys.length) / parts, `makes parts of ${counts.join()}`);
    return [shape, `${text}: ${counts.join()}`];
  };
  return { steps: 12, meanGapUs: 1000, step };
};

/** Returns the id of the store's region. */
function obstruct(turn: StoreTurn, obstacle: string): number {
  const replica = turn.replicas.all()[0]!;
  const region = { ...replica.region, isInFlashback: obstacle === "flashback" };
  const role = obstacle === "follower" ? "follower" : "leader";
  turn.replicas.put({ ...replica, region, raft: { ...replica.raft, role } });
  if (obstacle === "transactions")
    turn.data.perform({ type: "put", cf: "write", key: Key("key"), value: Uint8Array.of(0) });
  storeMemtable(turn);
  return region.id;
}

/** The replies come in the step of their requests, or in the next one. */
function serve(turn: StoreTurn, calls: readonly TikvCall[], first: number, waits: boolean): void {
  const inputs = calls.map(
    (call, i) => ({ type: "request", ticket: Ticket(first + i), call }) as const,
  );
  if (waits) recordFlow(turn, inputs);
  for (const { ticket, call } of inputs) {
    const { method } = call;
    const response = TIKV_SERVICE.methods[method].response.make({ kvs: PAIRS, pairs: PAIRS });
    turn.effects.push({ type: "reply", ticket, reply: { method, response } as TikvReply });
  }
  recordFlow(turn, waits ? [] : inputs);
  turn.effects.length = 0;
  sumFlow(turn);
}
