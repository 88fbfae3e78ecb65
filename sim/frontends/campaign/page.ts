/** The body of a report's page: everything is in it, and reads without a script. */
import { formatNumber } from "../batch/table.ts";
import { coverageSection } from "./coverage-page.ts";
import { durationText, kindsText, runsText } from "./duration.ts";
import { barOf, commandOf, escaped, number, percent, sectionOf, tableOf, words } from "./markup.ts";
import type { FailureReport, Report, ScenarioReport, SeedReport } from "./report.ts";
import { NO_LAST } from "./plan.ts";
import { displayName } from "../../base/labels.ts";
import { kindNote } from "../../checkers/check-kinds.ts";

export function pageBody(report: Report): string {
  return [
    header(report),
    "<main>",
    tiles(report),
    failureSection(report),
    scenarioSection(report),
    repetitionSection(report),
    coverageSection(report.coverage, report.runs, report.scenarios[0]?.name ?? ""),
    originSection(report),
    "</main>",
  ].join("\n");
}

/** Returns the window's title. */
export const pageTitle = ({ runs, failed }: Report): string =>
  `${failed === 0 ? "PASS" : "FAIL"}: campaign of ${runsText(runs)}`;

function header({ failed, failures, runs, seconds, scenarios }: Report): string {
  const verdict =
    failed === 0
      ? '<span class="verdict good">nothing failed</span>'
      : `<span class="verdict bad">${kindsText(failures.length)} of failure</span>`;
  const names =
    scenarios.length === 1 ? (scenarios[0]?.name ?? "") : `${scenarios.length} scenarios`;
  return (
    `<header><h1>Campaign</h1> ${verdict} ` +
    `<span class="soft">${runsText(runs)} of ${escaped(names)} in ${durationText(seconds)}</span>` +
    '<nav aria-label="sections"><a href="#failures">Failures</a> <a href="#scenarios">Scenarios</a> ' +
    '<a href="#repetition">Repetition</a> <a href="#coverage">Coverage</a></nav></header>'
  );
}

function tiles(report: Report): string {
  const { runs, failed, excused, events, operations, virtualSeconds, workerSeconds } = report;
  const { seconds, stalled } = report;
  const rate = seconds > 0 ? `${(runs / seconds).toFixed(2)} a second` : "";
  const pace = workerSeconds > 0 ? Math.round(events / workerSeconds) : 0;
  const all: readonly (readonly [name: string, value: string, more: string])[] = [
    ["runs", formatNumber(runs), rate],
    ["failed", formatNumber(failed), runs > 0 ? `${percent(failed / runs)} of the runs` : ""],
    ["unrecoverable", formatNumber(excused), "expected, with proof"],
    ["stalled", formatNumber(stalled), "almost no operation succeeded"],
    ["simulated", durationText(virtualSeconds), "of simulated time"],
    ["events", formatNumber(events), `${formatNumber(pace)} a second, each worker`],
    ["operations", formatNumber(operations), "of clients"],
  ];
  const items = all.map(
    ([name, value, more]) =>
      `<div${name === "failed" && failed > 0 ? ' class="bad"' : ""}><dt>${name}</dt>` +
      `<dd>${value}</dd><dd class="soft">${more}</dd></div>`,
  );
  return `<dl class="tiles">${items.join("")}</dl>`;
}

function failureSection({ failures }: Report): string {
  const none = "<p>No check was violated, and every repeated run was identical.</p>";
  const all = failures.map((failure, at) => failureArticle(failure, at === 0));
  return sectionOf("failures", "Failures", all.length === 0 ? none : all.join("\n"));
}

/** Scenarios that are named beside a failure. */
const NAMED = 4;

function failureArticle(
  { signature, check, runs, scenarios, seeds }: FailureReport,
  isOpen: boolean,
): string {
  const where = Object.entries(scenarios).sort(([, a], [, b]) => b - a);
  const named = where
    .slice(0, NAMED)
    .map(([name, times]) => `${escaped(name)} ${formatNumber(times)}`);
  const unnamed = where.length > NAMED ? ` and ${where.length - NAMED} other scenarios` : "";
  const [shortest, ...others] = seeds;
  const more =
    others.length === 0 ? "" : `<h4>Other short runs</h4>${others.map(otherRun).join("")}`;
  return (
    `<details class="failure"${isOpen ? " open" : ""}><summary><h3>${escaped(displayName(signature) + kindNote(check))}</h3> ` +
    `<span class="count">${runsText(runs)}</span> <span class="soft">${named.join(", ")}${unnamed}</span>` +
    `</summary>\n` +
    `${shortest === undefined ? "" : shortestRun(shortest)}${more}</details>`
  );
}

