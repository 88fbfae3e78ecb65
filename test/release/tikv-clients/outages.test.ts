/**
 * Compares, for each client and call, the error after a cut of `rutile chaos` with the error after
 * a real outage, in which every repeat loses its connection until the client gives up. The real
 * outages take up to 90 s, and all run at once. It does so with one store and with three, where a
 * client can try other stores, and compares the summary's counts with what the programs were told.
 */
import { deepStrictEqual } from "node:assert";
import { Cluster } from "../../../chaos/cluster/cluster.ts";
import { choiceOf, type Fault } from "../../../chaos/faults/choices.ts";
import type { Operation, Tally } from "../../../chaos/faults/traffic/coverage.ts";
import type { Draw } from "../../../chaos/faults/draws.ts";
import { Injector } from "../../../chaos/faults/injector.ts";
import { Traffic } from "../../../chaos/faults/traffic/traffic.ts";
import { Workspace } from "../../../chaos/processes/workspace.ts";
import { type Intercept, LOST } from "../../../chaos/relay/exchange.ts";
import { type Call, type Tested, testedClients } from "../../rig/tikv-clients/callers.ts";
import { suite, tally } from "../../harness.ts";

/** What a program was told, and after what time. */
interface Told {
  readonly text: string;
  readonly ms: number;
}

/** A call that the summary must count. */
interface Made {
  readonly operation: Operation;
  readonly isCut: boolean;
  readonly hasFailed: boolean;
}

/**
 * The calls that a cut ends early. The cut of any other is a real outage, and must only fail it.
 */
const SHORTENED: Readonly<Record<string, RegExp>> = {
  Go: /^commit/,
  Rust: /^(?!raw scan)/,
  Python: /^(?!raw scan)/,
  JavaScript: /^(?!raw swap)/,
};

const test = suite("TiKV's clients: cuts and real outages");

/** The keys whose call has had its fault, and the transactions that are in a real outage. */
const faulted = new Set<string>();
const cutOff = new Set<object>();
/** The keys whose fault has acted. */
const acted = new Set<string>();
let keys = 0;

/** A key that begins with `cut` gets one fault of the injector. */
const draw: Draw = ({ site, number, target }) => {
  const key = target.request.keys.find((one) => one.startsWith("cut/"));
  if (key === undefined || faulted.has(key)) return undefined;
  const isRead = key.endsWith("/read");
  const fault: Fault = isRead
    ? { kind: "failed-read", site, number, moment: "request", variant: "time", seconds: 0 }
    : { kind: "lost-answer", site, number, moment: "answer", variant: "time", seconds: 0 };
  if (choiceOf(fault, target) === undefined) return undefined;
  faulted.add(key);
  return fault;
};

/** A key that begins with `real` has an outage that never ends. */
const interceptOf =
  (injector: Injector, targets = new Traffic(async () => undefined).targets): Intercept =>
  async (exchange) => {
    const { request, txn, commits } = targets.of(exchange);
    if (txn !== undefined && cutOff.has(txn)) return LOST;
    const key = request.keys.find((one) => one.startsWith("real/"));
    if (key === undefined) return injector.intercept(exchange);
    if (key.endsWith("/read") || faulted.has(key)) return LOST;
    if (!commits && request.kind !== "write") return exchange.forward();
    const { response } = (await exchange.forward()) as { response?: { regionError?: object } };
    if (response?.regionError !== undefined) return { ok: true, response };
    faulted.add(key);
    if (txn !== undefined) cutOff.add(txn);
    return LOST;
  };

for (const stores of [1, 3]) {
  const where = stores === 1 ? "1 store" : `${stores} stores`;
  test.withChecks(`with ${where}, a cut fails a call as an outage does`, () =>
    testWith(stores, where),
  );
}

