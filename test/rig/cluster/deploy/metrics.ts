/**
 * Compares the metrics and labels that the alerts and the board name with those that nodes serve.
 */
import assert from "node:assert/strict";
import { parse } from "yaml";
import { readDeployFile } from "./definitions.ts";

interface ScrapeConfig {
  job_name: string;
  scheme?: string;
  static_configs: { targets: string[] }[];
}

type Labels = ReadonlyMap<string, string>;

export function alertExpressions(group: "rutile" | "rutile-log-backup"): string[] {
  const { groups } = parse(readDeployFile("prometheus/alerts.yml")) as {
    groups: { name: string; rules: { expr: string }[] }[];
  };
  return groups.find(({ name }) => name === group)!.rules.map(({ expr }) => expr);
}

export function boardExpressions(): string[] {
  const { panels } = JSON.parse(readDeployFile("grafana/rutile.json")) as {
    panels: { targets?: { expr: string }[] }[];
  };
  return panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
}

/** The series of all targets of `prometheus.yml`, with what Prometheus adds to them. */
export async function scrape(
  hasTls: boolean,
  get: (target: string) => Promise<string>,
): Promise<Labels[]> {
  const config = parse(readDeployFile(`prometheus/${hasTls ? "prometheus" : "insecure"}.yml`)) as {
    scrape_configs: ScrapeConfig[];
  };
  const series: Labels[] = [];
  for (const { job_name, scheme, static_configs } of config.scrape_configs) {
    assert.equal(scheme === "https", hasTls);
    for (const target of static_configs.flatMap(({ targets }) => targets)) {
      const page = await get(`${target}/metrics`);
      for (const [, name, own] of `up 1\n${page}`.matchAll(/^(\w+)(.*)$/gm)) {
        const all = `__name__="${name}" job="${job_name}" instance="${target}" ${own}`;
        series.push(new Map(Array.from(all.matchAll(/(\w+)="(.*?)"/g), ([, k, v]) => [k!, v!])));
      }
    }
  }
  return series;
}

/**
 * What `expression` selects or groups by, and no series has. Each alternative of a pattern counts.
 */
export function missingFrom(series: readonly Labels[], expression: string): string[] {
  const grouping = /\b(?:by|ignoring) \((.*?)\) /g;
  const grouped = [...expression.matchAll(grouping)].flatMap(([, list]) => list!.split(", "));
  const selectors = expression
    .replace(grouping, "")
    .replace(/\bwithout \(.*?\) /g, "")
    .replace(/\[.*?\]|\w+ ?\(/g, " ")
    .matchAll(/\b([a-z]\w*)(?:\{(.*?)\})?/g);
  return [...selectors].flatMap(([, name = "", matchers = ""]) => {
    const family = series.filter((labels) => labels.get("__name__") === name);
    if (family.length === 0) return [name];
    const wanted = [...matchers.matchAll(/(\w+)=~?"(.*?)"/g)].flatMap(([, label, pattern]) =>
      pattern!.split("|").map((value) => [label!, value] as const),
    );
    return [...wanted, ...grouped.map((label) => [label, ".+"] as const)]
      .filter(([label, value]) => !family.some((one) => one.get(label)?.match(`^${value}$`)))
      .map(([label, value]) => `${name}{${label}=${value}}`);
  });
}
