/** The dashboard of a secured playground, in Chromium. */
import { join } from "node:path";
import { chromium } from "playwright-core";
import * as assert from "uvu/assert";
import { afterRun, skip, suite } from "../../harness.ts";
import { SecurePlayground } from "../../rig/cluster/secure-playground.ts";
import { chromiumPath } from "../../rig/web/browser.ts";

const test = suite("the dashboard with permissions");

test("an administrator sees the cluster, and a tenant gets neither keys nor stores", async () => {
  const executablePath = chromiumPath() ?? skip("Chromium is not installed");
  const playground = new SecurePlayground();
  afterRun(() => playground.remove());
  await playground.start(["--secure", "--keyspace=shop"]);
  await playground.addTenant("alice", "write", "shop");
  await using browser = await chromium.launch({ executablePath, args: ["--no-sandbox"] });
  const origin = `https://${playground.pd}`;
  const pageOf = (user: string) => {
    const [certPath, keyPath] = [".pem", "-key.pem"].map((end) =>
      join(playground.certs, user + end),
    );
    const clientCertificates = [{ origin, certPath: certPath!, keyPath: keyPath! }];
    return browser.newPage({ clientCertificates, ignoreHTTPSErrors: true });
  };

  const admin = await pageOf("admin");
  await admin.goto(`${origin}/dashboard`);
  await admin.locator("#stores", { hasText: "127.0.0.1" }).waitFor();

  const tenant = await pageOf("alice");
  for (const path of ["", "/api/overview", "/api/heat"]) {
    const response = await tenant.goto(`${origin}/dashboard${path}`);
    assert.is(response?.status(), 403, path);
    assert.match(await tenant.innerText("body"), "alice", path);
  }
});

test.run();
