/**
 * Builds the clients without running them, so that CI can do it beside other tests. An argument
 * selects clients by part of their name.
 */
import { buildJava, findClients } from "./real-client.ts";

const wanted = process.argv[2] ?? "";
await findClients((name) => name.includes(wanted));
if (wanted === "") await buildJava("java-cdc");
