/** All settings of a store, in the order in which it reports them. */
import { type FileOf, type SchemaOf, schemaOf } from "./setting.ts";
import { LOAD_SETTINGS, RAFT_SETTINGS, SPLIT_SETTINGS } from "./settings/regions.ts";
import { ADDRESS_SETTINGS, BR_SETTINGS, PLUGIN_SETTINGS } from "./settings/services.ts";
import { LOG_SETTINGS, SECURITY_SETTINGS, SLOW_LOG_SETTINGS } from "./settings/shared.ts";
import { CAPACITY_SETTINGS, ENGINE_SETTINGS, STORAGE_SETTINGS } from "./settings/storage.ts";
import { TRANSACTION_SETTINGS } from "./settings/transactions.ts";

export const TIKV_SETTINGS: typeof LOG_SETTINGS &
  typeof SLOW_LOG_SETTINGS &
  typeof ADDRESS_SETTINGS &
  typeof SECURITY_SETTINGS &
  typeof STORAGE_SETTINGS &
  typeof ENGINE_SETTINGS &
  typeof PLUGIN_SETTINGS &
  typeof BR_SETTINGS &
  typeof TRANSACTION_SETTINGS &
  typeof CAPACITY_SETTINGS &
  typeof RAFT_SETTINGS &
  typeof SPLIT_SETTINGS &
  typeof LOAD_SETTINGS = {
  ...LOG_SETTINGS,
  ...SLOW_LOG_SETTINGS,
  ...ADDRESS_SETTINGS,
  ...SECURITY_SETTINGS,
  ...STORAGE_SETTINGS,
  ...ENGINE_SETTINGS,
  ...PLUGIN_SETTINGS,
  ...BR_SETTINGS,
  ...TRANSACTION_SETTINGS,
  ...CAPACITY_SETTINGS,
  ...RAFT_SETTINGS,
  ...SPLIT_SETTINGS,
  ...LOAD_SETTINGS,
};

export const TIKV_SCHEMA: SchemaOf<typeof TIKV_SETTINGS> = schemaOf(TIKV_SETTINGS);

/** The values of the configuration file. */
export type TikvFile = FileOf<typeof TIKV_SETTINGS>;
