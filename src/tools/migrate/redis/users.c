/*
 * Copies users, which neither the RDB file nor the stream contains.
 *
 * The migration only changes users that it has created, and only until an operator changes them.
 * The source's rules for `default` could open the cluster to everyone, or lock out the migration.
 * So the link has a record for each created user, with digests of how the migration has left it,
 * and of the source's rules.
 */
#include "tools/migrate/redis/source.h"

#include "base/hash.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

#define RECORD_PREFIX "user:"
#define BEING_CREATED "?" /* instead of the digest, until that is known */

enum { DIGEST_SIZE = 24 };

struct user_copy {
    struct target *target;
    const char *link;
    bool has_records;
    bool is_followed;
    bool deletes;
    bool only_compares;
    uint64_t different_count;
    struct response records;
};

/* A user of the cluster. */
struct user {
    char *name;
    char *record;              /* the name of its record */
    char digest[DIGEST_SIZE];  /* empty: it does not exist */
    struct response reply;     /* to ACL GETUSER; valid until the next call */
    bool was_created;          /* by the migration */
    bool is_owned;             /* It was not changed since. */
    struct slice copied_rules; /* their digest */
};

/* Takes the next rule. A selector in parentheses is one rule, although it contains spaces. */
static struct slice next_rule(struct slice *rules)
{
    struct slice rule = text_split(rules, ' ');
    while (rule.size > 0 && rule.data[0] == '(' && rule.data[rule.size - 1] != ')' &&
           rules->size > 0) {
        rule.size = (size_t)(slice_end(text_split(rules, ' ')) - rule.data);
    }
    return rule;
}

/* Valkey lists `alldbs` for users and selectors, which is what all users of kvapp have. */
static void drop_alldbs(struct slice rules, struct buf *out)
{
    while (rules.size > 0) {
        const struct slice word = text_split(&rules, ' ');
        if (slice_is_word(word, "(alldbs")) {
            buf_put_u8(out, '(');
        } else if (!slice_is_word(word, "alldbs")) {
            buf_append_slice(out, word);
            buf_put_u8(out, ' ');
        }
    }
}

/* Splits "user NAME RULES". */
static struct slice take_name(struct slice *line)
{
    (void)text_split(line, ' ');
    return text_split(line, ' ');
}

static bool contains(struct slice text, struct slice part)
{
    return text.size > 0 && memmem(text.data, text.size, part.data, part.size) != NULL;
}

/* ---- a user of the cluster ---- */

static bool read_digest(struct user_copy *copy, struct user *user)
{
    if (!target_demand(copy->target, WORDS("ACL", "GETUSER", user->name), &user->reply)) {
        return false;
    }
    user->digest[0] = '\0';
    if (user->reply.number > 0) {
        (void)snprintf(user->digest, DIGEST_SIZE, "%" PRIx64,
                       hash_bytes(user->reply.text.data, user->reply.text.size));
    }
    return true;
}

/* The caller frees user->record, also after a failure. */
static bool read_user(struct user_copy *copy, struct slice name, struct user *user)
{
    struct buf text = {0};
    buf_print(&text, RECORD_PREFIX "%.*s", SHOWN(name));
    buf_put_u8(&text, 0);
    *user = (struct user){.record = (char *)text.data};
    user->name = user->record + strlen(RECORD_PREFIX);
    if (!read_digest(copy, user)) {
        return false;
    }
    struct slice recorded = {0};
    for (struct response rest = copy->records; rest.text.size > 0 && recorded.size == 0;) {
        const bool is_own = slice_equal(response_next(&rest).text, slice_of_string(user->record));
        const struct slice value = response_next(&rest).text;
        recorded = is_own ? value : recorded;
    }
    user->was_created = recorded.size > 0;
    const struct slice left_as = text_split(&recorded, ' ');
    user->copied_rules = recorded;
    user->is_owned = user->was_created && (slice_is_word(left_as, BEING_CREATED) ||
                                           slice_is_word(left_as, user->digest));
    return true;
}

static bool record(struct user_copy *copy, const struct user *user, const char *value)
{
    struct response reply;
    return !copy->has_records ||
           target_demand(copy->target,
                         WORDS("KV.FOLLOW", "RECORD", copy->link, user->record, value), &reply);
}

