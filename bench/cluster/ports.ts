/**
 * Loopback ports for servers that start later, or restart. They lie below the range that the system
 * gives to outgoing connections, and above those that `fetch` refuses, of which 10080 is the last.
 */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";

const FIRST_PORT = 15_000;
const END_PORT = 32_700;
const MAX_ATTEMPTS = 1000;

export const freePort = (): Promise<number> => freePortRange(1);

export const freePorts = (count: number): Promise<number[]> =>
  Promise.all(Array.from({ length: count }, freePort));

/** The first of `count` consecutive ports. No caller gets one of them again while this one runs. */
export async function freePortRange(
  count: number,
  random: () => number = Math.random,
): Promise<number> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const first = FIRST_PORT + Math.floor(random() * (END_PORT - FIRST_PORT - count));
    let port = first;
    while (port < first + count && (await reserve(port)) && (await isFree(port))) port += 1;
    if (port === first + count) return first;
  }
  throw new Error(`found no ${count} consecutive free ports`);
}

/** The UDP port of the same number serves as a lock between processes, until this one exits. */
function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket("udp4").unref();
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind(port, "127.0.0.1", () => resolve(true));
  });
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
