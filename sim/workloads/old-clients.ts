/**
 * Calls the servers with the headers of old and current clients. The check `oldest client` fails
 * unless exactly the old ones are refused, and only by a server that knows feature level 13.
 */
import { PERMISSION_DENIED, type Status } from "../../engine/protocol/status.ts";
import type { Handler } from "../../engine/service/rpc.ts";
import { pick } from "../base/random.ts";
import { isUpgrading } from "../checkers/feature-level.ts";
import { countOutcome } from "../checkers/history.ts";
import { checkName, passed, violated } from "../checkers/verdict.ts";
import type { SimulatedCall } from "../cluster/service/call.ts";
import { dial } from "../cluster/service/dial.ts";
import { acceptsConnections } from "../cluster/service/safe-lookups.ts";
import { levelAt, serverOf } from "../cluster/service/server.ts";
import type { Machine } from "../kernel/world.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { type Script, ScriptClient } from "./script-client.ts";

const OLDEST_CLIENT = checkName("oldest client");
/** The check has its own copies of the level and the header, so it notices a change of either. */
const REFUSING_LEVEL = 13;
const OLD_AGENT = "rutile";
const OTHER_AGENTS = ["rutile/2", "grpc-go/1.54.0", "tonic/0.10.2", "rutile tonic/0.14.2"];
const TIMEOUT_US = 1_000_000;

const METHOD = { path: "/Probe", clientStreaming: false, serverStreaming: false };
/** Stands for all services: the refusal comes before any of them. */
const ECHO: Handler<SimulatedCall> = { message: (call, message) => call.reply(message) };

export const OLD_CLIENTS: WorkloadDefinition<Counts<"oldClients">> = {
  count: ({ oldClients = 0 }) => oldClients,
  client: (context) =>
    new ScriptClient(context, (client) =>
      client.operate(context.thinkUs, function* ({ random }) {
        const server = pick(random, client.world.servers);
        const agent = pick(random, [OLD_AGENT, pick(random, OTHER_AGENTS)]);
        if (acceptsConnections(server)) yield* probe(client, server, agent);
      }),
    ),
};

function* probe(client: ScriptClient, server: Machine, agent: string): Script {
  const { world, node, name } = client;
  const header = { name: "Probe", method: METHOD, caller: node, agent };
  const judge = ({ code }: Status): void => {
    const [isRefused, level] = [code === PERMISSION_DENIED, levelAt(server)];
    const mustRefuse = agent === OLD_AGENT && level >= REFUSING_LEVEL;
    countOutcome(
      world,
      name,
      agent === OLD_AGENT ? "old call" : "call",
      isRefused ? "refused" : "ok",
    );
    const hasOlderNode = isUpgrading(world) && world.knobs.firstLevel < REFUSING_LEVEL;
    if (isRefused === mustRefuse && !(isRefused && hasOlderNode))
      return passed(world, OLDEST_CLIENT);
    const text = `${server.name} ${isRefused ? "refuses" : "serves"} the client "${agent}" at feature level ${level}`;
    return violated(world, OLDEST_CLIENT, text, { nodes: [server.name, name] });
  };
  const stream = dial(
    world,
    node,
    server,
    header.name,
    (output) => {
      // The verdict is judged at the server, whose level may rise while the answer travels.
      const ended = (status: Status): void => {
        judge(status);
        output.ended(status);
      };
      return serverOf(world, server).accept(node, header, { ...output, ended }, ECHO);
    },
    { message: () => undefined, ended: () => client.interrupt() },
  );
  stream.send({});
  yield* client.sleep(TIMEOUT_US);
  stream.cancel();
}
