/** The body of `zones.test.ts`. Arguments: a directory, and `short` or `long`. */
import assert from "node:assert/strict";
import { printTable } from "../../../../bench/measure.ts";
import { connectTxn } from "../../../../client/index.ts";
import { FAR_ZONE, ZoneCluster } from "./cluster.ts";
import { loseZone } from "./loss.ts";
import { countRoundTrips, WRITTEN } from "./round-trips.ts";

const ROUND_TRIP_MS = 30;

const FORMS = {
  short: {
    storeSettings: '[resolved-ts]\nadvance-ts-interval = "1s"\n',
    samples: 0,
    idleMs: 0,
    lostMs: 0,
  },
  // The pause is long enough for a region to hibernate.
  long: {
    storeSettings: "",
    samples: 40,
    idleMs: 10_000,
    lostMs: 30_000,
  },
};

const [directory = "", name] = process.argv.slice(2);
const form = name === "long" ? FORMS.long : FORMS.short;
const cluster = new ZoneCluster(directory);
await cluster.start(form.storeSettings);
const home = await cluster.gatherLeaders();
cluster.relay.clientZone = home;
const { client } = connectTxn(cluster.endpoints);
await client.transaction((transaction) => transaction.put(...WRITTEN));
const past = await client.timestamp();

cluster.relay.roundTripMs = ROUND_TRIP_MS;
const rows: string[][] = [];
for (const zone of [home, FAR_ZONE])
  rows.push(...(await countRoundTrips(cluster, zone, past, form)));
console.log(`times are with ${ROUND_TRIP_MS} ms for a round trip; the leaders are in zone ${home}`);
printTable(["operation", "client", "round trips", "least ms", "median ms", "after idling"], rows);

await loseZone(cluster, form.lostMs);
for (const node of cluster.processes) assert.ok(node.alive(), `${node.name} has exited`);
console.log("no anomaly");
process.exit(0);
