/*
 * Copies users to the cluster, since neither the RDB file nor the stream contains them.
 *
 * The migration only changes users that it has created, and only until an operator changes them.
 * Otherwise, the source's rules for `default` or for an administrator could open the cluster to
 * everyone, or lock out the migration. user_records.h explains how these users are told apart.
 */
#include "tools/migrate/redis/source.h"

#include "state/access/user.h"
#include "tools/migrate/redis/user_records.h"

enum copy_mode {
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
    uint64_t different_count;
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

static bool write_user(struct user_copy *copy, const struct known_user *user, struct slice rules)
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
    user_digest_at_source(reply.type == '-' ? NULL : &rules, record.at_source);
    if (reply.type == '-') {
        migrate_say("Warning: cannot %s the user %s (%.*s); do it manually",
                    is_new ? "create" : "update", user->name, SHOWN(reply.text));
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

/* ACL SETUSER has no dry run. But it is atomic, and its error quotes the first invalid rule. */
#define INVALID_RULE "kvapp-migrate-dry-run"

/* Sends rules that end with INVALID_RULE, so the reply is always an error. */
static bool try_rules(struct target *target, const char *name, struct slice rules,
                      struct response *ret_error)
{
    struct acl_request request;
    acl_request_init(&request, name, rules);
    const bool is_sent = target_call(target, request.words, ret_error);
    acl_request_done(&request);
    return is_sent;
}

/* Appends each reason why the cluster would refuse the user, after "; ". Changes nothing. */
static bool find_refusals(struct target *target, const char *name, struct slice rules,
                          struct buf *out)
{
    enum { REASONS_MAX = 20 };
    struct buf tried = {0};
    bool is_sent = true;
    if (strlen(name) > USER_NAME_SIZE_MAX) {
        buf_print(out, "; its name has more than %d bytes", USER_NAME_SIZE_MAX);
    }
    buf_print(&tried, "%.*s " INVALID_RULE, SHOWN(rules));
    for (size_t i = 0; i < REASONS_MAX; i++) {
        struct response error;
        is_sent = try_rules(target, name, buf_slice(&tried), &error);
        if (!is_sent || text_contains(error.text, slice_of_string("'" INVALID_RULE "'"))) {
            break;
        }
        buf_print(out, "; %.*s", SHOWN(error.text));
        const struct slice rule = acl_refused_rule(buf_slice(&tried), error.text);
        if (rule.size == 0) {
            break;
        }
        const size_t at = (size_t)(rule.data - tried.data);
        tried.size -= rule.size + 1;
        memmove(tried.data + at, slice_end(rule) + 1, tried.size - at);
    }
    buf_done(&tried);
    return is_sent;
}

/* For --check and --verify: says what write_user would do. */
static bool preview_user(struct user_copy *copy, const struct known_user *user, struct slice rules)
{
    const bool is_new = user->digest[0] == '\0';
    struct buf reasons = {0};
    const bool is_tried = find_refusals(copy->target, user->name, rules, &reasons);
    if (is_tried && reasons.size > 0) {
        migrate_say("Warning: the user %s cannot be %s%.*s. Change it at the source, or %s it in "
                    "the cluster yourself.",
                    user->name, is_new ? "migrated" : "updated", SHOWN(reasons),
                    is_new ? "create" : "update");
        copy->different_count++;
    } else if (is_tried && copy->mode == COPY_COMPARES) {
        migrate_say("The user %s %s%s", user->name,
                    is_new ? "is missing in the cluster" : "has changed at the source",
                    copy->is_followed ? "; the cut-over copies it" : "");
        copy->different_count += !copy->is_followed;
    }
    buf_done(&reasons);
    return is_tried;
}

/* For a user that the migration may change. */
static bool update_user(struct user_copy *copy, const struct known_user *user, struct slice rules)
{
    const bool is_new = user->digest[0] == '\0';
    char at_source[DIGEST_SIZE];
    user_digest_at_source(&rules, at_source);
    if (copy->requires_login && acl_is_open(rules)) {
        migrate_say("Warning: the user %s has no password, so its copy lets anyone log in to the "
                    "cluster. Give it a password at the source.",
                    user->name);
    }
    if (!is_new && strcmp(user->record.at_source, at_source) == 0) {
        return true;
    }
    return copy->mode < COPY_WRITES ? preview_user(copy, user, rules)
                                    : write_user(copy, user, rules);
}

/* ---- users that the migration leaves alone ---- */

/* Compares password hashes only, because servers print equal permissions in different ways. */
static bool has_passwords(const struct known_user *user, struct slice rules)
{
    while (rules.size > 0) {
        const struct slice rule = acl_next_rule(&rules);
        if (slice_has_prefix(rule, slice_of_string("#")) &&
            !text_contains(user->reply.text, slice_of(rule.data + 1, rule.size - 1))) {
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

static void report_kept_user(struct user_copy *copy, const struct known_user *user,
                             struct slice rules)
{
    const bool is_default = strcmp(user->name, "default") == 0;
    if (is_default && acl_is_enabled(rules) && is_restricted(rules) &&
        may_do_everything(user->reply)) {
        migrate_say("Warning: the user default is restricted at the source, but may do everything "
                    "in the cluster, and the migration does not change that. Set its rules with "
                    "ACL SETUSER.");
    }
    if (is_default && acl_is_open(rules) && copy->requires_login) {
        migrate_say("Warning: the source accepts clients without a login, but the cluster does "
                    "not, and the migration does not change that. Create a user for these clients "
                    "before the cut-over.");
    } else if (is_default && acl_is_enabled(rules) && !has_flag(user->reply, "on")) {
        migrate_say("Warning: the user default is disabled in the cluster, and the migration does "
                    "not enable it, so the source's password (requirepass) does not work there. "
                    "Before the cut-over, create a user for the clients that use it, or send the "
                    "cluster: ACL SETUSER default on resetpass >PASSWORD ~* &* +@all");
    } else if (!is_default && user_is_login(&copy->target->channel, user->name) &&
               !has_passwords(user, rules)) {
        migrate_say("Warning: the source's user %s is not copied, because it would replace the "
                    "cluster's administrator. Its password does not work in the cluster, so "
                    "create another user for its clients before the cut-over.",
                    user->name);
    } else if (!has_passwords(user, rules)) {
        copy->different_count += !is_default;
        migrate_say("Warning: the user %s already exists in the cluster, without the source's "
                    "password. Update it with ACL SETUSER before the cut-over.",
                    user->name);
    } else if (!is_default) {
        migrate_say(
            "The user %s keeps its rules, because %s. Compare them with the source's.", user->name,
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
    report_kept_user(copy, &user, at_source->text);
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
        migrate_say("The source no longer has the user %s; the cut-over deletes it", name);
    } else if (is_done && user.is_owned && !is_in_use) {
        is_done = target_demand(copy->target, WORDS("ACL", "DELUSER", name), &reply) &&
                  user_records_write(&copy->records, name, &(struct user_record){0});
        migrate_say("Deleted the user %s, because the source has deleted it", name);
    } else if (is_done && user.was_created) {
        migrate_say(
            "Warning: the source has deleted the user %s, but the cluster keeps it, because "
            "it was changed or is in use there. Delete it with ACL DELUSER.",
            name);
    } else if (is_done && !is_in_use) {
        migrate_say("The user %s exists only in the cluster, and is kept.", name);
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

static bool visit_users(struct source *source, struct user_copy *copy)
{
    struct migration *migration = source->migration;
    struct user_table at_source = {0};
    struct response list;
    copy->target = &migration->target;
    if (!read_default_user(source, copy) ||
        !shard_call(&source->shards[0], WORDS("ACL", "LIST"), &list)) {
        return false;
    }
    if (list.type != '*') {
        migrate_say("Warning: users are not copied in either direction, because ACL LIST failed: "
                    "%.*s",
                    SHOWN(list.text));
        return true;
    }
    user_table_add_list(&at_source, list);
    const bool is_copied =
        user_records_read(&copy->records, copy->target, source->shards[0].link.name) &&
        copy_all(copy, &at_source);
    user_records_done(&copy->records);
    user_table_done(&at_source);
    return is_copied || migrate_fail_at_target(migration);
}

bool source_copy_users(struct source *source, bool deletes)
{
    struct user_copy copy = {.mode = deletes ? COPY_DELETES : COPY_WRITES};
    return visit_users(source, &copy);
}

bool source_cut_over_users(struct source *source)
{
    struct migration *migration = source->migration;
    struct shard *shard = &source->shards[0];
    struct user_table at_source = {0};
    struct response list;
    if (!source_copy_users(source, true) || !shard_call(shard, WORDS("ACL", "LIST"), &list)) {
        return false;
    }
    user_table_add_list(&at_source, list);
    const bool is_stored = baseline_store(&migration->target, shard->link.name, &at_source);
    user_table_done(&at_source);
    return is_stored || migrate_fail_at_target(migration);
}

bool source_check_users(struct source *source)
{
    struct user_copy copy = {.mode = COPY_PREVIEWS};
    return visit_users(source, &copy);
}

bool source_compare_users(struct source *source, uint64_t *ret_different_count)
{
    struct user_copy copy = {.mode = COPY_COMPARES, .is_followed = source->link_count > 0};
    const bool is_compared = visit_users(source, &copy);
    *ret_different_count = copy.different_count;
    return is_compared;
}