async function testWith(stores: number, where: string): Promise<void> {
  const clients = await testedClients();
  const workspace = new Workspace();
  const cluster = new Cluster(workspace);
  const injector = new Injector(cluster, (one) => acted.add(one.keys[0]!));
  try {
    await cluster.open({ stores, members: 1 }, interceptOf(injector));
    injector.start(draw);
    const made = await Promise.all(clients.map((client) => compare(client, cluster.pd, where)));
    await tally.check(`${where}: the summary counts what the programs saw`, async () =>
      deepStrictEqual(injector.traffic.tallies.coverage.operations, talliesOf(made.flat())),
    );
  } finally {
    await cluster.close();
    workspace.clear();
  }
}

/** A broken stream fails all its calls, so the outages have a client of their own. */
async function compare(client: Tested, pd: string, where: string): Promise<readonly Made[]> {
  const { name, language, connect } = client;
  const [cut, real] = await Promise.all([connect(pd), connect(pd)]);
  const made: Made[] = [];
  const timed = async (call: Call, prefix: string, title: string, tries = 3): Promise<Told> => {
    const startMs = performance.now();
    const isRead = /get|scan/.test(title);
    const key = `${prefix}/${++keys}/${isRead ? "read" : "write"}`;
    const text = await call(key);
    const operation = isRead ? "read" : title.startsWith("raw") ? "write" : "commit";
    if (prefix !== "real")
      made.push({ operation, isCut: acted.has(key), hasFailed: isError(text) });
    // These commits first read or lock their key.
    const reads =
      operation === "commit" && (language !== "JavaScript" || /pessimistic/.test(title));
    if (prefix !== "real" && reads)
      made.push({ operation: "read", isCut: false, hasFailed: false });
    // A write whose first attempt meets a new leader has no answer to lose.
    const isMissed = prefix === "cut" && !acted.has(key) && !isError(text);
    if (isMissed && tries > 1) return timed(call, prefix, title, tries - 1);
    return { text, ms: Math.round(performance.now() - startMs) };
  };
  // A first call also connects, which can take longer than a client waits.
  for (const [title, call] of [cut, real].flatMap(({ calls }) => Object.entries(calls)))
    if (title === "get" || title === "raw get") await timed(call, "plain", title);
  const checks: Promise<void>[] = [];
  for (const [title, call] of Object.entries(cut.calls)) {
    const afterCut = timed(call, "cut", title);
    const isShortened = SHORTENED[language]?.test(title) === true;
    const afterOutage = isShortened ? timed(real.calls[title]!, "real", title) : afterCut;
    const both = Promise.all([afterCut, afterOutage]);
    checks.push(both.then(([short, long]) => judge(`${name}, ${where}, ${title}`, short, long)));
    if (isShortened) await afterCut;
  }
  await Promise.all(checks);
  await Promise.all([cut.end(), real.end()]);
  return made;
}

function talliesOf(made: readonly Made[]): Record<Operation, Tally> {
  const tallyOf = (wanted: Operation): Tally => {
    const calls = made.filter(({ operation }) => operation === wanted);
    return {
      total: calls.length,
      faulted: calls.filter(({ isCut }) => isCut).length,
      seen: calls.filter(({ hasFailed }) => hasFailed).length,
    };
  };
  return { commit: tallyOf("commit"), write: tallyOf("write"), read: tallyOf("read") };
}

function isError(text: string): boolean {
  return !/^ok|^unknown no answer$/.test(text);
}

function judge(title: string, cut: Told, outage: Told): void {
  const instead = cut === outage ? "" : `, as an outage does after ${outage.ms} ms`;
  const line = `${title}: fails after ${cut.ms} ms${instead}`;
  if (isError(cut.text) && errorOf(cut.text) === errorOf(outage.text)) tally.passed(line);
  else tally.failed(line, `the cut gave:    ${cut.text}\nthe outage gave: ${outage.text}`);
}

/** An error without what differs between any two outages. */
function errorOf(text: string): string {
  return text
    .replace(/timed out after [\d.]+ m?s: .*/, "timed out")
    .replace(/\b(cut|real)\b/g, "")
    .replaceAll(/\d+/g, "#");
}

test.run();
