/** TiKV's labels for calls, such as `kv_get`. Rutile's released ones are the names of methods. */

const CALL_LABEL = /^(tikv_grpc_msg_\w+\{type=")(\w+)/gm;

/** Relabels the calls in a page of Prometheus' text format. */
export const withTikvLabels = (page: string): string =>
  page.replace(CALL_LABEL, (_, head: string, method: string) => head + snakeCase(method));

/** `RawGetKeyTTL` is `raw_get_key_ttl`, and `KVPessimisticRollback` `kv_pessimistic_rollback`. */
const snakeCase = (name: string): string =>
  name.replace(/(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, "_").toLowerCase();
