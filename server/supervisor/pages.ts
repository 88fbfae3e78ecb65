/** The status port of a node with several stores: their pages, joined. */
import { Registry } from "prom-client";
import { type Answer, json, type Page, type Routes, text } from "../../runtime/http/server.ts";
import { familiesIn } from "../../runtime/metrics/families.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import type { StoreProcess } from "./store-process.ts";

const LABEL = "store_index";

export function nodeRoutes(stores: readonly StoreProcess[]): Routes {
  const registry = supervisorMetrics(stores);
  const pagesOf = (target: string): Promise<(Page | undefined)[]> =>
    Promise.all(stores.map((store) => store.page(target)));
  const metrics: Answer = async (_, query) => {
    const labels = query.get("labels");
    if (labels !== null && labels !== "tikv") return text('labels must be "tikv"\n', 400);
    const pages = await pagesOf(labels === null ? "/metrics" : "/metrics?labels=tikv");
    const joined = joinMetrics(pages.map((page) => (page?.status === 200 ? page.body : "")));
    return {
      status: 200,
      type: registry.contentType,
      body: `${await registry.metrics()}\n${joined}`,
    };
  };
  return new Map<string, Answer>([
    ["/status", async () => statusPage(stores, await pagesOf("/status"))],
    ["/ready", async () => readyPage(stores, await pagesOf("/ready"))],
    ["/metrics", metrics],
  ]);
}

/**
 * Fails until each store has started or failed to, and while a running one does not answer. A store
 * that is down does not count, because restarting the whole node would not help it.
 */
function statusPage(stores: readonly StoreProcess[], pages: readonly (Page | undefined)[]): Page {
  const own = pages.map((page) => page?.value as { regions: number; leaders: number } | undefined);
  const isLive = stores.every(
    ({ state, hasStarted }, i) =>
      hasStarted !== undefined && (state !== "running" || own[i] !== undefined),
  );
  const sum = (field: "regions" | "leaders"): number =>
    own.reduce((total, status) => total + (status?.[field] ?? 0), 0);
  const status = {
    name: "Rutile",
    version: RUTILE_VERSION,
    regions: sum("regions"),
    leaders: sum("leaders"),
    stores: stores.map(({ index, state, pid, restarts, lastExit }) => ({
      index,
      state,
      pid: pid ?? null,
      restarts,
      last_exit: lastExit ?? null,
      status: own[index] ?? null,
    })),
  };
  return json(status, isLive ? 200 : 503);
}

function readyPage(stores: readonly StoreProcess[], pages: readonly (Page | undefined)[]): Page {
  const problems = stores.flatMap(({ index, state }) => {
    const page = pages[index];
    if (page?.status === 200) return [];
    const silent = state === "running" ? "it does not answer" : `it is ${state}`;
    return `not ready: store ${index}: ${page?.body.replace(/^not ready: /, "").trim() ?? silent}\n`;
  });
  return problems.length === 0 ? text("ready\n") : text(problems.join(""), 503);
}

function supervisorMetrics(stores: readonly StoreProcess[]): Registry {
  const registry = new Registry();
  for (const [name, help, type, read] of [
    [
      "tikv_node_store_up",
      "1 while the process of this store of the node is running and listening, else 0",
      "gauge",
      (store: StoreProcess) => Number(store.state === "running"),
    ],
    [
      "tikv_node_store_restarts_total",
      "Restarts of this store's process by the node's supervisor",
      "counter",
      (store: StoreProcess) => store.restarts,
    ],
  ] as const) {
    familiesIn(registry).add({
      name,
      help,
      type,
      read: () =>
        stores.map((store) => ({ labels: { [LABEL]: String(store.index) }, value: read(store) })),
    });
  }
  return registry;
}

/**
 * Labels each sample with the index of its page. Prometheus' format wants a family in one piece.
 */
export function joinMetrics(pages: readonly string[]): string {
  const families = new Map<string, string[]>();
  for (const [index, page] of pages.entries()) {
    const label = `${LABEL}="${index}"`;
    for (const family of page.split(/^(?=# HELP )/m)) {
      const lines = family.split("\n").filter((line) => line !== "");
      const name = lines[0]?.split(" ")[2];
      if (name === undefined) continue;
      const joined = families.getOrInsertComputed(name, () =>
        lines.filter((line) => line.startsWith("#")),
      );
      for (const line of lines) {
        if (line.startsWith("#")) continue;
        joined.push(
          line.replace(/[{ ]/, (first) => (first === "{" ? `{${label},` : `{${label}} `)),
        );
      }
    }
  }
  return [...families.values()].map((lines) => `${lines.join("\n")}\n`).join("\n");
}
