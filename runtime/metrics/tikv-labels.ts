/** TiKV's labels for calls, such as `kv_get`. Rutile's released ones are the names of methods. */

const CALL_LABEL = /^(tikv_grpc_msg_\w+\{type=")(\w+)/gm;
const COMMAND_LABEL = /^(tikv_storage_command_total\{type=")(\w+)/gm;

/**
 * Relabels the calls in a page of Prometheus' text format. `commandOf` gives TiKV's name for the
 * storage command of a method, such as `get`, if it has one.
 */
export const withTikvLabels = (
  page: string,
  commandOf: (method: string) => string | undefined = () => undefined,
): string =>
  page
    .replace(CALL_LABEL, (_, head: string, method: string) => head + snakeCase(method))
    .replace(
      COMMAND_LABEL,
      (_, head: string, method: string) => head + (commandOf(method) ?? snakeCase(method)),
    );

/** `RawGetKeyTTL` is `raw_get_key_ttl`, and `KVPessimisticRollback` `kv_pessimistic_rollback`. */
const snakeCase = (name: string): string =>
  name.replace(/(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, "_").toLowerCase();
