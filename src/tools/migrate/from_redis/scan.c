#include "tools/migrate/from_redis/scan.h"

#include "base/escape.h"
#include "base/fixed_text.h"
#include "tools/migrate/migrate.h"

#include <inttypes.h>

void scan_report(const struct scan *scan, struct slice key, const char *finding)
{
    enum { SHOWN_SIZE_MAX = 200 };
    struct buf name = {0};
    escape_text(slice_of(key.data, key.size < SHOWN_SIZE_MAX ? key.size : SHOWN_SIZE_MAX), &name);
    migrate_say("\"%.*s\" in database %s: %s", SHOWN(name), scan->database, finding);
    buf_done(&name);
}

static bool demand(struct scan *scan, const char *const *words, struct response *ret_reply)
{
    return channel_demand(scan->channel, words, ret_reply) ||
           migrate_fail("%s", scan->channel->error);
}

/* Copies the keys to `page`, because on_page may read further replies. */
static struct response copy_page(struct response keys, struct slice skipped, struct buf *page)
{
    int64_t count = 0;
    buf_clear(page);
    while (keys.text.size > 0) {
        const struct slice key = response_next(&keys).text;
        if (skipped.size == 0 || !slice_equal(key, skipped)) {
            request_add(page, key);
            count++;
        }
    }
    return (struct response){.type = '*', .number = count, .text = buf_slice(page)};
}

static bool scan_database(struct scan *scan, struct slice skipped, struct buf *page)
{
    struct buf cursor = {0};
    struct response reply;
    bool continues = demand(scan, WORDS("SELECT", scan->database), &reply);
    buf_append(&cursor, "0", 2);
    while (continues) {
        continues = demand(scan,
                           WORDS("SCAN", (const char *)cursor.data, "COUNT",
                                 scan->type == NULL ? "200" : "2000",
                                 scan->type == NULL ? NULL : "TYPE", scan->type),
                           &reply);
        if (!continues) {
            break;
        }
        buf_set(&cursor, response_next(&reply).text);
        buf_put_u8(&cursor, 0);
        const struct response keys = copy_page(response_next(&reply), skipped, page);
        continues = keys.text.size == 0 || scan->on_page(scan, keys);
        if (strcmp((const char *)cursor.data, "0") == 0) {
            break;
        }
    }
    buf_done(&cursor);
    return continues;
}

bool scan_all(struct scan *scan)
{
    struct response info;
    struct buf keyspace = {0};
    struct buf page = {0};
    struct buf change_stream = {0};
    bool continues =
        (!scan->is_kvapp || channel_find_change_stream(scan->channel, &change_stream) ||
         migrate_fail("%s", scan->channel->error)) &&
        demand(scan, WORDS("INFO", "keyspace"), &info);
    if (continues) {
        buf_append_slice(&keyspace, info.text);
    }
    for (struct slice lines = buf_slice(&keyspace); continues && lines.size > 0;) {
        struct slice line = text_split(&lines, '\n');
        const struct slice name = text_split(&line, ':');
        if (slice_has_prefix(name, slice_of_string("db"))) {
            (void)snprintf(scan->database, sizeof scan->database, "%.*s", (int)name.size - 2,
                           (const char *)name.data + 2);
            const bool is_first = strcmp(scan->database, "0") == 0;
            continues = scan_database(
                scan, is_first ? buf_slice(&change_stream) : slice_of(NULL, 0), &page);
        }
    }
    buf_done(&change_stream);
    buf_done(&keyspace);
    buf_done(&page);
    return continues;
}

/* ---- unsupported types ---- */

const char *missing_types_add(struct missing_types *types, struct slice name)
{
    char text[MODULE_TEXT_SIZE];
    size_t index = 0;
    (void)rdb_describe_module_type(name, text);
    while (index < types->count && index + 1 < MISSING_TYPES_MAX &&
           strcmp(types->at[index].text, text) != 0) {
        index++;
    }
    struct missing_type *type = &types->at[index];
    if (index == types->count) {
        types->count++;
        text_copy(type->text, sizeof type->text,
                  slice_of_string(types->count < MISSING_TYPES_MAX ? text : "(other)"));
    }
    type->key_count++;
    return type->text;
}

void scan_report_types(const struct missing_types *types)
{
    for (size_t i = 0; i < types->count; i++) {
        const struct missing_type *type = &types->at[i];
        migrate_say("kvapp does not support the type %s: %" PRIu64 " key%s", type->text,
                    type->key_count, type->key_count == 1 ? "" : "s");
    }
}
