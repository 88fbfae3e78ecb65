/** The body of `partitions.test.ts`. Arguments: a directory, the seed and the number of rounds. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import seedrandom from "seedrandom";
import { waitFor } from "../../../../bench/cluster/processes.ts";
import { connectRaw, connectTxn } from "../../../../client/index.ts";
import { makeCertificates } from "../../runtime/certificates.ts";
import { ENDPOINTS, HOSTS, TlsCluster } from "./cluster.ts";
import { LIST_PREFIXES, Lists } from "./lists.ts";
import { type Fault, faultsOf } from "./nemesis.ts";
import { REGISTER_PREFIXES, Registers } from "./registers.ts";
import { type Draw, nowUs } from "./workload.ts";

const PREFIXES = [...REGISTER_PREFIXES, ...LIST_PREFIXES];
const CLIENTS_PER_KIND = 4;
const THINK_MS = 60;
/** Longer than an election and a lease. */
const MIN_FAULT_MS = 3000;

const [directory = "", seed = "", rounds = ""] = process.argv.slice(2);
process.env["TMPDIR"] = directory;
const cluster = new TlsCluster(directory, await makeCertificates("client", HOSTS));
for (const host of HOSTS) cluster.start(host);
await cluster.replicated();
await cluster.split(PREFIXES.slice(1));

const [registers, lists] = [new Registers(), new Lists()];
const rawClient = () => connectRaw(ENDPOINTS, { tls: cluster.tls }).client;
const txnClient = () => connectTxn(ENDPOINTS, { tls: cluster.tls }).client;
const auditor = txnClient();
const stop = new AbortController();
// Each client has its own region cache, so a reader can stay with a deposed leader.
const clients = Array.from({ length: CLIENTS_PER_KIND }, (_, i) => {
  const [reader, writer, txn] = [rawClient(), rawClient(), txnClient()];
  const prefix = REGISTER_PREFIXES[i % REGISTER_PREFIXES.length]!;
  return [
    repeat(`reader${i}`, (name) => registers.read(reader, name, prefix)),
    repeat(`writer${i}`, (name, draw) =>
      draw(4) === 0 ? registers.put(writer, name, prefix) : registers.swap(writer, name, prefix),
    ),
    repeat(`txn${i}`, (name, draw) => lists.transact(txn, name, draw)),
  ];
}).flat();

await progress("before the faults");
const drawFault = streamOf("nemesis");
for (let round = 0; round < Number(rounds); round++) {
  const faults = [...faultsOf(cluster)];
  while (faults.length > 0) await inject(faults.splice(drawFault(faults.length), 1)[0]!);
  await lists.findCommits(auditor);
}
stop.abort();
await Promise.all(clients);
const anomalies = [...(await registers.check(rawClient())), ...(await lists.check(auditor))];
console.log(`${registers.summary()}\n${lists.summary()}`);
console.log(anomalies.slice(0, 10).join("\n") || "no anomaly");
process.exit(anomalies.length === 0 ? 0 : 1);

function streamOf(name: string): Draw {
  const random = seedrandom(`${seed}/${name}`);
  return (bound) => Math.floor(random() * bound);
}

async function repeat(
  name: string,
  operation: (name: string, draw: Draw) => Promise<void>,
): Promise<void> {
  const draw = streamOf(name);
  while (!stop.signal.aborted) {
    await operation(name, draw);
    await sleep(draw(THINK_MS));
  }
}

async function inject(fault: Fault): Promise<void> {
  const store = await cluster.regionLeader(PREFIXES[drawFault(PREFIXES.length)]!);
  const member = await cluster.placementLeader();
  const end = await fault.inject({ store, member });
  const [during] = fault.isTolerated
    ? await Promise.all([progress(`during "${fault.name}"`), sleep(MIN_FAULT_MS)])
    : [];
  end();
  const after = await progress(`after "${fault.name}"`);
  console.log(`${fault.name} (${store}, ${member}): all regions written after ${during ?? after}`);
  for (const [host, node] of cluster.processes) assert.ok(node.alive(), `${host} has exited`);
}

/** Waits until a write that began after this call has succeeded in every region. */
async function progress(when: string): Promise<string> {
  const sinceUs = nowUs();
  for (const prefix of PREFIXES) {
    await waitFor(`a write to ${prefix} succeeds ${when}`, 60_000, () =>
      Promise.resolve(
        (registers.writtenUs.get(prefix) ?? lists.writtenUs.get(prefix) ?? 0) > sinceUs,
      ),
    );
  }
  return `${((nowUs() - sinceUs) / 1e6).toFixed(1)} s`;
}
