#include "tools/migrate/from_redis/rollback_plan.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "store/commands/call.h"
#include "store/values/value_kind.h"

#include <ctype.h>
#include <stdlib.h>

/* ACL SETUSER changes nothing unless all rules are valid, and quotes the first invalid one. So a
 * request that ends with this rule is a dry run. */
#define INVALID_RULE "kvapp-dry-run"

struct planner {
    const struct cluster_users *users;
    struct source *source;
    struct shard *shard;
    struct user_table at_source;
    char refusal[256];           /* why `at_source` is unknown; empty: it is known */
    struct user_table followers; /* the logins of replicas and Sentinels, with an address */
    char masteruser[256];
};

/* One name on both sides. */
struct user_pair {
    const struct slice *in_cluster; /* NULL: it does not exist there */
    const struct slice *at_source;
    struct user_record record;
    bool is_default;
    bool has_baseline;
    bool has_changed;   /* in the cluster since the cut-over; true if that is unknown */
    bool is_same_login; /* It exists on both sides, with the same login, */
    bool is_same;       /* and with the same permissions. */
};

bool cluster_users_read(struct cluster_users *users, struct target *target)
{
    struct response reply;
    *users = (struct cluster_users){0};
    /* This read also makes the server catch up, which ACL LIST does not. */
    if (!user_records_read(&users->baseline, target, BASELINE) ||
        !target_call(target, WORDS("KV.USERS"), &reply)) {
        return false;
    }
    user_table_add_map(&users->given, reply, "");
    if (!target_call(target, WORDS("ACL", "LIST"), &reply)) {
        return false;
    }
    user_table_add_list(&users->listed, reply);
    for (size_t i = 0; i < users->listed.count; i++) {
        const struct user_entry *user = &users->listed.entries[i];
        char digest[DIGEST_SIZE];
        if (!user_digest_in_cluster(target, user->name, digest, &reply)) {
            return false;
        }
        user_table_add(&users->digests, slice_of_string(user->name), slice_of_string(digest));
        user_table_add(&users->given, slice_of_string(user->name), user->text);
    }
    return true;
}

void cluster_users_done(struct cluster_users *users)
{
    user_table_done(&users->listed);
    user_table_done(&users->given);
    user_table_done(&users->digests);
    user_records_done(&users->baseline);
}

/* ---- what should happen ---- */

static struct user_pair pair_of(const struct planner *planner, const char *name)
{
    const struct cluster_users *users = planner->users;
    const struct slice *digest = user_table_find(&users->digests, name);
    const struct slice *listed = user_table_find(&users->listed, name);
    struct user_pair pair = {.in_cluster = user_table_find(&users->given, name),
                             .at_source = user_table_find(&planner->at_source, name),
                             .record = user_records_find(&users->baseline, name),
                             .is_default = strcmp(name, "default") == 0,
                             .has_baseline = users->baseline.is_complete};
    pair.has_changed = digest == NULL || !slice_is_word(*digest, pair.record.in_cluster);
    if (pair.in_cluster != NULL && pair.at_source != NULL) {
        pair.is_same_login = acl_same_login(*pair.in_cluster, *pair.at_source);
        pair.is_same = pair.is_same_login &&
                       (acl_same_permissions(*pair.in_cluster, *pair.at_source) ||
                        (listed != NULL && acl_same_permissions(*listed, *pair.at_source)));
    }
    return pair;
}

static void remark(struct user_step *step, const char *note)
{
    buf_print(&step->note, "%s", note);
}

/* Leaves the source's user alone, and makes the rollback stop. */
static __attribute__((format(printf, 2, 3))) void block(struct user_step *step, const char *format,
                                                        ...)
{
    va_list arguments;
    va_start(arguments, format);
    buf_clear(&step->note);
    buf_vprint(&step->note, format, arguments);
    va_end(arguments);
    step->action = ACTION_KEEP;
    step->is_loss = true;
}