static bool set_rules(struct target *target, const char *name, struct slice rules,
                      struct response *ret_reply)
{
    struct buf kept = {0};
    drop_alldbs(rules, &kept);
    const char **words = memory_new(kept.size + 5, sizeof *words);
    size_t count = 0;
    words[count++] = "ACL";
    words[count++] = "SETUSER";
    words[count++] = name;
    words[count++] = "reset";
    (void)buf_reserve(&kept, 1);
    for (rules = buf_slice(&kept); rules.size > 0;) {
        const struct slice rule = next_rule(&rules);
        kept.data[slice_end(rule) - kept.data] = '\0'; /* instead of the space */
        words[count++] = (const char *)rule.data;
    }
    const bool is_sent = target_call(target, words, ret_reply);
    free(words);
    buf_done(&kept);
    return is_sent;
}

static bool write_user(struct user_copy *copy, struct user *user, struct slice rules)
{
    const bool is_new = user->digest[0] == '\0';
    char before[DIGEST_SIZE];
    char of_rules[DIGEST_SIZE];
    char both[2 * DIGEST_SIZE] = "";
    struct response reply;
    (void)snprintf(of_rules, sizeof of_rules, "%" PRIx64, hash_bytes(rules.data, rules.size));
    if (!is_new && slice_is_word(user->copied_rules, of_rules)) {
        return true;
    }
    if (copy->only_compares) {
        migrate_say("The user %s %s%s", user->name,
                    is_new ? "is missing in the cluster" : "has changed at the source",
                    copy->is_followed ? "; the cut-over copies it" : "");
        copy->different_count += !copy->is_followed;
        return true;
    }
    memcpy(before, user->digest, sizeof before);
    if ((is_new && !record(copy, user, BEING_CREATED)) ||
        !set_rules(copy->target, user->name, rules, &reply)) {
        return false;
    }
    if (reply.type == '-') {
        of_rules[0] = '\0';
        migrate_say("Warning: cannot %s the user %s (%.*s); do it manually",
                    is_new ? "create" : "update", user->name, SHOWN(reply.text));
    }
    if (!read_digest(copy, user)) {
        return false;
    }
    if (strcmp(before, user->digest) != 0) {
        migrate_say("%s the user %s", is_new ? "Created" : "Updated", user->name);
    }
    if (user->digest[0] != '\0') {
        (void)snprintf(both, sizeof both, "%s %s", user->digest, of_rules);
    }
    return record(copy, user, both);
}

/* ---- copying ---- */

/* Compares password hashes only, because servers print equal permissions in different ways. */
static bool has_passwords(const struct user *user, struct slice rules)
{
    while (rules.size > 0) {
        const struct slice rule = next_rule(&rules);
        if (slice_has_prefix(rule, slice_of_string("#")) &&
            !contains(user->reply.text, slice_of(rule.data + 1, rule.size - 1))) {
            return false;
        }
    }
    return true;
}

static bool copy_user(struct user_copy *copy, struct slice rules)
{
    struct user user;
    bool is_copied = read_user(copy, take_name(&rules), &user);
    if (is_copied && (user.digest[0] == '\0' || user.is_owned)) {
        is_copied = write_user(copy, &user, rules);
    } else if (is_copied && !has_passwords(&user, rules)) {
        copy->different_count += strcmp(user.name, "default") != 0;
        migrate_say("Warning: the user %s already exists in the cluster, without the source's "
                    "password. Update it with ACL SETUSER before the cut-over.",
                    user.name);
    } else if (is_copied && strcmp(user.name, "default") != 0) {
        migrate_say(
            "The user %s keeps its rules, because %s. Compare them with the source's.", user.name,
            user.was_created ? "they were changed in the cluster" : "it exists in the cluster");
    }
    free(user.record);
    return is_copied;
}

static bool is_listed(struct response users, struct slice name)
{
    while (users.text.size > 0) {
        struct slice line = response_next(&users).text;
        if (slice_equal(take_name(&line), name)) {
            return true;
        }
    }
    return false;
}

