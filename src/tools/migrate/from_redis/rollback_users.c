/*
 * Copies the cluster's users to the source during a rollback, as rollback_plan.h decides. All
 * differences that will remain are printed before the first change. The baseline is updated last,
 * so a rerun completes whatever an interrupted rollback has left undone.
 */
#include "tools/migrate/from_redis/rollback_plan.h"

#include "base/memory.h"

#include <stdlib.h>

struct user_rollback {
    struct source *source;
    enum rollback_users_mode mode;
    struct cluster_users users;
    struct rollback_plan *plans; /* one for each shard */
};

/* Whether the source gets a change, or may have got one from an interrupted rollback. */
static bool has_changes(const struct user_rollback *rollback, const struct rollback_plan *plan)
{
    const enum user_action least =
        rollback->users.baseline.is_complete ? ACTION_RECORD : ACTION_CREATE;
    for (size_t i = 0; i < plan->names.count; i++) {
        if (plan->steps[i].action >= least) {
            return true;
        }
    }
    return false;
}

/* ---- reporting ---- */

static void report_step(struct user_rollback *rollback, const struct shard *shard,
                        const struct user_step *step)
{
    static const char *const differences[] = {[ACTION_CREATE] = "exists only in the cluster",
                                              [ACTION_UPDATE] = "differs from the cluster's",
                                              [ACTION_DELETE] = "was deleted in the cluster"};
    if (rollback->mode == USERS_REPORT_ONLY && step->action >= ACTION_CREATE) {
        migrate_say("Warning: %s: the user %s %s. The source was not changed, because its users "
                    "may be newer.",
                    shard->address, step->name, differences[step->action]);
    } else if (step->is_loss) {
        (void)losses_add(&rollback->source->unstored, LOSS_USER, slice_of_string(step->name),
                         "the user %s %.*s", step->name, SHOWN(step->note));
    } else if (step->note.size > 0 && rollback->mode != USERS_CHECK) {
        migrate_say("Note: %s: the user %s %.*s", shard->address, step->name, SHOWN(step->note));
    }
}

static bool report_followers(struct source *source, struct shard *shard)
{
    bool has_sentinels = false;
    if (!shard_list_replicas(source, shard) || !shard_find_sentinels(shard, &has_sentinels)) {
        return false;
    }
    for (size_t at = 0; at < shard->replicas.size; at += ADDRESS_SIZE_MAX) {
        migrate_say("Warning: the replica %s keeps its old users, because Redis does not replicate "
                    "them. Copy them from ACL LIST at %s before it serves clients, or before "
                    "Sentinel can promote it.",
                    (const char *)shard->replicas.data + at, shard->address);
    }
    if (has_sentinels) {
        migrate_say("Warning: the Sentinels that monitor %s keep their own users. Update these, "
                    "and check their auth-user and auth-pass.",
                    shard->address);
    }
    return true;
}

static bool plan_shard(struct user_rollback *rollback, struct shard *shard,
                       struct rollback_plan *plan)
{
    if (!rollback_plan_make(plan, &rollback->users, rollback->source, shard)) {
        return false;
    }
    for (size_t i = 0; i < plan->names.count; i++) {
        report_step(rollback, shard, &plan->steps[i]);
    }
    return rollback->source->is_kvapp || rollback->mode == USERS_REPORT_ONLY ||
           rollback->mode == USERS_CHECK || !has_changes(rollback, plan) ||
           report_followers(rollback->source, shard);
}

/* ---- changing ---- */

/* Keeps `default` and the administrator out of the reach of the next cut-over. */
static enum user_origin origin_after(const struct user_rollback *rollback, const char *name)
{
    const struct user_records *baseline = &rollback->users.baseline;
    const enum user_origin origin = user_records_find(baseline, name).origin;
    const bool is_own = origin >= ORIGIN_OWN || strcmp(name, "default") == 0 ||
                        user_is_login(&baseline->target->channel, name);
    return is_own ? ORIGIN_OWN : ORIGIN_COPIED;
}

static bool apply_step(struct user_rollback *rollback, struct shard *shard,
                       const struct user_step *step)
{
    struct response reply;
    if (step->action == ACTION_DELETE) {
        if (!shard_demand(shard, WORDS("ACL", "DELUSER", step->name), &reply)) {
            return false;
        }
        migrate_say("%s: deleted the user %s", shard->address, step->name);
        return true;
    }
    /* Without this record, a rerun could take the new user for the source's own. */
    const struct user_record begun = {.origin = origin_after(rollback, step->name),
                                      .in_cluster = BEING_CREATED};
    if (step->action == ACTION_CREATE &&
        !user_records_write(&rollback->users.baseline, step->name, &begun)) {
        return migrate_fail_at_target(rollback->source->migration);
    }
    struct acl_request request;
    acl_request_init(&request, step->name, buf_slice(&step->rules));
    const bool is_set = shard_demand(shard, request.words, &reply);
    acl_request_done(&request);
    if (is_set) {
        migrate_say("%s: %s the user %s%s", shard->address,
                    step->action == ACTION_CREATE ? "created" : "updated", step->name,
                    acl_is_open(buf_slice(&step->rules))      ? ", which needs no password"
                    : acl_is_enabled(buf_slice(&step->rules)) ? ""
                                                              : ", which is disabled");
    }
    return is_set;
}

