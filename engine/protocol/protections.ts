/** How a node records that it has allowed for a client's trait, which TiKV would not have done. */
import type { LogEffect } from "../base/log.ts";
import type { Traits } from "./clients.ts";

/** `rutile chaos` finds the lines by this message. */
export const PROTECTED = "protected a client from its own defect";

/** Begins the message with which a store fails a scan that its client would get wrong. */
export const INCOMPLETE_SCAN = "the scan would be incomplete";

/** The runtime writes it at most once a minute for each trait. */
export const protectionLog = (trait: keyof Traits): LogEffect => ({
  type: "log",
  level: "info",
  message: PROTECTED,
  fields: { trait },
});
