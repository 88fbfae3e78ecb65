/** Runs a read on a view, and turns a refusal or a damaged record into an error response. */
import type { KeyError } from "../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../storage/view.ts";
import type { Outcome } from "./outcome.ts";
import { MvccReader, type RecordDamage } from "./read/reader.ts";
import { keyErrorOf } from "./refusal.ts";

export interface Answer<Response> {
  /** The response's values are views of the stored bytes, not copies. */
  readonly response: Response;
  /** The damaged record that made the read fail. The response reports it too. */
  readonly damage: RecordDamage | undefined;
}

/** Runs `read` on `view`. `refuse` builds the method's error response. */
export function answer<Response>(
  view: KvView,
  refuse: (error: KeyError) => Response,
  read: (reader: MvccReader) => Outcome<Response>,
): Answer<Response> {
  const reader = new MvccReader(view);
  const outcome = read(reader);
  const { damage } = reader;
  if (damage !== undefined) {
    return { response: refuse(keyErrorOf({ type: "damaged", damage })), damage };
  }
  const response = outcome.ok ? outcome.value : refuse(keyErrorOf(outcome.refusal));
  return { response, damage: undefined };
}
