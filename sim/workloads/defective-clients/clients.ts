/** What the stories of the clients with traits share. */
import type { KeyMode } from "../../../engine/base/keyspace.ts";
import {
  type ClientHeaders,
  recognizeClient,
  type Traits,
} from "../../../engine/protocol/clients.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { type CheckName, checkName } from "../../checkers/verdict.ts";
import type { Caller } from "../calls.ts";

export const CHECK: CheckName = checkName("protected clients");

const GZIP = { "grpc-accept-encoding": "gzip" };
const traitsOf = (headers: ClientHeaders): Traits => recognizeClient(headers).traits;

export const PYTHON: Traits = traitsOf({ "user-agent": "tonic/0.10.2" });
/** `surrealdb-tikv-client`: it resolves locks as Python does, and scans as Rust does. */
export const FORK: Traits = traitsOf({ "user-agent": "tonic/0.14.2" });
export const RUST: Traits = traitsOf({ "user-agent": "tonic/0.10.2", ...GZIP });
/** A client with the headers of a later Rust client, whose scan without an end is correct. */
export const LATER_RUST: Traits = traitsOf({ "user-agent": "tonic/0.12.3", ...GZIP });
export const JAVA: Traits = traitsOf({ "user-agent": "grpc-java-netty/1.48.0", ...GZIP });
export const ALL_TRAITS: readonly Traits[] = [PYTHON, FORK, RUST, LATER_RUST, JAVA];

export interface Stage extends Caller {
  /** A client without traits, which writes the data and reads the outcome. */
  readonly cluster: Cluster;
  readonly txn: TxnClient;
  /** The same cluster, for calls that have these traits. */
  clusterOf(traits: Traits, mode?: KeyMode): Cluster;
}
