/** The accepted differences in the gRPC calls of the placement driver. */
import { INVALID_ARGUMENT, UNKNOWN } from "../../../../engine/protocol/status.ts";
import type { Difference } from "../differences.ts";
import { isCallOf, magnitudeOf } from "../history.ts";
import { type Cause, fieldAt, has, isTitled } from "./cause.ts";

export const PLACEMENT_CAUSES: readonly Cause[] = [
  { name: "pd-refusal", explains: refusesInOtherForm },
  {
    name: "inverted-lookup",
    explains: ({ step, replies }) =>
      isTitled(step, "ScanRegions of an inverted range") &&
      replies.rutile["status"] === INVALID_ARGUMENT,
  },
  {
    name: "split-done",
    explains: ({ step, tikv, replies }) =>
      isTitled(step, "SplitRegions again", "SplitRegions without keys") &&
      tikv === undefined &&
      replies.rutile["finishedPercentage"] === 100,
  },
  {
    name: "safe-point-ahead",
    explains: ({ step, replies }) =>
      isTitled(step, "UpdateServiceGCSafePoint ahead of the oracle") &&
      has(replies.rutile, "header.error"),
  },
  { name: "service-minimum", explains: namesTransactionSafePoint },
  {
    name: "barrier",
    explains: ({ step, tikv, rutile }) =>
      isTitled(step, "UpdateGCSafePoint past a service", "GetGCSafePoint past a service") &&
      tikv === "t0+25" &&
      rutile === "t0+20",
  },
  {
    name: "keyspace-gc",
    explains: ({ path, tikv, rutile }) =>
      /^keyspaces?\.config\.gc_management_type$/.test(path) &&
      tikv === undefined &&
      rutile === "keyspace_level",
  },
  { name: "pd-details", explains: differsInDetail },
];

function refusesInOtherForm({ step, replies: { tikv, rutile } }: Difference): boolean {
  if (step.kind !== "pd") return false;
  if (isTitled(step, "ScatterRegion of a list with no region"))
    return tikv["status"] === UNKNOWN && has(rutile, "failedRegionsId");
  const isUnknownError =
    tikv["status"] === UNKNOWN || fieldAt(tikv, "header.error.type") === "UNKNOWN";
  return isUnknownError && rutile["status"] === INVALID_ARGUMENT;
}

/** The transaction safe point is never above the lowest service. */
function namesTransactionSafePoint({ step, replies: { tikv, rutile } }: Difference): boolean {
  return (
    isCallOf(step, "UpdateServiceGCSafePoint") &&
    has(tikv, "serviceId") &&
    rutile["serviceId"] === "gc_worker" &&
    has(rutile, "minSafePoint") &&
    magnitudeOf(rutile["minSafePoint"]) <= magnitudeOf(tikv["minSafePoint"])
  );
}

function differsInDetail({ step, path, tikv, rutile, parents }: Difference): boolean {
  if (step.kind !== "pd") return false;
  if (/^stores?\.version$/.test(path)) return rutile === "8.5.0";
  if (/^stores?\.nodeState$/.test(path)) return tikv === undefined && rutile === "Serving";
  if (/^stores?\.peerAddress$/.test(path)) return rutile === undefined;
  if (/^keyspaces?\.(createdAt|stateChangedAt)$/.test(path))
    return parents.rutile["name"] === "DEFAULT";
  const isExtra = isCallOf(step, "AllocID")
    ? path === "count"
    : isCallOf(step, "LoadGlobalConfig") && path === "revision";
  return isExtra && tikv === undefined;
}