static void decide_without_source(const struct planner *planner, const struct user_pair *pair,
                                  struct user_step *step)
{
    const bool is_untouched =
        pair->is_default && pair->in_cluster != NULL && acl_is_open(*pair->in_cluster);
    if (pair->has_changed && (pair->has_baseline || !is_untouched)) {
        block(step,
              "%s in the cluster, but the source refuses ACL LIST (%s). Log in as a user that may "
              "run ACL, or make the change at the source yourself.",
              pair->has_baseline ? "has changed" : "may have changed", planner->refusal);
    }
}

static void decide_only_at_source(const struct user_pair *pair, struct user_step *step)
{
    if (pair->record.origin == ORIGIN_SEPARATE) {
        block(step, "was deleted in the cluster, but the source had its own user of that name. "
                    "Delete it there if it is obsolete.");
    } else if (pair->record.origin != ORIGIN_UNKNOWN) {
        step->action = ACTION_DELETE;
    } else if (pair->has_baseline) {
        remark(step, "was never copied to the cluster, and stays at the source.");
    } else {
        block(step, "exists only at the source, and the cluster has no record of whether it was "
                    "deleted or never copied. Delete it at the source if it is obsolete.");
    }
}

/* A cut-over never copies `default`, so an open or disabled one is usually the cluster's own.
 * Returns whether that settles the step. */
static bool decide_default(const struct user_pair *pair, struct user_step *step)
{
    const bool is_open = acl_is_open(*pair->in_cluster);
    const bool is_disabled = !acl_is_enabled(*pair->in_cluster);
    const bool is_known_change = pair->has_changed && pair->has_baseline;
    if (is_open && !acl_is_open(*pair->at_source)) {
        remark(step, "needs no password in the cluster, but a rollback never opens the source. "
                     "Clients must log in there.");
        step->is_loss = is_known_change;
        return true;
    }
    if (is_disabled && acl_is_enabled(*pair->at_source) && !is_known_change) {
        remark(step, "is disabled in the cluster, but stays enabled at the source, as before the "
                     "cut-over. If no application needs it, disable it there.");
        step->is_loss = pair->has_changed;
        return true;
    }
    return (is_open || is_disabled) && !is_known_change;
}

static void decide_separate(const struct user_pair *pair, struct user_step *step)
{
    if (acl_is_enabled(*pair->in_cluster) || !pair->has_changed
            ? acl_accepts_logins_of(*pair->at_source, *pair->in_cluster)
            : !acl_is_enabled(*pair->at_source)) {
        remark(step, "keeps the passwords and permissions that it has at the source.");
    } else if (acl_is_enabled(*pair->in_cluster)) {
        block(step, "is not replaced, because the source has its own user of that name, which "
                    "does not accept the cluster's login. Add the password at the source with "
                    "ACL SETUSER.");
    } else {
        block(step, "is disabled in the cluster, but the source has its own user of that name. "
                    "Disable it there if it is obsolete.");
    }
}

static void decide_unchanged(const struct user_pair *pair, struct user_step *step)
{
    char digest[DIGEST_SIZE];
    user_digest_of(pair->at_source, digest);
    if (!pair->is_same_login) {
        block(step, "has another login at the source, although it has not changed in the cluster. "
                    "Set the same passwords on both sides, or delete it at the source to have it "
                    "copied.");
    } else if (pair->record.origin != ORIGIN_COPIED ||
               strcmp(digest, pair->record.at_source) != 0) {
        remark(step, "keeps the permissions that it has at the source. Compare them with the "
                     "cluster's.");
    }
}

static void decide_on_both_sides(const struct planner *planner, const struct user_pair *pair,
                                 struct user_step *step)
{
    const enum user_origin origin = pair->record.origin;
    const bool is_administrator =
        !pair->is_default && user_is_login(&planner->source->migration->target.channel, step->name);
    const bool is_separate = is_administrator
                                 ? origin == ORIGIN_SEPARATE || origin == ORIGIN_UNKNOWN
                                 : origin == ORIGIN_SEPARATE && !pair->is_same_login;
    if (pair->is_same) {
        step->action = pair->has_changed ? ACTION_RECORD : ACTION_KEEP;
    } else if (pair->is_default && decide_default(pair, step)) {
        step->action = ACTION_KEEP;
    } else if (is_separate) {
        decide_separate(pair, step);
    } else if (!pair->has_changed) {
        decide_unchanged(pair, step);
    } else {
        step->action = ACTION_UPDATE;
    }
}

