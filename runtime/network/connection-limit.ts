/**
 * Keeps incoming connections below the limit on open files, so that a node can always open its
 * data files. gRPC and HTTP clients get only a share each: peers connect even when those are full.
 */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";

export type Protocol = "http2" | "http1" | "peer";

const SHARES: Readonly<Record<Protocol, number>> = { http2: 3 / 4, http1: 1 / 8, peer: 1 };
const MAX_CONNECTIONS = 65_536;
/** For systems without `/proc`: macOS's default, to which Node raises the soft limit. */
const ASSUMED_OPEN_FILES = 10_240;

export class ConnectionLimit {
  readonly #total: number;
  readonly #open: Record<Protocol, number> = { http2: 0, http1: 0, peer: 0 };
  /**
   * Connections whose protocol is not known yet, by local port, oldest first. The key is the remote
   * address, because TLS wraps sockets.
   */
  readonly #pending = new Map<number | undefined, Map<string, Socket>>();

  constructor(openFiles: number = openFilesLimit()) {
    this.#total = Math.min(MAX_CONNECTIONS, Math.floor(openFiles / 2));
  }

  /**
   * Counts a new TCP connection. Over the limit, returns one to close: the oldest pending one of
   * the busiest port, so that a flood on the client port spares the status port.
   */
  accepted(socket: Socket): Socket | undefined {
    const key = keyOf(socket);
    const pending = this.#pending.get(socket.localPort) ?? new Map<string, Socket>();
    this.#pending.set(socket.localPort, pending.set(key, socket));
    socket.once("close", () => {
      if (pending.get(key) === socket) pending.delete(key);
    });
    const { http2, http1, peer } = this.#open;
    if (this.#pendingCount() + http2 + http1 + peer <= this.#total) return undefined;
    const busiest = [...this.#pending.values()].reduce((a, b) => (b.size > a.size ? b : a));
    const [[oldestKey, oldest] = [key, socket]] = busiest;
    busiest.delete(oldestKey);
    return oldest;
  }

  /** Counts a connection for its protocol. False if that protocol's share is used up. */
  admit(socket: Socket, protocol: Protocol): boolean {
    this.#pending.get(socket.localPort)?.delete(keyOf(socket));
    if (this.#open[protocol] >= this.#total * SHARES[protocol]) return false;
    this.#open[protocol] += 1;
    socket.once("close", () => (this.#open[protocol] -= 1));
    return true;
  }

  describe(): string {
    const { http2, http1, peer } = this.#open;
    const counts = `${http2} gRPC, ${http1} HTTP, ${peer} peers, ${this.#pendingCount()} pending`;
    return `too many connections (${counts}); the limit follows ulimit -n`;
  }

  #pendingCount(): number {
    return [...this.#pending.values()].reduce((sum, { size }) => sum + size, 0);
  }
}

const keyOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

function openFilesLimit(): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"));
    return Number(limit?.[1] ?? ASSUMED_OPEN_FILES);
  } catch {
    return ASSUMED_OPEN_FILES;
  }
}