/* For a user that the source does not have. */
static bool drop_user(struct user_copy *copy, struct slice name)
{
    struct user user;
    struct response reply;
    bool is_done = read_user(copy, name, &user);
    const char *login = copy->target->channel.user;
    const bool is_in_use = login != NULL && strcmp(login, user.name) == 0;
    if (is_done && user.is_owned && !is_in_use && !copy->deletes) {
        migrate_say("The source no longer has the user %s; the cut-over deletes it", user.name);
    } else if (is_done && user.is_owned && !is_in_use) {
        is_done = target_demand(copy->target, WORDS("ACL", "DELUSER", user.name), &reply) &&
                  record(copy, &user, "");
        migrate_say("Deleted the user %s, because the source has deleted it", user.name);
    } else if (is_done && user.was_created) {
        migrate_say(
            "Warning: the source has deleted the user %s, but the cluster keeps it, because "
            "it was changed or is in use there. Delete it with ACL DELUSER.",
            user.name);
    } else if (is_done && !is_in_use) {
        migrate_say("The user %s exists only in the cluster, and is kept.", user.name);
    }
    free(user.record);
    return is_done;
}

/* Copies the elements of a reply, so that they outlive the next call. */
static void keep(struct response *reply, struct buf *kept)
{
    buf_append_slice(kept, reply->text);
    reply->text = buf_slice(kept);
}

static bool copy_all(struct user_copy *copy, struct response users)
{
    struct response names = {0};
    struct buf kept = {0};
    bool is_done = target_demand(copy->target, WORDS("ACL", "USERS"), &names);
    keep(&names, &kept);
    for (struct response rest = users; is_done && rest.text.size > 0;) {
        is_done = copy_user(copy, response_next(&rest).text);
    }
    while (is_done && names.text.size > 0) {
        const struct slice name = response_next(&names).text;
        is_done = is_listed(users, name) || drop_user(copy, name);
    }
    buf_done(&kept);
    return is_done;
}

static bool visit_users(struct source *source, struct user_copy *copy)
{
    struct migration *migration = source->migration;
    struct target_abilities abilities;
    struct response users;
    copy->target = &migration->target;
    copy->link = source->shards[0].link.name;
    if (!source_compare_logins(source)) {
        return false;
    }
    /* The reply stays valid, because nothing else arrives on the shard's channel. */
    if (!shard_call(&source->shards[0], WORDS("ACL", "LIST"), &users)) {
        return false;
    }
    if (users.type != '*') {
        migrate_say("Warning: users are not copied, because ACL LIST failed: %.*s",
                    SHOWN(users.text));
        return true;
    }
    if (!target_read_abilities(copy->target, &abilities) ||
        (abilities.has_level_9 &&
         !target_demand(copy->target, WORDS("KV.FOLLOWING", copy->link), &copy->records))) {
        return migrate_fail_at_target(migration);
    }
    struct buf kept = {0};
    keep(&copy->records, &kept);
    copy->has_records = abilities.has_level_9;
    const bool is_copied = copy_all(copy, users);
    buf_done(&kept);
    return is_copied || migrate_fail_at_target(migration);
}

bool source_copy_users(struct source *source, bool deletes)
{
    struct user_copy copy = {.deletes = deletes};
    return visit_users(source, &copy);
}

bool source_compare_users(struct source *source, uint64_t *ret_different_count)
{
    struct user_copy copy = {.is_followed = source->link_count > 0, .only_compares = true};
    const bool is_compared = visit_users(source, &copy);
    *ret_different_count = copy.different_count;
    return is_compared;
}

/* ---- the default user ---- */

/* Takes the reply to ACL GETUSER. */
static bool needs_no_login(struct response user)
{
    size_t count = 0;
    for (struct response flags = response_field(user, "flags"); flags.text.size > 0;) {
        const struct slice flag = response_next(&flags).text;
        count += slice_is_word(flag, "on") || slice_is_word(flag, "nopass");
    }
    return count == 2;
}

bool source_compare_logins(struct source *source)
{
    struct migration *migration = source->migration;
    struct response user;
    if (!shard_call(&source->shards[0], WORDS("ACL", "GETUSER", "default"), &user)) {
        return false;
    }
    if (user.type == '*' ? needs_no_login(user) : migration->url.password[0] == '\0') {
        return true;
    }
    if (!target_call(&migration->target, WORDS("ACL", "GETUSER", "default"), &user)) {
        return migrate_fail_at_target(migration);
    }
    if (user.type == '*' && needs_no_login(user)) {
        migrate_say("Warning: the source requires a login, but anyone can read its data in the "
                    "cluster. Fix: ACL SETUSER default resetpass >PASSWORD");
    }
    return true;
}
