/**
 * The last client of a run: once the cluster has converged it writes a probe into every region and
 * reads the whole key space through the API, but for what is lost permanently. What it sees goes
 * into the histories, and every acknowledged insert must be among it.
 */
import { EMPTY_KEY, escaped, inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { Random } from "../base/random.ts";
import { freshValue, historyOf, type Record } from "../checkers/history.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import { AUDITOR } from "../kernel/names.ts";
import type { World } from "../kernel/world.ts";
import { lostAt } from "../liveness/exemptions/lost-ranges.ts";
import { PROBE_PUTS, slowness } from "../liveness/pace.ts";
import type { Audit } from "../liveness/phase.ts";
import { callOf } from "./calls.ts";
import type { Inserts } from "./inserts.ts";
import { complete, invokeAll, rawCall, valuesShown } from "./requests.ts";
import { type Script, ScriptClient } from "./script-client.ts";
import { Session } from "./session.ts";

/** A page is halved after a scan that failed: a slow disk may not read it within the deadline. */
const MAX_PAGE = 500;
const MIN_PAGE = 30;
const RETRY_US = 200_000;

/** Gives the key to go on from, which is empty at the end, or undefined if it has failed. */
type Attempt = (from: Key) => Script<Key | undefined>;

export function auditOf(world: World, node: number, random: Random): Audit {
  const caller = { world, node, name: AUDITOR };
  const client = new ScriptClient(caller, live);
  const session = new Session(client);
  const audit: Audit = { client, doing: "starts", done: false, seen: new Map() };
  let page = MAX_PAGE;
  let tooSlow: string | undefined;

  /**
   * The audit writes to every region, reads everything, and finally measures how fast writes are.
   */
  function* live(): Script {
    for (const [words, attempt] of [
      ["probes", probe],
      ["scans", scan],
    ] as const) {
      let from: Key | undefined = EMPTY_KEY;
      do from = yield* repeat(from, words, attempt);
      while (from !== undefined && from !== EMPTY_KEY);
    }
    do {
      const sinceUs = world.timeUs;
      for (let puts = 0; puts < PROBE_PUTS; puts++)
        yield* repeat(EMPTY_KEY, "writes again and again to", probe);
      tooSlow = slowness(world, world.timeUs - sinceUs);
    } while (tooSlow !== undefined);
    audit.done = true;
  }

  /** At `start`, or behind what is lost there. Undefined if all the rest is lost. */
  function* repeat(start: Key, words: string, attempt: Attempt): Script<Key | undefined> {
    for (let from = start; ; yield* client.sleep(RETRY_US)) {
      for (let lost = lostAt(world, from); lost !== undefined; lost = lostAt(world, from)) {
        if (lost.end === EMPTY_KEY) return undefined;
        from = lost.end;
      }
      audit.doing = tooSlow ?? `${words} the region of key "${escaped(from)}"`;
      const next = yield* attempt(from);
      if (next !== undefined) return next;
    }
  }

  /** A put near the start of each region must go through. A client's key may be that start. */
  function* probe(from: Key): Script<Key | undefined> {
    const key = `${from}\0probe` as Key;
    let end = EMPTY_KEY;
    let records: Record[] | undefined;
    const result = yield* session.send(random, {
      key,
      writes: true,
      prepare(context, region) {
        end = region.endKey;
        records ??= invokeAll(caller, [key], "write", () => freshValue(historyOf(world)));
        return rawCall(world, "put", context, [key], records);
      },
    });
    complete(world, records ?? [], result);
    if (result.type !== "ok") return undefined;
    passed(world, "convergence");
    return end;
  }

  /** Enters one page into the histories. */
  function* scan(from: Key): Script<Key | undefined> {
    let [end, start] = [EMPTY_KEY, 0];
    const result = yield* session.send(random, {
      key: from,
      writes: false,
      prepare(context, { endKey }) {
        [end, start] = [endKey, (clientState(world).nextOrder += 1)];
        return callOf("RawScan", context, { startKey: from, endKey, limit: page });
      },
    });
    if (result.type !== "ok") {
      page = Math.max(MIN_PAGE, page >> 1);
      return undefined;
    }
    const found = valuesShown(caller, from, result.reply);
    for (const [key, value] of found) audit.seen.set(key, value);
    if (found.size >= page) end = keyAfter([...found.keys()].at(-1)!);
    const keys = [...historyOf(world).keys.keys()].filter((key) => inRange(key, from, end));
    const records = invokeAll(caller, keys, "read", () => 0, start);
    for (const [i, record] of records.entries()) record.seen = found.get(keys[i]!) ?? 0;
    complete(world, records, result);
    return end;
  }

  client.leader = 0;
  return audit;
}

/**
 * Durability: every acknowledged insert is there, unless it is lost permanently, and nothing is
 * that was not asked for.
 */
export function checkInserts(world: World, audit: Audit, inserts: Inserts): void {
  for (const [key, value] of inserts.acknowledged) {
    passed(world, "durability");
    const seen = audit.seen.get(key);
    if (seen === value || lostAt(world, key) !== undefined) continue;
    const now = seen === undefined ? "is gone" : `holds value ${seen}`;
    const text = `key ${key} was put with value ${value} and acknowledged; it ${now}`;
    violated(world, "durability", text, { nodes: [AUDITOR] });
    return;
  }
  for (const [key, value] of audit.seen) {
    if (!key.startsWith("s/") || inserts.acknowledged.has(key)) continue;
    if (inserts.unknown.get(key) === value) continue;
    if (historyOf(world).keys.has(key)) continue;
    const text = `key ${key} holds value ${value}, which nobody put there`;
    violated(world, "durability", text, { nodes: [AUDITOR] });
    return;
  }
}
