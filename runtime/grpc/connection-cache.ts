/**
 * One connection for each address. A connection that may lead to the wrong node is replaced, and is
 * closed when its calls have ended, so that none of them loses its answer.
 */

/** While a name leads to the wrong node, it is resolved again only this often. */
export const MIN_CONNECTION_MS = 250;

export interface Cached<Connection> {
  readonly connection: Connection;
  /** Call this once for each `acquire`, when the call has ended. */
  readonly release: () => void;
}

interface Entry<Connection> extends Cached<Connection> {
  readonly openedMs: number;
  calls: number;
  isSuspect: boolean;
}

export class ConnectionCache<Connection extends { close(): void }> {
  readonly #open: (address: string) => Connection;
  readonly #current = new Map<string, Entry<Connection>>();
  readonly #replaced = new Set<Entry<Connection>>();

  constructor(open: (address: string) => Connection) {
    this.#open = open;
  }

  acquire(address: string): Cached<Connection> {
    let entry = this.#current.get(address) ?? this.#add(address);
    if (entry.isSuspect && performance.now() - entry.openedMs >= MIN_CONNECTION_MS) {
      if (entry.calls === 0) entry.connection.close();
      else this.#replaced.add(entry);
      entry = this.#add(address);
    }
    entry.calls += 1;
    return entry;
  }

  reconnect(address: string): void {
    const entry = this.#current.get(address);
    if (entry !== undefined) entry.isSuspect = true;
  }

  /** Closes the connections to all other addresses. */
  retain(isKept: (address: string) => boolean): void {
    for (const [address, { connection }] of this.#current)
      if (!isKept(address) && this.#current.delete(address)) connection.close();
  }

  /** Cancels the calls in progress. */
  close(): void {
    this.retain(() => false);
    for (const entry of this.#replaced) this.#closeIfReplaced(entry);
  }

  #closeIfReplaced(entry: Entry<Connection>): void {
    if (this.#replaced.delete(entry)) entry.connection.close();
  }

  #add(address: string): Entry<Connection> {
    const entry: Entry<Connection> = {
      connection: this.#open(address),
      openedMs: performance.now(),
      calls: 0,
      isSuspect: false,
      release: () => {
        if (--entry.calls === 0) this.#closeIfReplaced(entry);
      },
    };
    this.#current.set(address, entry);
    return entry;
  }
}
