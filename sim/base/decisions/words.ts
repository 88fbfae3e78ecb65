/** Describes the decisions of a schedule as text. */
import { describeLatency } from "../latency.ts";
import { seconds } from "../trace/trace.ts";
import { isKey } from "./choices.ts";
import type { PlannedDelivery, PlannedOperation, Setting } from "./schedule.ts";
import { operationName } from "../labels.ts";

/** The operation's client, kind, keys, other choices and outcomes. */
export function wordsOfOperation(operation: PlannedOperation, scenario = ""): string {
  const { client, number, choices = {}, outcomes = [] } = operation;
  const { kind = "", ...others } = choices;
  const entries = Object.entries(others);
  const keys = entries.filter(([name]) => isKey(name)).map(([, value]) => value);
  const how = entries
    .filter(([name, value]) => !isKey(name) && value !== false && value !== 0)
    .map(([name, value]) => (value === true ? name : `${name} ${value}`));
  const what = [operationName(String(kind), scenario), ...new Set(keys)].join(" ").trim();
  const told = what === "" ? "" : `: ${what}${how.length === 0 ? "" : ` (${how.join(", ")})`}`;
  const end = outcomes.length === 0 ? "" : `, ${outcomes.join(" and ")}`;
  return `${client} runs operation ${number}${told}${end}`;
}

export function wordsOfDelivery({ lane, number, held, delays }: PlannedDelivery): string {
  const [, link = "", type = ""] = /^net\/([^/]*)\/(.*)$/.exec(lane) ?? [];
  const late = delays.map((us) => `${us / 1000} ms`).join(" and ");
  const what = delays.length === 0 ? "is lost" : `comes after ${late}${held ? ", held back" : ""}`;
  return `message ${number} of type ${type}, ${link.replace(">", " to ")}, ${what}`;
}

export function wordsOfSetting(name: string, setting: Setting): string {
  const percent = (millionths: number): string => `${millionths / 10_000} %`;
  if (typeof setting === "number" && name.startsWith("buggify/")) {
    return `${name}: at ${percent(setting)} of its chances`;
  }
  if (typeof setting !== "object") return `${name}: ${setting}`;
  const { latency, loss, duplication, ordered, bytesPerMs } = setting;
  const phrases = [
    `messages take ${describeLatency(latency)}`,
    ...(loss > 0 ? [`${percent(loss)} are lost`] : []),
    ...(duplication > 0 ? [`${percent(duplication)} are duplicated`] : []),
    ...(ordered ? [] : ["in any order"]),
    ...(bytesPerMs > 0 ? [`${bytesPerMs} bytes in ${seconds(1000)}`] : []),
  ];
  return `${name}: ${phrases.join(", ")}`;
}
