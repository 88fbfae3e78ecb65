/** The class of every HTTP route. A route that is not covered here is refused. */
import type { CallerClass } from "../../engine/access/authorize.ts";

const words = (text: string): readonly string[] => text.trim().split(/\s+/);

/** `GET` of exactly these paths. */
const READS: ReadonlyMap<string, CallerClass> = new Map([
  // Probes, metrics, and the list by which tools find the leader. A supervisor has no policy.
  ...words(`
    /status /ready /metrics /health /pd/ping /pd/api/v2/ready /pd/api/v2/readyz
    /pd/api/v1/ping /pd/api/v1/members`).map((path) => [path, "anyone"] as const),
  ...words(`
    /pd/api/v1/version /pd/api/v1/status /pd/api/v1/health /pd/api/v1/leader
    /pd/api/v1/cluster /pd/api/v1/min-resolved-ts /pd/api/v1/min-resolved-ts/*`).map(
    (path) => [path, "user"] as const,
  ),
]);

/** Every other method and path at or below these is for administrators. */
const ADMIN_RESOURCES: readonly string[] = [
  ...words("/config /dashboard /recovery"),
  ...words(`
    admin checker cluster config feature-level gc hotspot labels leader members operators
    permissions region regions scheduler-config schedulers stats store stores`).map(
    (name) => `/pd/api/v1/${name}`,
  ),
  ...words("affinity-groups gc keyspaces").map((name) => `/pd/api/v2/${name}`),
];

/** `route` is a key of `Routes`, such as `/metrics` or `DELETE /pd/api/v1/store/*`. */
export function routeClass(route: string): CallerClass | undefined {
  const path = route.slice(route.indexOf("/"));
  const isAdmin = ADMIN_RESOURCES.some((one) => path === one || path.startsWith(`${one}/`));
  return READS.get(route) ?? (isAdmin ? "admin" : undefined);
}
