/**
 * Compares, for each client and call, the error after a cut of `rutile chaos` with the error after
 * a real outage, in which every repeat loses its connection until the client gives up. The real
 * outages take up to 90 s, and all run at once. Arguments select clients by part of their name.
 */
import { Cluster } from "../../chaos/cluster/cluster.ts";
import { choiceOf, type Fault } from "../../chaos/faults/choices.ts";
import type { Draw } from "../../chaos/faults/draws.ts";
import { Injector } from "../../chaos/faults/injector.ts";
import { Targets } from "../../chaos/faults/traffic/targets.ts";
import { Transactions } from "../../chaos/faults/traffic/transactions.ts";
import { Workspace } from "../../chaos/processes/workspace.ts";
import { type Intercept, LOST } from "../../chaos/relay/exchange.ts";
import { type Call, type Tested, testedClients } from "./callers.ts";
import { createTally } from "./tally.ts";

/** What a program was told, and after what time. */
interface Told {
  readonly text: string;
  readonly ms: number;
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

const tally = createTally();
const workspace = new Workspace();
const cluster = new Cluster(workspace);
const injector = new Injector(cluster, () => undefined);
const targets = new Targets(new Transactions());
/** The keys whose call has had its fault, and the transactions that are in a real outage. */
const faulted = new Set<string>();
const cutOff = new Set<object>();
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
const intercept: Intercept = async (exchange) => {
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

try {
  const clients = await testedClients(process.argv.slice(2), tally);
  await cluster.open({ stores: 1, members: 1 }, intercept);
  injector.start(draw);
  await Promise.all(clients.map(compare));
} finally {
  await cluster.close();
  workspace.clear();
}
tally.end();

/** A broken stream fails all its calls, so the outages have a client of their own. */
async function compare({ name, language, connect }: Tested): Promise<void> {
  const [cut, real] = await Promise.all([connect(cluster.pd), connect(cluster.pd)]);
  const timed = async (call: Call, prefix: string, title: string): Promise<Told> => {
    const startMs = performance.now();
    const text = await call(`${prefix}/${++keys}/${/get|scan/.test(title) ? "read" : "write"}`);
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
    checks.push(both.then(([short, long]) => judge(`${name}, ${title}`, short, long)));
    if (isShortened) await afterCut;
  }
  await Promise.all(checks);
  await Promise.all([cut.end(), real.end()]);
}

function judge(title: string, cut: Told, outage: Told): void {
  const instead = cut === outage ? "" : `, as an outage does after ${outage.ms} ms`;
  const line = `${title}: fails after ${cut.ms} ms${instead}`;
  const isError = !/^ok|^unknown no answer$/.test(cut.text);
  if (isError && errorOf(cut.text) === errorOf(outage.text)) tally.passed(line);
  else tally.failed(line, `the cut gave:    ${cut.text}\nthe outage gave: ${outage.text}`);
}

/** An error without what differs between any two outages. */
function errorOf(text: string): string {
  return text
    .replace(/timed out after [\d.]+ m?s: .*/, "timed out")
    .replace(/\b(cut|real)\b/g, "")
    .replaceAll(/\d+/g, "#");
}
