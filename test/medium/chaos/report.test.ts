/** What a report of `rutile chaos` says. `outputs/` has what real test runners printed. */
import { readdirSync, readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { shortened, withoutPrefixes } from "../../../chaos/faults/prefixes.ts";
import { failedTests } from "../../../chaos/processes/failed-tests.ts";
import { describeStall } from "../../../chaos/report.ts";
import { suite } from "../../harness.ts";

const test = suite("chaos/report");

const OUTPUTS = new URL("../../../../test/fixtures/runner-outputs/", import.meta.url);
const [REFUND, STOCK] = ["a refund was paid twice", "the stock is negative"];
const GO = { TestRefund: REFUND, "TestStock/empty_shelf": STOCK };
const CARGO = { "tests::refund": REFUND, "tests::stock": STOCK };
const PYTEST = {
  "test_shop.py::test_refund": REFUND,
  "test_shop.py::TestStock::test_count[empty shelf]": STOCK,
  "test_shop.py::test_audit": "no connection",
};
const MAVEN = { "shop.ShopTest.refund": REFUND, "shop.ShopTest.stock": STOCK };
const NODE = { "pays a refund once": REFUND, "is never negative": STOCK };
const NESTED = { "shop › pays a refund once": REFUND, "shop › stock › is never negative": STOCK };

/** By file, each failed test with a part of its message. */
const EXPECTED: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  go: GO,
  "go-verbose": GO,
  "go-json": GO,
  "go-panic": { TestLast: "no such order" },
  "go-timeout": { TestLast: "timed out after 1s" },
  cargo: CARGO,
  "cargo-quiet": CARGO,
  "cargo-nocapture": { ...CARGO, "tests::stock": "" },
  pytest: PYTEST,
  "pytest-verbose": PYTEST,
  unittest: {
    "test_refund (shop_unit.Shop.test_refund)": REFUND,
    "test_stock (shop_unit.Shop.test_stock)": STOCK,
  },
  maven: MAVEN,
  "maven-2": MAVEN,
  gradle: { "ShopTest > refund()": "ShopTest.java:5", "ShopTest > stock()": "IllegalState" },
  node: NODE,
  "node-tap": NODE,
  jest: NESTED,
  mocha: NESTED,
  vitest: {
    "vi.test.mjs > shop > pays a refund once": REFUND,
    "vi.test.mjs > shop > stock > is never negative": STOCK,
  },
  uvu: { "shop › pays a refund once": REFUND, "shop › is never negative": STOCK },
};

for (const file of readdirSync(OUTPUTS)) {
  test(`${file} names its failed tests, each with its own message`, () => {
    const expected = EXPECTED[file.replace(".txt", "")]!;
    const found = failedTests(readFileSync(new URL(file, OUTPUTS)));
    assert.equal(found.map(({ name }) => name).sort(), Object.keys(expected).sort());
    for (const { name, message } of found) {
      const text = message.join("\n");
      assert.ok(text.includes(expected[name]!), `${name}: ${text}`);
      assert.not.match(text, /tso client|all is well|^\s*at /m);
      assert.not.ok(text.includes(REFUND) && text.includes(STOCK), text);
    }
  });
}

test("a log names no test, and a test's text is bounded and safe to print", () => {
  const log = "ERROR: no route\nFAIL\nFAILED to connect\n  1) first step:\n✖ stopped (1ms)\n";
  assert.equal(failedTests(Buffer.from(log)), []);
  const message = `    ${"\x07long ".repeat(1000)}\n`.repeat(50);
  const many = Array.from({ length: 2000 }, (_, i) => `--- FAIL: Test${i} (0.1s)\n`).join("");
  const found = failedTests(Buffer.from(`--- FAIL: Test\x07 (0.1s)\n${message}${many}`));
  assert.equal([found.length, found[0]!.name, found[0]!.message.length], [1000, "Test\\x07", 9]);
  assert.ok(found[0]!.message.every((line) => line.length < 500 && !line.includes("\x07")));
});

const lineOf = (...keys: string[]) => ({ text: `read of ${keys.join(", ")}`, keys });

test("keys lose the prefix of their suite or test, unless it is short", () => {
  const [one, two] = ["Refund", "Stock"].map((name) => `suite/Test${name}/${"x".repeat(100)}/`);
  const lines = [lineOf(`${one}order/1`, `${one}order/2`), lineOf(`${one}user/7`)];
  assert.equal(withoutPrefixes([...lines, lineOf(`${two}shelf/1`), lineOf(`${two}sale/1`)]), [
    shortened(`  (… stands for ${one})`),
    "read of …order/1, …order/2",
    "read of …user/7",
    shortened(`  (… stands for ${two})`),
    "read of …shelf/1",
    "read of …sale/1",
  ]);
  assert.equal(withoutPrefixes([lineOf("app/a/1", "app/a/2")]), ["read of app/a/1, app/a/2"]);
  assert.match(withoutPrefixes([lineOf(`${one}order/1`)])[0]!, /^read of suite.{35}…x+\/order\/1$/);
});

test("a timeout's report tells a slow program from one that polls, fails or hangs", () => {
  const said = (writeMs: number, readMs: number, failureMs: number): string =>
    describeStall({
      timeoutMs: 60_000,
      outputMs: 2000,
      requests: { writeMs, readMs, failureMs },
    }).join("\n");
  assert.match(
    said(100, Infinity, 50),
    /^It was still making progress.*\n.*write came 0.1 s before/,
  );
  assert.match(said(40_000, 100, Infinity), /^It was still reading, but not writing/);
  assert.match(said(40_000, 40_000, 100), /^It was making no progress: its requests kept failing/);
  assert.match(said(40_000, 40_000, 40_000), /^It was making no progress at[^]*output came 2.0 s/);
  assert.match(describeStall({ timeoutMs: 1, outputMs: 0, requests: undefined })[0]!, "unknown");
});

test("a failed test does not hide its namesake in another package", () => {
  const failure = (why: string): string => `--- FAIL: TestBasic (0.00s)\n    ${why}\nFAIL\n`;
  const message = ["orders_test.go:7: lost", "stock_test.go:9: twice"];
  const output = Buffer.from([...message, ...message].map(failure).join(""));
  assert.equal(failedTests(output), [{ name: "TestBasic", message }]);
});

test.run();
