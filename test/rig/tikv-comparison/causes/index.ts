/** All accepted causes. A test keeps their names equal to those in the manual's table. */
import type { Difference } from "../differences.ts";
import type { Cause } from "./cause.ts";
import { FIELD_CAUSES } from "./fields.ts";
import { HTTP_CAUSES } from "./http.ts";
import { LIMIT_CAUSES } from "./limits.ts";
import { PLACEMENT_CAUSES } from "./placement.ts";
import { TRANSACTION_CAUSES } from "./transactions.ts";

export const CAUSES: readonly Cause[] = [
  ...FIELD_CAUSES,
  ...TRANSACTION_CAUSES,
  ...LIMIT_CAUSES,
  ...PLACEMENT_CAUSES,
  ...HTTP_CAUSES,
];

export const causeOf = (difference: Difference): Cause | undefined =>
  CAUSES.find(({ explains }) => explains(difference));
