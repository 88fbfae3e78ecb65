/** Real nodes refuse the header of old clients, and only from feature level 13. */
import { writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { join } from "node:path";
import { once } from "node:events";
import * as assert from "uvu/assert";
import { type Node, withNodes } from "../../bench/cluster/nodes.ts";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { PD_SERVICE, TIKV_SERVICE } from "../../engine/protocol/services.ts";
import { CLIENT_TOO_OLD } from "../../engine/service/oldest-client.ts";
import { suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";

const test = suite("cluster/oldest-client");

const EMPTY_MESSAGE = Buffer.alloc(5);

/** Whether an empty request is refused for its client. It may also fail for being empty. */
async function isRefused({ address }: Node, path: string, agent: string): Promise<boolean> {
  const session = connect(`http://${address}`);
  try {
    const call = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      "user-agent": agent,
    });
    let message = "";
    for (const event of ["response", "trailers"])
      call.on(event, (headers) => (message ||= String(headers["grpc-message"] ?? "")));
    await once(call.end(EMPTY_MESSAGE).resume(), "close");
    return decodeURIComponent(message) === CLIENT_TOO_OLD;
  } finally {
    session.close();
  }
}

test("members and stores serve an old client until the level rises, and others always", () =>
  withNodes(async (nodes) => {
    const member = await nodes.member("pd", "max-feature-level = 12\n");
    const store = await nodes.store("store", [member]);
    await Promise.all(nodes.all.map((node) => node.launch()));
    const refusals = (agent: string): Promise<boolean[]> =>
      Promise.all([
        isRefused(member, PD_SERVICE.methods.GetAllStores.path, agent),
        isRefused(store, TIKV_SERVICE.methods.RawGet.path, agent),
        isRefused(store, TIKV_SERVICE.methods.BatchCommands.path, agent),
      ]);
    await eventually("the level is 12", async () => (await member.level()) === 12);
    assert.equal(await refusals("rutile"), [false, false, false]);

    await member.stop();
    writeFileSync(join(nodes.directory, "pd.toml"), "");
    await member.launch();
    await eventually("the level rises", async () => (await member.level()) === LATEST_LEVEL);
    await eventually("the old client is refused", async () =>
      (await refusals("rutile")).every(Boolean),
    );
    for (const agent of ["rutile/2", "grpc-go/1.54.0", "rutile grpc-go/1.54.0", "tonic/0.10.2"])
      assert.equal(await refusals(agent), [false, false, false], agent);
  }));

test.run();
