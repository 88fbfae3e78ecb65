/** Parses the flags that take a time. */
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { timestampOf } from "../../backup/node/times.ts";
import { refuse } from "./numbers.ts";

const EXPECTED =
  "a time with its zone, such as 2026-03-01T12:30:00Z, or a timestamp of the cluster's oracle, such as 445644800199491586";

export const parseTimestamp = (text: string): Timestamp => timestampOf(text) ?? refuse(EXPECTED);

export const parseTimestampOrLatest = (text: string): Timestamp | "latest" =>
  text === "latest" ? text : (timestampOf(text) ?? refuse(`${EXPECTED}, or latest`));
