/*
 * Copies users to the cluster, since neither the RDB file nor the stream contains them.
 *
 * The migration only changes users that it has created, and only until an operator changes them.
 * Otherwise, the source's rules for `default` or for an administrator could open the cluster to
 * everyone, or lock out the migration. user_records.h explains how these users are told apart.
 *
 * A user is a loss if its clients cannot log in as they do at the source, or if it has other rules
 * that no operator has chosen.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/hash.h"
#include "tools/migrate/from_redis/user_records.h"

enum copy_mode {
    COPY_WATCHES,  /* It only finds the losses. */
    COPY_PREVIEWS, /* --check */
    COPY_COMPARES, /* --verify */
    COPY_WRITES,
    COPY_DELETES, /* It also writes. */
};

struct user_copy {
    enum copy_mode mode;
    bool is_followed;
    struct target *target;
    bool requires_login; /* The cluster does. */
    const struct source *source;
    struct loss_list losses;
    struct user_records records;
};

/* A user of the cluster. */
struct known_user {
    const char *name;
    char digest[DIGEST_SIZE]; /* empty: it does not exist */
    struct response reply;    /* to ACL GETUSER; valid until the next call */
    struct user_record record;
    bool was_created; /* by the migration */
    bool is_owned;    /* It was not changed since. */
};

/* Takes the reply to ACL GETUSER. */
static bool has_flag(struct response user, const char *flag)
{
    for (struct response flags = response_field(user, "flags"); flags.text.size > 0;) {
        if (slice_is_word(response_next(&flags).text, flag)) {
            return true;
        }
    }
    return false;
}

static bool needs_no_login(struct response user)
{
    return has_flag(user, "on") && has_flag(user, "nopass");
}

#define LOSE(copy, name, ...)                                                                      \
    (void)losses_add(&(copy)->losses.found, LOSS_USER, slice_of_string(name), __VA_ARGS__)
#define NOTE(copy, ...) ((copy)->mode == COPY_WATCHES ? (void)0 : migrate_say(__VA_ARGS__))

/* ---- a user of the cluster ---- */

static bool read_user(struct user_copy *copy, const char *name, struct known_user *user)
{
    *user = (struct known_user){.name = name, .record = user_records_find(&copy->records, name)};
    if (!user_digest_in_cluster(copy->target, name, user->digest, &user->reply)) {
        return false;
    }
    const char *left_as = user->record.in_cluster;
    user->was_created = user->record.origin != ORIGIN_UNKNOWN;
    user->is_owned = user->was_created &&
                     (strcmp(left_as, BEING_CREATED) == 0 || strcmp(left_as, user->digest) == 0);
    return true;
}

/* `original` is NULL if the copy is a loss, so that each visit examines the user again. */
static bool write_user(struct user_copy *copy, const struct known_user *user, struct slice rules,
                       const struct slice *original)
{
    const bool is_new = user->digest[0] == '\0';
    struct user_record record = {.origin = ORIGIN_COPIED, .in_cluster = BEING_CREATED};
    struct acl_request request;
    struct response reply;
    if (is_new && !user_records_write(&copy->records, user->name, &record)) {
        return false;
    }
    acl_request_init(&request, user->name, rules);
    const bool is_sent = target_call(copy->target, request.words, &reply);
    acl_request_done(&request);
    if (!is_sent) {
        return false;
    }
    user_digest_of(reply.type == '-' ? NULL : original, record.at_source);
    if (reply.type == '-') {
        LOSE(copy, user->name, "the cluster refuses it (%.*s)", SHOWN(reply.text));
    }
    if (!user_digest_in_cluster(copy->target, user->name, record.in_cluster, &reply)) {
        return false;
    }
    if (strcmp(user->digest, record.in_cluster) != 0) {
        migrate_say("%s the user %s", is_new ? "Created" : "Updated", user->name);
    }
    record.origin = record.in_cluster[0] == '\0' ? ORIGIN_UNKNOWN : ORIGIN_COPIED;
    return user_records_write(&copy->records, user->name, &record);
}

/* For --check and --verify: says what write_user would do. */
static void preview_user(struct user_copy *copy, const struct known_user *user)
{
    const char *state =
        user->digest[0] == '\0' ? "is missing in the cluster" : "has changed at the source";
    if (copy->mode == COPY_COMPARES && copy->is_followed) {
        migrate_say("The user %s %s; the cut-over copies it", user->name, state);
    } else if (copy->mode == COPY_COMPARES) {
        LOSE(copy, user->name, "it %s", state);
    }
}

