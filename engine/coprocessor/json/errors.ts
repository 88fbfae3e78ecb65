/** The errors of JSON functions. Unlike invalid times, they never become warnings. */
import { SqlError } from "../types/errors.ts";

export const invalidText = (
  reason = "The document root must not be followed by other values.",
): SqlError => new SqlError(3140, `Invalid JSON text: ${reason}`);

export const invalidPath = (position: number): SqlError =>
  new SqlError(
    3143,
    `Invalid JSON path expression. The error is around character position ${position}.`,
  );

export const wildcardNotAllowed = (): SqlError =>
  new SqlError(
    3149,
    "In this situation, path expressions may not contain the * and ** tokens or an array range.",
  );

export const rootNotAllowed = (): SqlError =>
  new SqlError(3153, "The path expression '$' is not allowed in this context.");

export const tooDeep = (): SqlError =>
  new SqlError(3157, "The JSON document exceeds the maximum depth.");

export const nullKey = (): SqlError =>
  new SqlError(3158, "JSON documents may not contain NULL member names.");

export const keyTooLong = (): SqlError =>
  new SqlError(8129, "JSON object keys must be shorter than 65536 bytes");
