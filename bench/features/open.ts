/** Opens a target. A process loads only the library of its own system. */
import type { Shape } from "./orders.ts";
import type { Keys, RutileTarget, Table, Target } from "./target.ts";

export async function openTable(target: Target, shape: Shape): Promise<Table> {
  if (target.type === "sqlite") return (await import("./sqlite.ts")).sqliteTable(target, shape);
  if (target.type === "postgres")
    return (await import("./postgres.ts")).postgresTable(target, shape);
  return (await import("./rutile.ts")).rutileTable(target as RutileTarget, shape);
}

export async function openKeys(target: Target): Promise<Keys> {
  if (target.type === "etcd") return (await import("./etcd.ts")).etcdKeys(target.address);
  return (await import("./rutile.ts")).rutileKeys(target as RutileTarget);
}