static bool copy_rules(struct user_copy *copy, const struct known_user *user, struct slice rules)
{
    struct adapted_rules adapted = {0};
    bool is_done = user_rules_adapt(copy->target, user->name, rules, &adapted);
    const bool is_whole = adapted.refusals.size + adapted.dropped.size == 0;
    if (adapted.refusals.size > 0) {
        LOSE(copy, user->name, "change it at the source, or %s it in the cluster yourself%.*s",
             user->digest[0] == '\0' ? "create" : "update", SHOWN(adapted.refusals));
    } else if (!is_whole) {
        LOSE(copy, user->name, "its copy lacks rules for commands that kvapp does not have:%.*s",
             SHOWN(adapted.dropped));
    }
    if (is_done && adapted.refusals.size == 0 && copy->mode >= COPY_WRITES) {
        is_done = write_user(copy, user, buf_slice(&adapted.kept), is_whole ? &rules : NULL);
    } else if (is_done && is_whole) {
        preview_user(copy, user);
    }
    adapted_rules_done(&adapted);
    return is_done;
}

/* For a user that the migration may change. */
static bool update_user(struct user_copy *copy, const struct known_user *user, struct slice rules)
{
    const bool is_new = user->digest[0] == '\0';
    char at_source[DIGEST_SIZE];
    user_digest_of(&rules, at_source);
    if (copy->requires_login && acl_is_open(rules)) {
        NOTE(copy,
             "Warning: the user %s has no password, so its copy lets anyone log in to the "
             "cluster. Give it a password at the source.",
             user->name);
    }
    return (!is_new && strcmp(user->record.at_source, at_source) == 0) ||
           copy_rules(copy, user, rules);
}

/* ---- users that the migration leaves alone ---- */

/* Compares password hashes only, because servers print equal permissions in different ways. */
static bool has_passwords(const struct known_user *user, struct slice rules)
{
    while (rules.size > 0) {
        const struct slice rule = acl_next_rule(&rules);
        if (slice_has_prefix(rule, slice_of_string("#")) &&
            !text_contains(user->reply.text, slice_after(rule, 1))) {
            return false;
        }
    }
    return true;
}

/* Redis 6.0 has no rules for channels. */
static bool is_restricted(struct slice rules)
{
    return !acl_same_permissions(rules, slice_of_string("~* &* +@all")) &&
           !acl_same_permissions(rules, slice_of_string("~* +@all"));
}

/* Takes the reply to ACL GETUSER. */
static bool may_do_everything(struct response user)
{
    return has_flag(user, "on") && slice_is_word(response_field(user, "commands").text, "+@all") &&
           slice_is_word(response_field(user, "keys").text, "~*") &&
           slice_is_word(response_field(user, "channels").text, "&*");
}

static void examine_default(struct user_copy *copy, const struct known_user *user,
                            struct slice rules)
{
    if (acl_is_open(rules) && copy->requires_login) {
        LOSE(copy, user->name,
             "the source accepts clients without a login, but the cluster does not. Create a user "
             "for these clients, and then accept this loss");
    } else if (!has_flag(user->reply, "on") || !has_passwords(user, rules)) {
        LOSE(copy, user->name,
             "the source's password (requirepass) does not work in the cluster. Create a user for "
             "the clients that use it, and then accept this loss. Or send the cluster: ACL SETUSER "
             "default on resetpass >PASSWORD ~* &* +@all");
    } else if (is_restricted(rules) && may_do_everything(user->reply)) {
        LOSE(copy, user->name,
             "it is restricted at the source, but may do everything in the cluster. Set its rules "
             "with ACL SETUSER");
    }
}

static void examine_kept_user(struct user_copy *copy, const struct known_user *user,
                              struct slice rules)
{
    const bool is_enabled = acl_is_enabled(rules);
    if (strcmp(user->name, "default") == 0) {
        if (is_enabled) {
            examine_default(copy, user, rules);
        }
    } else if (copy->source->is_kvapp && user_is_login(&copy->target->channel, user->name)) {
        /* `kvapp init` gives each site its own administrator, as it does its own CA. */
        NOTE(copy, "Each site keeps its own user %s.", user->name);
    } else if (is_enabled && !has_passwords(user, rules)) {
        LOSE(copy, user->name, "%s",
             user_is_login(&copy->target->channel, user->name)
                 ? "it would replace the cluster's administrator, so its password does not work "
                   "there. Create another user for its clients, and then accept this loss"
                 : "it exists in the cluster, without the source's password. Update it with ACL "
                   "SETUSER");
    } else if (is_enabled != has_flag(user->reply, "on")) {
        LOSE(copy, user->name, "it is disabled only %s. Update it with ACL SETUSER",
             is_enabled ? "in the cluster" : "at the source");
    } else {
        NOTE(copy, "The user %s keeps its rules, because %s. Compare them with the source's.",
             user->name,
             user->was_created ? "they were changed in the cluster" : "it exists in the cluster");
    }
}

/* ---- copying ---- */

static bool copy_user(struct user_copy *copy, const struct user_entry *at_source)
{
    struct known_user user;
    if (!read_user(copy, at_source->name, &user)) {
        return false;
    }
    if (user.digest[0] == '\0' || user.is_owned) {
        return update_user(copy, &user, at_source->text);
    }
    examine_kept_user(copy, &user, at_source->text);
    return true;
}