const TITLES: readonly (readonly [command: string, title: string])[] = [
  ["twice", "Run it twice"],
  ["replay", "Replay"],
  ["shrink", "Shrink"],
  ["html", "Draw"],
  ["debug", "Debug"],
];

function shortestRun(run: SeedReport): string {
  const { scenario, seed, events, virtualSeconds, text, commands } = run;
  const pastes = TITLES.flatMap(([name, title]) => {
    const command = commands[name];
    return command === undefined ? [] : [commandOf(title, command)];
  });
  return (
    `<h4>The shortest: ${escaped(scenario)}, seed ${seed} <span class="soft">` +
    `(${formatNumber(events)} events, ${durationText(virtualSeconds)})</span></h4>` +
    `<pre tabindex="0">${escaped(text)}</pre>${pastes.join("\n")}`
  );
}

function otherRun({ scenario, seed, events, commands }: SeedReport): string {
  const title = `${escaped(scenario)}, seed ${seed}, ${formatNumber(events)} events`;
  return commandOf(title, Object.values(commands)[0] ?? "");
}

function scenarioSection({ scenarios, workerSeconds }: Report): string {
  const columns = [
    words("Scenario"),
    words("Share of the time"),
    ...["Runs", "Failed", "Unrecoverable", "Operations", "Events", "Events/s", "Time", "A run"].map(
      number,
    ),
  ];
  const longest = Math.max(...scenarios.map((one) => one.workerSeconds));
  const rows = scenarios.map((one) => scenarioRow(one, workerSeconds, longest));
  return sectionOf("scenarios", "Scenarios", tableOf("scenarios", columns, rows));
}

function scenarioRow(one: ScenarioReport, allSeconds: number, longest: number): string[] {
  const { name, runs, failed, excused, operations, events, workerSeconds } = one;
  const share = allSeconds > 0 ? workerSeconds / allSeconds : 0;
  return [
    escaped(name),
    `${barOf(longest > 0 ? workerSeconds / longest : 0)} ${percent(share)}`,
    formatNumber(runs),
    failed > 0 ? `<strong class="bad">${formatNumber(failed)}</strong>` : "0",
    formatNumber(excused),
    formatNumber(operations),
    formatNumber(events),
    workerSeconds > 0 ? formatNumber(Math.round(events / workerSeconds)) : "",
    durationText(workerSeconds),
    runs > 0 ? `${(workerSeconds / runs).toFixed(2)} s` : "",
  ];
}

function repetitionSection({ reproducibility }: Report): string {
  const { repeated, differing, waiting } = reproducibility;
  const done =
    repeated === 0
      ? "No run has been repeated yet."
      : `${runsText(repeated)} repeated, twice each, in a process that had done nothing else: ` +
        (differing === 0
          ? "every event was the same."
          : `<strong class="bad">${formatNumber(differing)} diverged.</strong>`);
  const rest = waiting > 0 ? ` ${formatNumber(waiting)} more are queued.` : "";
  return sectionOf("repetition", "Repetition", `<p>${done}${rest}</p>`);
}

function originSection(report: Report): string {
  const { build, byReference, shards, seconds, workerSeconds } = report;
  const columns = ["Shard", "Seeds", "Begun", "Commit", "Release", "Node"].map(words);
  const rows = shards.map(({ shard, first, last, begun, commit, release, node }) =>
    [
      shard,
      last === NO_LAST ? `from ${first}` : `${first} to ${last}`,
      begun.slice(0, 16).replace("T", " "),
      commit,
      release,
      node,
    ].map(escaped),
  );
  const facts =
    `<p>Build <code>${escaped(build)}</code>` +
    `${byReference ? ", messages by reference" : ""}, ${durationText(seconds)} of wall time, ` +
    `${durationText(workerSeconds)} of worker time.</p>`;
  return sectionOf("origin", "Build", facts + tableOf("shards", columns, rows));
}
