/** Placement rules, rule groups and bundles. Each request is one atomic change. */
import { inRange } from "../../engine/base/bytes.ts";
import { allBundles, allRules } from "../../engine/placement/admin/queries.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import type { RegionInfo } from "../../engine/placement/index.ts";
import { bundleEdits } from "../../engine/placement/policy/rules.ts";
import type { Bundle, Rule, RuleEdit } from "../../engine/placement/policy/rules.ts";
import { rulesAt, settingsOf, viewOf } from "../../engine/placement/schedule/cluster/view.ts";
import { fitRegion } from "../../engine/placement/schedule/cluster/fit.ts";
import { HttpError, json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { changePolicy, leaderContext } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { badRequest, bodyOf, hexKey, list, notFound } from "./input.ts";
import { matching } from "./pattern.ts";
import { findRegion, peerJson } from "./region-json.ts";
import {
  bundleJson,
  groupJson,
  parseBundle,
  parseGroup,
  parseRule,
  parseRuleEdit,
  ruleJson,
} from "./rule-json.ts";

export function ruleRoutes(api: ApiContext): Resource {
  const rules = (): readonly Rule[] => allRules(enabled(api));
  const page = (some: readonly Rule[]): Page => json(some.map(ruleJson));
  const set = (some: readonly Rule[]): Promise<Page> =>
    edit(
      api,
      some.map((rule) => ({ type: "set_rule", rule })),
    );
  return {
    "GET /config/rules": () => page(rules()),
    "GET /config/rules/group/*": (id) => page(rules().filter(({ group }) => group === id)),
    "GET /config/rules/key/*": (digits) => {
      const key = hexKey(digits, "key");
      return page(rules().filter(({ startKey, endKey }) => inRange(key, startKey, endKey)));
    },
    "GET /config/rules/region/*": (id) =>
      page(rulesAt(viewOf(enabled(api)), findRegion(api.driver.state, id).region.startKey)),
    "GET /config/rules/region/*/detail": (id) =>
      json(fitJson(enabled(api), findRegion(api.driver.state, id))),
    "GET /config/rule/*/*": (group, _, { names: [, id] }) =>
      json(
        ruleJson(
          rules().find((rule) => rule.group === group && rule.id === id) ??
            notFound(`rule ${group}/${id}`),
        ),
      ),
    "POST /config/rule": (_, __, request) => set([parseRule(bodyOf(request), "rule")]),
    "POST /config/rules": (_, __, request) => set(list(bodyOf(request), "rules", parseRule)),
    "POST /config/rules/batch": (_, __, request) =>
      edit(api, list(bodyOf(request), "rules", parseRuleEdit)),
    "DELETE /config/rule/*/*": (group, _, { names: [, id = ""] }) =>
      edit(api, [{ type: "delete_rule", group, id, prefix: false }]),
  };
}

export function ruleGroupRoutes(api: ApiContext): Resource {
  const bundles = (): readonly Bundle[] => allBundles(enabled(api));
  const find = (id: string): Bundle | undefined => bundles().find((bundle) => bundle.id === id);
  const empty = (id: string): Bundle => ({ id, index: 0, override: false, rules: [] });
  return {
    "GET /config/rule_groups": () => json(bundles().map(groupJson)),
    "GET /config/rule_group/*": (id) => json(groupJson(find(id) ?? notFound(`rule group ${id}`))),
    "POST /config/rule_group": (_, __, request) =>
      edit(api, [{ type: "set_group", group: parseGroup(bodyOf(request)) }]),
    "DELETE /config/rule_group/*": (id) =>
      edit(api, [{ type: "set_group", group: { id, index: 0, override: false } }]),
    "GET /config/placement-rule": () => json(bundles().map(bundleJson)),
    "GET /config/placement-rule/*": (id) => json(bundleJson(find(id) ?? empty(id))),
    "POST /config/placement-rule": (_, query, request) => {
      const edits = list(bodyOf(request), "bundles", parseBundle).flatMap(bundleEdits);
      // As in PD, the parameter counts whatever its value is.
      return edit(api, query.has("partial") ? edits : [{ type: "delete_all" }, ...edits]);
    },
    "POST /config/placement-rule/*": (id, _, request) => {
      const bundle = parseBundle(bodyOf(request), "bundle", id);
      if (bundle.id !== id) badRequest(`group id ${bundle.id} does not match request URI ${id}`);
      return edit(api, bundleEdits(bundle));
    },
    "DELETE /config/placement-rule/*": (id, query) => {
      const ids = query.has("regexp")
        ? matching(
            bundles().map((bundle) => bundle.id),
            id,
            "",
            String,
          )
        : [id];
      return edit(api, ids.map(empty).flatMap(bundleEdits));
    },
  };
}

function enabled(api: ApiContext): CallContext {
  if (settingsOf(api.driver.state)["enable-placement-rules"]) return leaderContext(api);
  throw new HttpError(412, "placement rules feature is disabled");
}

function edit(api: ApiContext, edits: readonly RuleEdit[]): Promise<Page> {
  enabled(api);
  return changePolicy(
    api,
    [{ type: "edit_rules", edits }],
    "Update rules and groups successfully.",
  );
}

function fitJson(context: CallContext, info: RegionInfo): object {
  const { rules, orphans } = fitRegion(viewOf(context), info);
  return {
    "rule-fits": rules.map(({ rule, peers }) => ({
      rule: ruleJson(rule),
      peers: peers.map(peerJson),
      "peers-different-role": peers
        .filter((peer) => {
          if (isLearner(peer)) return rule.role !== "learner";
          return (
            rule.role !== "voter" &&
            rule.role !== (peer.id === info.leader?.id ? "leader" : "follower")
          );
        })
        .map(peerJson),
    })),
    "orphan-peers": orphans.map(peerJson),
  };
}