/* For a user that the source does not have. */
static bool drop_user(struct user_copy *copy, const char *name)
{
    struct known_user user;
    struct response reply;
    bool is_done = read_user(copy, name, &user);
    const bool is_in_use = user_is_login(&copy->target->channel, name);
    if (is_done && user.is_owned && !is_in_use && copy->mode != COPY_DELETES) {
        NOTE(copy, "The source no longer has the user %s; the cut-over deletes it", name);
    } else if (is_done && user.is_owned && !is_in_use) {
        is_done = target_demand(copy->target, WORDS("ACL", "DELUSER", name), &reply) &&
                  user_records_write(&copy->records, name, &(struct user_record){0});
        migrate_say("Deleted the user %s, because the source has deleted it", name);
    } else if (is_done && user.was_created && user.digest[0] != '\0') {
        LOSE(copy, name,
             "the source has deleted it, but the cluster keeps it, because it was changed or "
             "is in use there. Delete it with ACL DELUSER");
    } else if (is_done && !is_in_use) {
        NOTE(copy, "The user %s exists only in the cluster, and is kept.", name);
    }
    return is_done;
}

static bool copy_all(struct user_copy *copy, const struct user_table *at_source)
{
    struct response names = {0};
    struct user_table in_cluster = {0};
    bool is_done = target_demand(copy->target, WORDS("ACL", "USERS"), &names);
    while (is_done && names.text.size > 0) {
        user_table_add(&in_cluster, response_next(&names).text, slice_of_string(""));
    }
    for (size_t i = 0; i < at_source->count && is_done; i++) {
        is_done = copy_user(copy, &at_source->entries[i]);
    }
    for (size_t i = 0; i < in_cluster.count && is_done; i++) {
        const char *name = in_cluster.entries[i].name;
        is_done = user_table_find(at_source, name) != NULL || drop_user(copy, name);
    }
    user_table_done(&in_cluster);
    return is_done;
}

static bool read_default_user(struct source *source, struct user_copy *copy)
{
    struct response user;
    if (!target_call(copy->target, WORDS("ACL", "GETUSER", "default"), &user)) {
        return migrate_fail_at_target(source->migration);
    }
    copy->requires_login = user.type != '*' || !needs_no_login(user);
    return true;
}

static uint64_t digest_of(struct response list)
{
    return list.type == '*' ? hash_bytes(list.text.data, list.text.size) | 1 : 0;
}

static bool visit_users(struct source *source, struct user_copy *copy)
{
    struct user_table at_source = {0};
    struct response list;
    if (!read_default_user(source, copy) ||
        !shard_call(&source->shards[0], WORDS("ACL", "LIST"), &list)) {
        return false;
    }
    if (copy->mode >= COPY_WRITES) {
        source->users_digest = digest_of(list);
    }
    if (list.type != '*') {
        if (source->major_version >= 6) {
            (void)losses_add_unnamed(&copy->losses.found, LOSS_USER,
                                     "the source refuses ACL LIST (%.*s). Create its users in the "
                                     "cluster, and then accept this loss",
                                     SHOWN(list.text));
        }
        return true;
    }
    user_table_add_list(&at_source, list);
    const bool is_copied =
        user_records_read(&copy->records, copy->target, source->shards[0].link.name) &&
        copy_all(copy, &at_source);
    user_records_done(&copy->records);
    user_table_done(&at_source);
    return is_copied || migrate_fail_at_target(source->migration);
}

static bool run(struct source *source, enum copy_mode mode)
{
    struct user_copy copy = {.mode = mode,
                             .is_followed = source->link_count > 0,
                             .target = &source->migration->target,
                             .source = source};
    const bool is_complete = source_open_losses(source, &copy.losses) && visit_users(source, &copy);
    return source_close_losses(source, &copy.losses, LOSS_BIT(LOSS_USER), is_complete);
}

bool source_copy_users(struct source *source, bool deletes)
{
    return run(source, deletes ? COPY_DELETES : COPY_WRITES);
}

bool source_compare_users(struct source *source, bool reports)
{
    const bool is_check = source->migration->mode == MIGRATE_CHECK;
    return run(source, !reports ? COPY_WATCHES : is_check ? COPY_PREVIEWS : COPY_COMPARES);
}

bool source_find_new_users(struct source *source, bool *ret_has_changed)
{
    struct response list;
    if (!shard_call(&source->shards[0], WORDS("ACL", "LIST"), &list)) {
        return false;
    }
    *ret_has_changed = digest_of(list) != source->users_digest;
    return true;
}

bool source_store_baseline(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct user_table at_source = {0};
    struct response list;
    if (!shard_call(shard, WORDS("ACL", "LIST"), &list)) {
        return false;
    }
    user_table_add_list(&at_source, list);
    const bool is_stored = baseline_store(&migration->target, shard->link.name, &at_source);
    user_table_done(&at_source);
    return is_stored || migrate_fail_at_target(migration);
}
