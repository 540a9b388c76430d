/*
 * Copies users, which neither the RDB file nor the stream contains. A user that the cluster already
 * has is never changed: the source's rules for `default` could open the cluster to everyone, or
 * lock out the migration.
 */
#include "app/migrate/redis/source.h"

#include "base/number.h"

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

static bool create_user(struct migration *migration, struct slice name, struct slice rules)
{
    struct channel *channel = &migration->target.channel;
    struct buf words = {0};
    struct buf kept = {0};
    size_t count = 3;
    request_add(&words, slice_of_string("ACL"));
    request_add(&words, slice_of_string("SETUSER"));
    request_add(&words, name);
    drop_alldbs(rules, &kept);
    for (rules = buf_slice(&kept); rules.size > 0; count++) {
        request_add(&words, next_rule(&rules));
    }
    buf_done(&kept);
    request_begin(&channel->out, count);
    buf_append_slice(&channel->out, buf_slice(&words));
    buf_done(&words);
    struct response reply;
    if (!channel_read(channel, &reply)) {
        return migrate_fail_at_target(migration);
    }
    if (reply.type == '-') {
        migrate_say("Warning: create the user %.*s yourself: %.*s", SHOWN(name), SHOWN(reply.text));
    } else {
        migrate_say("Created the user %.*s", SHOWN(name));
    }
    return true;
}

/* Splits "user NAME RULES". */
static struct slice take_name(struct slice *line)
{
    (void)text_split(line, ' ');
    return text_split(line, ' ');
}

/* Compares password hashes only, because servers print equal permissions in different ways. */
static bool has_passwords(struct slice own, struct slice rules)
{
    while (rules.size > 0) {
        const struct slice rule = next_rule(&rules);
        if (slice_has_prefix(rule, slice_of_string("#")) &&
            (own.size == 0 || memmem(own.data, own.size, rule.data, rule.size) == NULL)) {
            return false;
        }
    }
    return true;
}

static bool copy_user(struct migration *migration, struct response existing, struct slice rules)
{
    const struct slice name = take_name(&rules);
    while (existing.text.size > 0) {
        struct slice own = response_next(&existing).text;
        if (slice_equal(take_name(&own), name)) {
            if (!has_passwords(own, rules)) {
                migrate_say("Warning: the user %.*s already exists in the cluster, without the "
                            "source's password. Update it with ACL SETUSER before the cut-over.",
                            SHOWN(name));
            }
            return true;
        }
    }
    return create_user(migration, name, rules);
}

bool source_copy_users(struct source *source)
{
    struct migration *migration = source->migration;
    struct response users;
    struct response existing;
    /* The reply stays valid, because nothing else arrives on the shard's channel. */
    if (!shard_call(&source->shards[0], WORDS("ACL", "LIST"), &users)) {
        return false;
    }
    if (users.type != '*') {
        migrate_say("Warning: users are not copied, because ACL LIST failed: %.*s",
                    SHOWN(users.text));
        return true;
    }
    if (!target_demand(&migration->target, WORDS("ACL", "LIST"), &existing)) {
        return migrate_fail_at_target(migration);
    }
    struct buf kept = {0};
    buf_append_slice(&kept, existing.text);
    existing.text = buf_slice(&kept);
    bool is_copied = true;
    while (is_copied && users.text.size > 0) {
        is_copied = copy_user(migration, existing, response_next(&users).text);
    }
    buf_done(&kept);
    return is_copied;
}
