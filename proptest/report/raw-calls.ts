/** Records the calls of a raw client. A write is recorded when it begins, as it may never end. */
import type { Key } from "../../engine/base/bytes.ts";
import { keyOf } from "../../client/core/bytes.ts";
import type { RawClient, Swap } from "../../client/core/raw/raw-client.ts";
import { captureStack } from "../callers.ts";
import { type Activity, copyOf } from "./activity.ts";
import { noting, recordReads } from "./reads.ts";
import type { Recording } from "./recording.ts";
import { argumentText, valueText } from "./text.ts";

/** The methods that write, with the number of arguments before their options. */
const WRITES = {
  put: 2,
  batchPut: 1,
  delete: 1,
  batchDelete: 1,
  deleteRange: 2,
  compareAndSwap: 3,
};

/** `given` is a key, or a list of keys or pairs. The call itself refuses anything else. */
const keysIn = (given: unknown): Key[] =>
  (given instanceof Map ? [...given.keys()] : [given].flat())
    .map((item: unknown) => [item].flat()[0])
    .flatMap((key) => (typeof key === "string" || key instanceof Uint8Array ? [keyOf(key)] : []));

export function recordRawClient(recording: Recording, process: string, client: RawClient): void {
  const begin = (): Activity => recording.begin("raw call", process, client, captureStack());
  recordReads(recording, client, begin);
  for (const [method, count] of Object.entries(WRITES)) {
    recording.wrap<unknown[], Swap | undefined>(client, method, async (proceed, ...args) => {
      const activity = begin();
      const call = `${method}(${args.slice(0, count).map(argumentText).join(", ")})`;
      let result = " is not acknowledged";
      recording.add(activity, { type: "remark", text: () => call + result, keys: keysIn(args[0]) });
      const swap = await noting(recording, activity, method, proceed(...args));
      result =
        swap?.swapped === false
          ? ` did not swap: it found ${valueText(copyOf(swap.previous))}`
          : "";
      recording.setState(activity, "ended");
      return swap;
    });
  }
}
