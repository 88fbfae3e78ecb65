/**
 * A call that deletes data refuses every option that it would ignore: the caller may count on it to
 * spare keys, as with `after`, `limit` or `dryRun`.
 */
import { isAbsent } from "./arguments.ts";
import { ClientError } from "./errors.ts";
import { isRecord, isSignal } from "./options.ts";

/** `rules` has a field for each option of `call`. `OptionChecker` checks the values. */
export function refuseIgnored(call: string, options: unknown, rules: object): void {
  if (!isRecord(options) || isSignal(options)) return;
  for (const name of Object.keys(options)) {
    if (Object.hasOwn(rules, name) || isAbsent(options[name])) continue;
    const text = `${call} has no option ${JSON.stringify(name)}, so it has deleted nothing`;
    throw new ClientError("misuse", `${text}; its options are ${Object.keys(rules).join(", ")}`);
  }
}
