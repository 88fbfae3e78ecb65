/**
 * Finds free ports below the range from which systems give ports to outgoing connections. So the
 * port of a killed node stays free until its restart.
 */
import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";
import { RunFailure } from "../failure.ts";
import { HOST } from "../relay/relay.ts";

const FIRST = 10_100;
const BLOCK = 20;
const BLOCKS = 240;
const ATTEMPTS = 100;

export interface Ports {
  next(): number;
  release(): void;
}

/** The first port of a block stays bound, so that another `rutile chaos` takes another block. */
export async function reservePorts(): Promise<Ports> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    let port = FIRST + BLOCK * randomInt(BLOCKS);
    const first = await bind(port);
    if (first === undefined) continue;
    const rest = await Promise.all(Array.from({ length: BLOCK - 1 }, (_, i) => bind(port + 1 + i)));
    for (const server of rest) server?.close();
    if (!rest.includes(undefined)) return { next: () => ++port, release: () => void first.close() };
    first.close();
  }
  throw new RunFailure(`found no ${BLOCK} free ports on ${HOST} from ${FIRST} on`);
}

const bind = (port: number): Promise<Server | undefined> =>
  new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.on("error", () => resolve(undefined)).listen(port, HOST, () => resolve(server));
  });
