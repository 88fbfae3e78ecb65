/**
 * Five small applications with four bugs each, which measure how well a user's property test finds
 * a user's bugs. A model wrote them from the manual of 0.7.0 and from excerpts of public reports,
 * without seeing the simulator or running the bugs. Do not tune them to the simulator.
 */
import type { Application } from "./application.ts";
import { booking } from "./booking.ts";
import { directory } from "./directory.ts";
import { payments } from "./payments.ts";
import { projection } from "./projection.ts";
import { scheduler } from "./scheduler.ts";

export type { Application, Bug } from "./application.ts";

export const APPLICATIONS: readonly Application[] = [
  payments,
  booking,
  scheduler,
  directory,
  projection,
];
