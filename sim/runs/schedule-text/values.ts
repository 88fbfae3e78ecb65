/** Checks the values of a schedule's text, so that a wrong edit is refused before the run. */
import type { Setting, StoredFaultEvent } from "../../base/decisions/schedule.ts";
import {
  type Check,
  having,
  isCount,
  isFlag,
  isNumber,
  isRecord,
  isText,
  listOf,
} from "../../base/plain-data.ts";
import type { Choice } from "../../base/random.ts";
import type { FieldKind } from "../../faults/definition.ts";
import { describeFault, EVENT_TYPES, eventFields } from "../../faults/fault-event.ts";
import { SETTINGS } from "../../kernel/knobs.ts";
import { CALM } from "../../network/network.ts";
import { formatValue, refuse, refuseName } from "./syntax.ts";

type Rule = readonly [check: Check, expected: string];

export const FIELD_KINDS: Readonly<Record<FieldKind, Rule>> = {
  text: [isText, "text in double quotes"],
  "optional flag": [(value) => value === undefined || isFlag(value), "true or false"],
  "optional text": [(value) => value === undefined || isText(value), "text in double quotes"],
  number: [isNumber, "a number"],
  flag: [isFlag, "true or false"],
  list: [Array.isArray, "a list in square brackets"],
  any: [(value) => value !== undefined, "a JSON value"],
};

export const isChoice: Check = (value) => isText(value) || isNumber(value) || isFlag(value);

const LATENCIES: ReadonlyMap<unknown, Check> = new Map([
  ["constant", having({ us: isCount })],
  ["uniform", having({ lowUs: isCount, highUs: isCount })],
  ["exponential", having({ minUs: isCount, meanUs: isCount })],
  ["heavy_tail", having({ minUs: isCount, scaleUs: isCount })],
]);
const isLatency: Check = (value) =>
  isRecord(value) && LATENCIES.get(value["type"])?.(value) === true;
const isLink: Check = (value) => Array.isArray(value) && value.length === 2 && value.every(isText);

/** Fields that have the same structure in every fault that has them. */
const STRUCTURED_FIELDS: ReadonlyMap<string, Rule> = new Map([
  ["links", [listOf(isLink), 'a list of links, such as [["store 1","pd 1"]]']],
  ["delay", [isLatency, 'a distribution, such as {"type":"uniform","lowUs":1,"highUs":900}']],
]);

const CHOICE: Rule = [isChoice, "a number, text, true or false"];
const AMOUNT: Rule = [(value) => isNumber(value) && Number(value) >= 0, "a number, at least 0"];
const COUNT: Rule = [isCount, "a whole number"];
const POSITIVE_COUNT: Rule = [
  (value) => isCount(value) && value !== 0,
  "a number that is whole and at least 1",
];
/** With 0, a server fails an assertion or makes no progress. */
const POSITIVE_SETTINGS = `blockBytes chunkBytes electionMs featureLevel heartbeatMs
  levelBytes levelZeroTables maxAppendBytes maxApplyBytes maxInflightBytes
  maxInflightMessages maxUncommittedBytes memoryBytes memtableBytes partitionBlocks
  placementCheckpointEntries readSliceWork restartInterval slots tableBytes tickMs`.split(/\s+/);
const POSITIVE: Rule = [(value) => isNumber(value) && Number(value) > 0, "a number above 0"];
const NODE_COUNT: Rule = [
  (value) => isCount(value) && value !== 0 && Number(value) <= 1000,
  "a whole number from 1 to 1000",
];
const isNetwork = having({
  latency: isLatency,
  loss: isCount,
  duplication: isCount,
  ordered: isFlag,
  bytesPerMs: isCount,
});

/** Workloads and faults have further settings. A replay reports those that it could not use. */
const SETTING_RULES: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ...Object.entries(SETTINGS).map(
    ([name, [usual]]) =>
      [name, isNumber(usual) ? AMOUNT : FIELD_KINDS[isFlag(usual) ? "flag" : "text"]] as const,
  ),
  ...POSITIVE_SETTINGS.map((name) => [name, POSITIVE] as const),
  ["idBatch", POSITIVE_COUNT],
  ["windowMs", COUNT],
  ["hosts", COUNT],
  ["stores", NODE_COUNT],
  ["members", NODE_COUNT],
  ["replicas", NODE_COUNT],
  ["network", [isNetwork, `an object such as ${JSON.stringify(CALM)}`]],
]);

function checked(name: string, value: unknown, [check, expected]: Rule): unknown {
  if (check(value)) return value;
  if (value === undefined) refuse(`${name} is missing; add ${name}= with ${expected}`);
  return refuse(`${formatValue(name)} must be ${expected}`);
}

export const checkedSetting = (name: string, value: unknown): Setting =>
  checked(name, value, SETTING_RULES.get(name) ?? CHOICE) as Setting;

export function checkedChoices(choices: Readonly<Record<string, unknown>>): Record<string, Choice> {
  for (const [name, value] of Object.entries(choices)) checked(name, value, CHOICE);
  return choices as Record<string, Choice>;
}

/** A flag that is left out is false, so that a fault can get new flags. */
export function checkedFault(
  type: string,
  given: Readonly<Record<string, unknown>>,
): StoredFaultEvent {
  const kinds = eventFields(type) ?? refuseName("fault", type, EVENT_TYPES);
  const unknown = Object.keys(given).find((name) => !Object.hasOwn(kinds, name));
  if (unknown !== undefined) refuseName("field", unknown, Object.keys(kinds));
  const event: StoredFaultEvent & Record<string, unknown> = { type, ...given };
  for (const [name, kind] of Object.entries(kinds)) {
    if (kind === "flag") event[name] ??= false;
    checked(name, event[name], STRUCTURED_FIELDS.get(name) ?? FIELD_KINDS[kind]);
  }
  try {
    describeFault(event, 0);
  } catch {
    refuse(`a list or object of this ${type} is malformed; copy its form from a saved schedule`);
  }
  return event;
}
