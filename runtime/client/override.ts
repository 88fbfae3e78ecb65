/**
 * Lets a host supply the clients that `connectRaw` and `connectTxn` return. `rutile/sim` uses it to
 * connect code that runs in a simulation to the simulated cluster.
 */
import type { RawClient } from "../../engine/client/raw-client.ts";
import type { TxnClient } from "../../engine/client/txn-client.ts";

export interface Clients {
  readonly raw: RawClient;
  readonly txn: TxnClient;
}

type Provider = (keyspace: string | undefined) => Clients | undefined;

let provider: Provider | undefined;

/** `provide` is called on each connect; it returns undefined to connect to a real cluster. */
export function overrideClients(provide: Provider): void {
  provider = provide;
}

export const overriddenClients: Provider = (keyspace) => provider?.(keyspace);
