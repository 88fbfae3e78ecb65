/** etcd's errors. Its clients recognise them by their exact text. */
import * as status from "../../protocol/status.ts";

export interface EtcdError {
  readonly type: "refuse";
  readonly code: number;
  readonly message: string;
}

const error = (code: number, text: string): EtcdError => ({
  type: "refuse",
  code,
  message: `etcdserver: ${text}`,
});

export const invalid = (text: string): EtcdError => error(status.INVALID_ARGUMENT, text);
export const outOfRange = (text: string): EtcdError => error(status.OUT_OF_RANGE, text);
export const exhausted = (text: string): EtcdError => error(status.RESOURCE_EXHAUSTED, text);

export const COMPACTED: EtcdError = outOfRange("mvcc: required revision has been compacted");
export const FUTURE: EtcdError = outOfRange("mvcc: required revision is a future revision");
export const DUPLICATE_KEY: EtcdError = invalid("duplicate key given in txn request");
export const NO_KEY: EtcdError = invalid("key is not provided");
export const NO_LEASE: EtcdError = error(status.NOT_FOUND, "requested lease not found");
export const LEASE_EXISTS: EtcdError = error(status.FAILED_PRECONDITION, "lease already exists");
export const NO_LEADER: EtcdError = error(status.UNAVAILABLE, "no leader");
export const LEADER_CHANGED: EtcdError = error(status.UNAVAILABLE, "leader changed");

export const isError = (value: object): value is EtcdError => "code" in value;