/* CONFIG REWRITE saves the users only if Redis has no ACL file. */
static bool save_users(struct shard *shard)
{
    struct response reply;
    char cause[256];
    if (!shard_call(shard, WORDS("ACL", "SAVE"), &reply)) {
        return false;
    }
    if (reply.type == '+') {
        return true;
    }
    text_copy(cause, sizeof cause, reply.text);
    if (!shard_call(shard, WORDS("CONFIG", "GET", "aclfile"), &reply)) {
        return false;
    }
    const bool has_file = response_field(reply, "aclfile").text.size > 0;
    if (has_file || !fence_persist(&shard->channel)) {
        migrate_say("Warning: %s gets its old users back when it restarts, because %s failed%s%s. "
                    "Save the output of ACL LIST in its configuration.",
                    shard->address, has_file ? "ACL SAVE" : "CONFIG REWRITE", has_file ? ": " : "",
                    has_file ? cause : "");
    }
    return true;
}

static bool apply_plan(struct user_rollback *rollback, struct shard *shard,
                       const struct rollback_plan *plan)
{
    for (size_t i = 0; i < plan->names.count; i++) {
        if (plan->steps[i].action >= ACTION_CREATE &&
            !apply_step(rollback, shard, &plan->steps[i])) {
            return false;
        }
    }
    return rollback->source->is_kvapp || !has_changes(rollback, plan) || save_users(shard);
}

/* The first shard stands for all, as it does when users are copied to the cluster. */
static bool update_baseline(struct user_rollback *rollback)
{
    const struct rollback_plan *plan = &rollback->plans[0];
    struct user_table at_source = {0};
    struct response list;
    if (!shard_call(&rollback->source->shards[0], WORDS("ACL", "LIST"), &list)) {
        return false;
    }
    user_table_add_list(&at_source, list);
    bool is_done = true;
    for (size_t i = 0; i < plan->names.count && is_done; i++) {
        const char *name = plan->steps[i].name;
        const struct slice *digest = user_table_find(&rollback->users.digests, name);
        struct user_record record = {0};
        if (digest != NULL) {
            record.origin = origin_after(rollback, name);
            text_copy(record.in_cluster, DIGEST_SIZE, *digest);
            user_digest_of(user_table_find(&at_source, name), record.at_source);
        }
        is_done = plan->steps[i].action == ACTION_KEEP ||
                  user_records_write(&rollback->users.baseline, name, &record);
    }
    user_table_done(&at_source);
    return is_done || migrate_fail_at_target(rollback->source->migration);
}

static bool run(struct user_rollback *rollback)
{
    struct source *source = rollback->source;
    if (!cluster_users_read(&rollback->users, &source->migration->target)) {
        return migrate_fail_at_target(source->migration);
    }
    if (rollback->users.listed.count == 0) {
        return migrate_fail("the cluster refuses ACL LIST, so its users cannot be copied. Log in "
                            "to it as an administrator.");
    }
    for (size_t i = 0; i < source->count; i++) {
        if (!plan_shard(rollback, &source->shards[i], &rollback->plans[i])) {
            return false;
        }
    }
    if (rollback->mode == USERS_ALL_OR_NONE && losses_count_unaccepted(&source->unstored) > 0) {
        return false;
    }
    if (rollback->mode == USERS_REPORT_ONLY || rollback->mode == USERS_CHECK) {
        return true;
    }
    for (size_t i = 0; i < source->count; i++) {
        if (!apply_plan(rollback, &source->shards[i], &rollback->plans[i])) {
            return false;
        }
    }
    return update_baseline(rollback);
}

bool rollback_users(struct source *source, enum rollback_users_mode mode)
{
    struct user_rollback rollback = {
        .source = source, .mode = mode, .plans = memory_new(source->count, sizeof *rollback.plans)};
    const bool is_done = run(&rollback);
    for (size_t i = 0; i < source->count; i++) {
        rollback_plan_done(&rollback.plans[i]);
    }
    free(rollback.plans);
    cluster_users_done(&rollback.users);
    return is_done;
}
