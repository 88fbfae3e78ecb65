/** The fields of a step that are visible to the resolver. */
import type { Uses } from "../context.ts";
import type { TimestampsTurn } from "../timestamps/turn.ts";
import type { Resolver } from "./state.ts";

export interface ResolverTurn extends Uses<TimestampsTurn> {
  resolver: Resolver;
}
