/**
 * Finds free ports below the range from which systems give ports to outgoing connections. So the
 * port of a killed node stays free until its restart.
 */
import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";
import { RunFailure } from "../failure.ts";
import { HOST } from "../relay/relay.ts";

const FIRST = 10_100;
/** Enough for three members of PD, four stores with their relays, and TiDB. */
const BLOCK = 24;
const BLOCKS = 200;
const ATTEMPTS = 100;

export interface Ports {
  next(): number;
  release(): void;
}

/**
 * The first port of a block stays bound, so that another run takes another block. `fixed` has the
 * user's ports by their flags. They must be free, and the block does not include them.
 */
export async function reservePorts(
  fixed: Readonly<Record<string, number | undefined>> = {},
): Promise<Ports> {
  for (const [flag, port] of Object.entries(fixed))
    if (port !== undefined) await checkFree(port, flag);
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    let port = FIRST + BLOCK * randomInt(BLOCKS);
    if (Object.values(fixed).some((one = 0) => one >= port && one < port + BLOCK)) continue;
    const first = await bind(port);
    if (first === undefined) continue;
    const rest = await Promise.all(Array.from({ length: BLOCK - 1 }, (_, i) => bind(port + 1 + i)));
    for (const server of rest) server?.close();
    if (!rest.includes(undefined)) return { next: () => ++port, release: () => void first.close() };
    first.close();
  }
  throw new RunFailure(`found no ${BLOCK} free ports on ${HOST} from ${FIRST} on`);
}

/** Another cluster at that port would answer the program, and might lose its data to the tests. */
async function checkFree(port: number, flag: string): Promise<void> {
  const server = await bind(port);
  if (server === undefined)
    throw new RunFailure(
      `cannot listen at ${HOST}:${port}. Stop the server that has this port, or choose another ${flag}`,
    );
  await new Promise((resolve) => server.close(resolve));
}

const bind = (port: number): Promise<Server | undefined> =>
  new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.on("error", () => resolve(undefined)).listen(port, HOST, () => resolve(server));
  });