static void decide(const struct planner *planner, const struct user_pair *pair,
                   struct user_step *step)
{
    if (planner->refusal[0] != '\0') {
        decide_without_source(planner, pair, step);
    } else if (pair->in_cluster == NULL && pair->at_source == NULL) {
        step->action = ACTION_RECORD;
    } else if (pair->in_cluster == NULL) {
        decide_only_at_source(pair, step);
    } else if (pair->at_source == NULL) {
        step->action = ACTION_CREATE;
    } else {
        decide_on_both_sides(planner, pair, step);
    }
}

/* ---- what can happen ---- */

/* The rollback, its rerun, and the source's replicas and Sentinels must still be able to log in. */
static void protect_logins(const struct planner *planner, const struct user_pair *pair,
                           struct user_step *step)
{
    const struct channel *channel = &planner->shard->channel;
    const struct slice *follower = user_table_find(&planner->followers, step->name);
    const struct slice rules = buf_slice(&step->rules);
    const bool keeps_permissions = acl_same_permissions(rules, *pair->at_source) ||
                                   acl_same_permissions(rules, slice_of_string("~* &* +@all"));
    const char *verb = step->action == ACTION_DELETE ? "was deleted" : "has changed";
    if (user_is_login(channel, step->name) &&
        !(keeps_permissions && acl_accepts(rules, channel->password))) {
        block(step,
              "%s in the cluster, but this command logs in to the source as that user. Log in as "
              "another one, or make the change at the source yourself.",
              verb);
    } else if (follower != NULL &&
               !(keeps_permissions && acl_accepts_logins_of(rules, *pair->at_source))) {
        block(step,
              "%s in the cluster, but a replica or Sentinel (%.*s) logs in to the source as that "
              "user. Give it another login, or make the change at the source yourself.",
              verb, SHOWN(*follower));
    }
}

/* Whether the source's clients lose nothing without this grant. `user add` grants the etcd API by
 * default, which Redis does not have. */
static bool is_needless(const struct planner *planner, struct slice rule)
{
    return slice_is_one_of(rule, "sanitize-payload &*") ||
           (!planner->source->is_kvapp && slice_is_one_of(rule, "+kv.etcd +kv.etcd|keys"));
}

/* Removes a rule that the source does not know, in a way that grants nothing. Before Redis 7.0, a
 * subcommand cannot be denied, so the whole command is. */
static void omit_rule(const struct planner *planner, struct user_step *step, struct slice rule)
{
    struct slice subcommand = rule;
    const struct slice command = text_split(&subcommand, '|');
    const bool denies = rule.data[0] == '-';
    const bool denies_more = denies && subcommand.size > 0 && planner->source->major_version < 7;
    if (denies ? denies_more : !is_needless(planner, rule)) {
        buf_print(&step->note, "%s%.*s",
                  step->is_loss ? " "
                                : "has rules that the source does "
                                  "not support: ",
                  SHOWN(rule));
        step->is_loss = true;
    }
    struct buf kept = {0};
    for (struct slice rest = buf_slice(&step->rules); rest.size > 0;) {
        const struct slice next = acl_next_rule(&rest);
        if (next.data != rule.data || denies_more) {
            buf_print(&kept, "%.*s ", SHOWN(next.data == rule.data ? command : next));
        }
    }
    buf_move(&step->rules, &kept);
}

