/** Builds the clients without running them, so that `.ci/run` can do it beside other tests. */
import { buildJava, findClients } from "./real-client.ts";

await findClients();
await buildJava("java-cdc");
