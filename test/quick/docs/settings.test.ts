/** Makes the tables of `docs/reference/settings.md` from the declarations of the settings. */
import * as assert from "uvu/assert";
import { isSettingName, SETTINGS } from "../../../engine/placement/policy/settings.ts";
import { boundsText } from "../../../server/config/bounds.ts";
import { effectiveValues, written } from "../../../server/config/effective.ts";
import { pdSettings } from "../../../server/config/pd.ts";
import { SCHEDULE_SETTINGS } from "../../../server/config/schedule.ts";
import {
  fieldValue,
  type Setting,
  type SettingTable,
  type Text,
} from "../../../server/config/setting.ts";
import * as member from "../../../server/config/settings/member.ts";
import * as regions from "../../../server/config/settings/regions.ts";
import * as services from "../../../server/config/settings/services.ts";
import * as shared from "../../../server/config/settings/shared.ts";
import * as storage from "../../../server/config/settings/storage.ts";
import { TRANSACTION_SETTINGS } from "../../../server/config/settings/transactions.ts";
import { tikvSettings } from "../../../server/config/tikv.ts";
import { suite } from "../../harness.ts";
import { checkParts, code, tableOf, withParts } from "../../rig/docs/generated.ts";

const test = suite("reference of settings");

type DefaultOf = (key: string, setting: Setting) => unknown;

const joined = (text: Text): string => [text].flat().join(" ");

function storeDefault(key: string): unknown {
  const made = tikvSettings({}, {}, 1);
  assert.ok(made.ok);
  const { settings } = made;
  return effectiveValues(settings, settings.store(settings.addr, settings.statusAddr))[key];
}

function memberDefault(_: string, setting: Setting): unknown {
  const made = pdSettings({}, {}, { seed: 1, clusterIdSeed: 1n });
  assert.ok(made.ok);
  return fieldValue(made.value, setting);
}

/** The engine declares and checks the bounds of most scheduling settings. */
function boundsOf(key: string, setting: Setting): string {
  const name = key.replace(/^schedule\./, "");
  if (!isSettingName(name)) return boundsText(setting);
  const { min = 0, max } = SETTINGS[name];
  const least = String(written(setting.kind, min));
  if (max !== undefined) return boundsText({ ...setting, bounds: [least, max] });
  return min === 0 ? "" : boundsText({ ...setting, bounds: [least] });
}

function rowOf(key: string, setting: Setting, defaultOf: DefaultOf): readonly string[] {
  const value = String(written(setting.kind, setting.default ?? defaultOf(key, setting) ?? ""));
  const usual = setting.defaultText ?? (value === "" ? "none" : code(value));
  return [code(key), joined(usual), boundsOf(key, setting), joined(setting.meaning)];
}

const tablesOf =
  (server: string, defaultOf: DefaultOf) =>
  (...tables: readonly SettingTable[]): string =>
    tableOf(
      [`key of ${server}`, "default", "bounds", "meaning"],
      tables.flatMap((table) =>
        Object.entries(table).map(([key, one]) => rowOf(key, one, defaultOf)),
      ),
    );

test("the tables are what the declarations give", () => {
  const ofStore = tablesOf("`tikv-server`", storeDefault);
  const ofMember = tablesOf("`pd-server`", memberDefault);
  const ofBoth = tablesOf("both servers", storeDefault);
  checkParts("docs/reference/settings.md", {
    addresses: ofStore(
      services.ADDRESS_SETTINGS,
      shared.SLOW_LOG_SETTINGS,
      shared.CERTIFICATE_SETTINGS,
    ),
    storage: ofStore(storage.STORAGE_SETTINGS, storage.CAPACITY_SETTINGS),
    engine: ofStore(storage.ENGINE_SETTINGS),
    transactions: ofStore(TRANSACTION_SETTINGS),
    raft: ofStore(regions.RAFT_SETTINGS),
    splits: ofStore(regions.SPLIT_SETTINGS),
    load: ofStore(regions.LOAD_SETTINGS),
    br: ofStore(services.BR_SETTINGS),
    plugins: ofStore(services.PLUGIN_SETTINGS),
    members: ofMember(
      member.MEMBER_SETTINGS,
      shared.CERTIFICATE_SETTINGS,
      member.TIMING_SETTINGS,
      SCHEDULE_SETTINGS,
    ),
    logs: ofBoth(shared.LOG_SETTINGS, shared.REDACTION_SETTINGS, shared.ALLOWED_NAME_SETTINGS),
    permissions: ofBoth(shared.PERMISSION_SETTINGS),
    encryption: ofBoth(shared.ENCRYPTION_SETTINGS),
  });
});

test("only the marked part of a page is replaced, and a missing or unknown mark is an error", () => {
  const page = (part: string): string =>
    `a\n<!-- generated: x -->\n\n${part}\n\n<!-- end generated -->\nb\n`;
  assert.is(withParts(page("old"), { x: "$&" }), page("$&"));
  assert.throws(() => withParts(page("old"), {}), /other parts/);
  assert.throws(() => withParts("a\n", { x: "new" }), /other parts/);
});

test.run();