/* Returns the type whose category a rule such as "-@json" names, or NULL. */
static const struct value_kind *module_of_rule(struct slice rule)
{
    char group[32] = "";
    if (rule.size > 2 && rule.data[1] == '@' && (rule.data[0] == '+' || rule.data[0] == '-')) {
        text_copy(group, sizeof group, slice_after(rule, 2));
    }
    for (char *at = group; *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    return module_kind_of_group(group);
}

/* Replaces the rule for a module's category with a rule for each of its commands. */
static void expand_rule(struct user_step *step, struct slice rule, const char *group)
{
    struct buf expanded = {0};
    for (struct slice rest = buf_slice(&step->rules); rest.size > 0;) {
        const struct slice next = acl_next_rule(&rest);
        if (next.data != rule.data) {
            buf_print(&expanded, "%.*s ", SHOWN(next));
            continue;
        }
        const struct command_row *row;
        for (size_t i = 0; (row = call_at(i)) != NULL; i++) {
            if (row->group != NULL && strcmp(row->group, group) == 0) {
                buf_print(&expanded, "%c%s ", rule.data[0], row->name);
            }
        }
    }
    buf_move(&step->rules, &expanded);
}

/* An older module has no category. Omitting "-@json" would then grant its commands. */
static bool replace_rule(const struct planner *planner, struct user_step *step, struct slice rule)
{
    const struct value_kind *module = module_of_rule(rule);
    bool has_module = false;
    if (module != NULL && !shard_find_module(planner->shard, module, &has_module)) {
        return false;
    }
    if (module != NULL && has_module) {
        expand_rule(step, rule, module->group);
    } else {
        omit_rule(planner, step, rule);
    }
    return true;
}

static bool dry_run_rules(struct shard *shard, const struct user_step *step,
                          struct response *ret_reply)
{
    struct acl_request request;
    struct buf rules = {0};
    buf_print(&rules, "%.*s" INVALID_RULE, SHOWN(step->rules));
    acl_request_init(&request, step->name, buf_slice(&rules));
    const bool is_sent = shard_call(shard, request.words, ret_reply);
    acl_request_done(&request);
    buf_done(&rules);
    return is_sent;
}

/* Each round removes a rule, or replaces a category with commands. */
static bool try_rules(const struct planner *planner, struct user_step *step)
{
    struct response reply;
    struct slice refused;
    do {
        if (!dry_run_rules(planner->shard, step, &reply)) {
            return false;
        }
        refused = acl_refused_rule(buf_slice(&step->rules), reply.text);
        if (refused.size > 0 && !replace_rule(planner, step, refused)) {
            return false;
        }
    } while (refused.size > 0);
    if (!text_contains(reply.text, slice_of_string("modifier '" INVALID_RULE))) {
        /* An "unknown command" error would quote the password hashes. */
        const bool is_unknown = response_is_error(&reply, "ERR unknown");
        const struct slice cause = is_unknown ? slice_of_string("unknown command") : reply.text;
        block(step,
              "is new or has changed in the cluster, but the source refuses ACL SETUSER (%.*s). "
              "Log in as a user that may run it, or make the change at the source yourself.",
              SHOWN(cause));
    } else if (step->is_loss) {
        remark(step, ". Remove them in the cluster, or accept a copy without them.");
    }
    return true;
}

/* No server deletes `default`, so this only tests the permission. */
static bool try_deletion(const struct planner *planner, struct user_step *step)
{
    struct response reply;
    if (!shard_call(planner->shard, WORDS("ACL", "DELUSER", "default"), &reply)) {
        return false;
    }
    if (!text_contains(reply.text, slice_of_string("cannot be removed"))) {
        block(step,
              "was deleted in the cluster, but the source refuses ACL DELUSER (%.*s). Log in as a "
              "user that may run it, or delete the user at the source yourself.",
              SHOWN(reply.text));
    }
    return true;
}

/* The cluster's copy lacks the rules that deny commands which only the source has. */
static bool keep_denials(const struct planner *planner, struct slice at_source,
                         struct user_step *step)
{
    struct migration *migration = planner->source->migration;
    struct adapted_rules adapted = {0};
    const bool is_sent = user_rules_adapt(&migration->target, step->name, at_source, &adapted);
    if (adapted.denials.size > 0) {
        buf_print(&step->rules, "%.*s ", (int)adapted.denials.size - 1,
                  (const char *)adapted.denials.data + 1);
    }
    adapted_rules_done(&adapted);
    return is_sent || migrate_fail_at_target(migration);
}

static bool plan_user(const struct planner *planner, struct user_step *step)
{
    const struct user_pair pair = pair_of(planner, step->name);
    decide(planner, &pair, step);
    if (pair.in_cluster != NULL && step->action >= ACTION_CREATE) {
        buf_print(&step->rules, "%.*s ", SHOWN(*pair.in_cluster));
        if ((pair.at_source != NULL && !keep_denials(planner, *pair.at_source, step)) ||
            !try_rules(planner, step)) {
            return false;
        }
    }
    /* That user needs +kv.follow, which would otherwise stop every rollback. */
    if (step->action == ACTION_CREATE && step->is_loss &&
        strcmp(step->name, planner->masteruser) == 0) {
        block(step, "is not copied, because it is the source's login for the cluster (masteruser), "
                    "and has rules that the source does not support.");
        step->is_loss = false;
    }
    if (pair.at_source != NULL && step->action >= ACTION_UPDATE) {
        protect_logins(planner, &pair, step);
    }
    return step->action != ACTION_DELETE || try_deletion(planner, step);
}

/* ---- the plan ---- */

static void add_followers(struct planner *planner, struct slice clients)
{
    while (clients.size > 0) {
        const struct slice line = text_split(&clients, '\n');
        if (text_contains(client_field(line, "flags"), slice_of_string("S")) ||
            slice_has_prefix(client_field(line, "name"), slice_of_string("sentinel-"))) {
            user_table_add(&planner->followers, client_field(line, "user"),
                           client_field(line, "addr"));
        }
    }
}

static bool read_source(struct planner *planner)
{
    struct shard *shard = planner->shard;
    struct response reply;
    if (!shard_call(shard, WORDS("ACL", "LIST"), &reply)) {
        return false;
    }
    user_table_add_list(&planner->at_source, reply);
    if (reply.type != '*') {
        text_copy(planner->refusal, sizeof planner->refusal, reply.text);
    }
    if (!shard_call(shard, WORDS("CONFIG", "GET", "masteruser"), &reply)) {
        return false;
    }
    text_copy(planner->masteruser, sizeof planner->masteruser,
              response_field(reply, "masteruser").text);
    if (!shard_call(shard, WORDS("CLIENT", "LIST"), &reply)) {
        return false;
    }
    add_followers(planner, reply.text);
    return true;
}

bool rollback_plan_make(struct rollback_plan *plan, const struct cluster_users *users,
                        struct source *source, struct shard *shard)
{
    struct planner planner = {.users = users, .source = source, .shard = shard};
    const struct user_table *tables[] = {&users->given, &users->baseline.table, &planner.at_source};
    bool is_done = read_source(&planner);
    *plan = (struct rollback_plan){0};
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        for (size_t j = 0; j < tables[i]->count; j++) {
            user_table_add(&plan->names, slice_of_string(tables[i]->entries[j].name),
                           slice_of_string(""));
        }
    }
    plan->steps = memory_new(plan->names.count + 1, sizeof *plan->steps);
    for (size_t i = 0; i < plan->names.count && is_done; i++) {
        plan->steps[i].name = plan->names.entries[i].name;
        is_done = plan_user(&planner, &plan->steps[i]);
    }
    user_table_done(&planner.at_source);
    user_table_done(&planner.followers);
    return is_done;
}

void rollback_plan_done(struct rollback_plan *plan)
{
    for (size_t i = 0; i < plan->names.count; i++) {
        buf_done(&plan->steps[i].rules);
        buf_done(&plan->steps[i].note);
    }
    free(plan->steps);
    user_table_done(&plan->names);
}
