#include "tools/migrate/from_redis/user_records.h"

#include "base/hash.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

#define USER_PREFIX "user:"
#define RECORD_COMPLETE "complete"
#define RECORD_ROLLED_BACK "rolled-back"

static const char *const suffixes[] = {
    [ORIGIN_COPIED] = "", [ORIGIN_OWN] = " own", [ORIGIN_SEPARATE] = " separate"};

bool user_records_read(struct user_records *records, struct target *target, const char *link)
{
    struct response map = {0};
    *records = (struct user_records){.target = target, .link = link};
    if (!target_demand(target, WORDS("KV.FOLLOWING", link), &map)) {
        return false;
    }
    user_table_add_map(&records->table, map, USER_PREFIX);
    records->is_complete = response_field(map, RECORD_COMPLETE).text.size > 0;
    text_copy(records->rolled_back, sizeof records->rolled_back,
              response_field(map, RECORD_ROLLED_BACK).text);
    return true;
}

void user_records_done(struct user_records *records)
{
    user_table_done(&records->table);
}

struct user_record user_records_find(const struct user_records *records, const char *name)
{
    struct user_record record = {0};
    const struct slice *found = user_table_find(&records->table, name);
    if (found != NULL) {
        struct slice text = *found;
        text_copy(record.in_cluster, DIGEST_SIZE, text_split(&text, ' '));
        text_copy(record.at_source, DIGEST_SIZE, text_split(&text, ' '));
        record.origin = text.size == 0               ? ORIGIN_COPIED
                        : slice_is_word(text, "own") ? ORIGIN_OWN
                                                     : ORIGIN_SEPARATE;
    }
    return record;
}

static bool write_text(const struct user_records *records, const char *name, const char *value)
{
    return target_record(records->target, records->link, name, value);
}

bool user_records_write(const struct user_records *records, const char *name,
                        const struct user_record *record)
{
    char value[3 * DIGEST_SIZE] = "";
    if (record->origin != ORIGIN_UNKNOWN) {
        (void)snprintf(value, sizeof value, "%s %s%s", record->in_cluster, record->at_source,
                       suffixes[record->origin]);
    }
    char *key = memory_format(USER_PREFIX "%s", name);
    const bool is_written = write_text(records, key, value);
    free(key);
    return is_written;
}

/* ---- digests ---- */

void user_digest_of(const struct slice *text, char ret_digest[DIGEST_SIZE])
{
    ret_digest[0] = '\0';
    if (text != NULL) {
        (void)snprintf(ret_digest, DIGEST_SIZE, "%" PRIx64, hash_bytes(text->data, text->size));
    }
}

bool user_digest_in_cluster(struct target *target, const char *name, char ret_digest[DIGEST_SIZE],
                            struct response *ret_user)
{
    if (!target_demand(target, WORDS("ACL", "GETUSER", name), ret_user)) {
        return false;
    }
    user_digest_of(ret_user->number > 0 ? &ret_user->text : NULL, ret_digest);
    return true;
}

bool user_is_login(const struct channel *channel, const char *name)
{
    const bool has_user = channel->user != NULL && channel->user[0] != '\0';
    return strcmp(has_user ? channel->user : "default", name) == 0;
}

/* ---- the baseline ---- */

/* An interrupted removal leaves a baseline that is incomplete, and can still be handed over. */
static bool clear(const struct user_records *baseline)
{
    bool is_done = !baseline->is_complete || write_text(baseline, RECORD_COMPLETE, "");
    for (size_t i = 0; i < baseline->table.count && is_done; i++) {
        is_done =
            user_records_write(baseline, baseline->table.entries[i].name, &(struct user_record){0});
    }
    return is_done &&
           (baseline->rolled_back[0] == '\0' || write_text(baseline, RECORD_ROLLED_BACK, ""));
}

static bool store_user(const struct user_records *baseline, const struct user_records *copied,
                       const struct user_entry *user, const struct slice *at_source)
{
    struct user_record record = user_records_find(copied, user->name);
    struct response reply;
    if (record.origin == ORIGIN_UNKNOWN) {
        record.origin = at_source != NULL && !acl_same_login(user->text, *at_source)
                            ? ORIGIN_SEPARATE
                            : ORIGIN_OWN;
        user_digest_of(at_source, record.at_source);
        if (!user_digest_in_cluster(baseline->target, user->name, record.in_cluster, &reply)) {
            return false;
        }
    }
    return user_records_write(baseline, user->name, &record);
}

static bool store_users(const struct user_records *baseline, const char *link,
                        const struct user_table *at_source)
{
    struct user_records copied;
    struct user_table users = {0};
    struct response list = {0};
    bool is_done = user_records_read(&copied, baseline->target, link) &&
                   target_call(baseline->target, WORDS("ACL", "LIST"), &list);
    if (is_done) {
        user_table_add_list(&users, list);
    }
    /* A copied user that the operator has deleted in the cluster keeps its record, too. */
    for (size_t i = 0; i < copied.table.count && users.count > 0; i++) {
        user_table_add(&users, slice_of_string(copied.table.entries[i].name), slice_of_string(""));
    }
    for (size_t i = 0; i < users.count && is_done; i++) {
        const struct user_entry *user = &users.entries[i];
        is_done = store_user(baseline, &copied, user, user_table_find(at_source, user->name));
    }
    /* There are no users only if the cluster refuses to list them. */
    is_done = is_done && (users.count == 0 || write_text(baseline, RECORD_COMPLETE, "1"));
    user_table_done(&users);
    user_records_done(&copied);
    return is_done;
}

bool baseline_store(struct target *target, const char *link, const struct user_table *at_source)
{
    struct user_records baseline;
    const bool is_stored = user_records_read(&baseline, target, BASELINE) && clear(&baseline) &&
                           store_users(&baseline, link, at_source);
    user_records_done(&baseline);
    return is_stored;
}

bool baseline_note_rollback(struct migration *migration)
{
    struct user_records baseline;
    const bool is_noted = user_records_read(&baseline, &migration->target, BASELINE) &&
                          write_text(&baseline, RECORD_ROLLED_BACK, migration->url.address);
    user_records_done(&baseline);
    return is_noted;
}

bool baseline_hand_to_link(struct migration *migration, const char *link)
{
    struct target *target = &migration->target;
    const struct user_records copied = {.target = target, .link = link};
    struct user_records baseline;
    bool is_done = user_records_read(&baseline, target, BASELINE);
    const bool is_same_source = strcmp(baseline.rolled_back, migration->url.address) == 0;
    for (size_t i = 0; i < baseline.table.count && is_same_source && is_done; i++) {
        const char *name = baseline.table.entries[i].name;
        const struct user_record record = user_records_find(&baseline, name);
        is_done = record.origin != ORIGIN_COPIED || user_is_login(&target->channel, name) ||
                  user_records_write(&copied, name, &record);
    }
    is_done = is_done && clear(&baseline);
    user_records_done(&baseline);
    return is_done;
}
