/** Entry point of the live page: starts the embedded worker and the UI. */
import { firstAddress, openAddress, readAddress } from "./address.ts";
import { type App, appOf } from "./app.ts";
import { Engine, WARM_US } from "./engine.ts";
import type { Reply, WorkerRequest } from "./messages.ts";
import { FIRST_PLAN } from "../../sim/frontends/live/play.ts";
import { element } from "../picture/element.ts";
import { FIRST_SPEED } from "./toolbar.ts";

function textOf(id: string): string {
  return document.getElementById(id)?.textContent ?? "";
}

/** Shows a modal error after a worker failure. */
function tellFailure(problem: string, restart: () => void): void {
  const text =
    "This is a defect of Rutile. The cluster can be started again; " +
    "your actions are kept under earlier branches.";
  const dialog = element(
    "dialog",
    { "aria-label": "The simulation has stopped" },
    element("h2", {}, "The simulation has stopped"),
    element("p", {}, text),
    element("pre", { class: "bad" }, problem),
    element("form", { method: "dialog" }, element("button", {}, "Start again")),
  );
  dialog.addEventListener("close", () => {
    dialog.remove();
    restart();
  });
  document.body.append(dialog);
  dialog.showModal();
}

function main(): void {
  const source = new Blob([textOf("worker")], { type: "text/javascript" });
  const program = URL.createObjectURL(source);
  const scenarios = JSON.parse(textOf("scenarios")) as string[];
  const address = readAddress(firstAddress());
  let app: App | undefined;

  const hear = (reply: Exclude<Reply, { type: "failed" }>): void => {
    if (app !== undefined) {
      app.take(reply);
      return;
    }
    const picture = reply.type === "update" ? engine.take(reply) : undefined;
    if (picture === undefined) return;
    app = appOf(engine, picture, scenarios);
    engine.taken(0);
    if (refusal !== undefined) app.say(refusal);
  };
  const employ = (): Worker => {
    const made = new Worker(program);
    const fail = (problem: string): void => {
      made.terminate();
      tellFailure(problem, () => {
        worker = employ();
        engine.restart();
      });
    };
    made.addEventListener("error", (event) => fail(event.message));
    made.addEventListener("message", ({ data: reply }: MessageEvent<Reply>) => {
      if (reply.type === "failed") fail(reply.problem);
      else hear(reply);
    });
    return made;
  };
  let worker = employ();
  const engine = new Engine(
    (workerRequest: WorkerRequest) => worker.postMessage(workerRequest),
    FIRST_SPEED,
  );

  const refusal = openAddress(engine, address);
  if (address.type === "nothing" || refusal !== undefined)
    engine.begin({ cluster: FIRST_PLAN, actions: [] }, WARM_US, true);
  engine.speed(FIRST_SPEED);
}

main();
