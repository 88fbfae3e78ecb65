/** The address of a store, as the relay of `rutile chaos` serves it. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { reservePorts } from "../../../chaos/cluster/ports.ts";
import { HOST, Relay } from "../../../chaos/relay/relay.ts";
import { suite } from "../../harness.ts";

const test = suite("chaos/relay");

const knock = (port: number): Promise<string | undefined> =>
  new Promise((resolve) => {
    const socket = connect(port, HOST, () => resolve(socket.destroy() && "accepted"));
    socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code));
  });

test("the address refuses connections from a store's end until it listens again", async () => {
  const ports = await reservePorts();
  const [storePort, port] = [ports.next(), ports.next()];
  const relay = new Relay(0, storePort, ({ forward }) => forward());
  const store = createServer((socket) => socket.destroy());
  try {
    await relay.listen(port);
    assert.is(await knock(port), "accepted");
    relay.setDown(true);
    assert.is(await knock(port), "ECONNREFUSED");
    relay.setDown(false);
    await sleep(100);
    assert.is(await knock(port), "ECONNREFUSED");
    await once(store.listen(storePort, HOST), "listening");
    while ((await knock(port)) !== "accepted") await sleep(10);
    relay.close();
    relay.setDown(false);
    await sleep(100);
    assert.is(await knock(port), "ECONNREFUSED");
  } finally {
    relay.close();
    store.close();
    ports.release();
  }
});

test.run();
