import * as assert from "uvu/assert";
import { type ClientName, NO_TRAITS, recognizeClient } from "../../../engine/protocol/clients.ts";
import { suite } from "../../harness.ts";

const test = suite("clients");

const AGENTS: readonly { agent: string; encoding?: string; name: ClientName }[] = [
  { agent: "grpc-rust/0.8.0 grpc-c/14.0.0 (linux; chttp2)", encoding: "gzip", name: "rust-0.1" },
  { agent: "tonic/0.10.2", name: "rust-0.3" },
  { agent: "tonic/0.14.2", name: "rust-0.3" },
  { agent: "tonic/0.10.2", encoding: "gzip,identity", name: "rust-0.4" },
  { agent: "tonic/0.12.3", encoding: "gzip,identity", name: "rust-0.4" },
  { agent: "grpc-go/1.54.0", encoding: "gzip", name: "go" },
  { agent: "grpc-java-netty/1.48.0", encoding: "gzip", name: "java" },
  { agent: "grpc-c++/1.51.1 grpc-c/29.0.0 (linux; chttp2)", encoding: "gzip", name: "c" },
  { agent: "rutile/2", name: "rutile" },
  { agent: "rutile", name: "other" },
  { agent: "curl/8.0", name: "other" },
];

test("each client is recognised by its headers, and only Rust and Java have traits", () => {
  for (const { agent, encoding, name } of AGENTS) {
    const found = recognizeClient({ "user-agent": agent, "grpc-accept-encoding": encoding });
    assert.equal(found.name, name);
    assert.equal(found.traits !== NO_TRAITS, /^(rust|java)/.test(name), name);
  }
  assert.equal(recognizeClient({}).name, "other");
});

test.run();
