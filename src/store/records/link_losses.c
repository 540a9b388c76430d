#include "store/records/link_losses.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/values/links.h"

#include <stdlib.h>

enum { NAMES_SIZE_MAX = 16 * 1024 };

/* ---- records ---- */

static bool take_prefix(struct slice *text, const char *prefix)
{
    const size_t size = strlen(prefix);
    if (!slice_has_prefix(*text, slice_of(prefix, size))) {
        return false;
    }
    *text = slice_of(text->data + size, text->size - size);
    return true;
}

void link_losses_add_record(struct link_losses *losses, struct slice name, struct slice value)
{
    struct loss loss = {.count = 1};
    const uint8_t *space = value.size == 0 ? NULL : memchr(value.data, ' ', value.size);
    if (slice_equal(name, slice_of_string(LINK_RECORD_GUARDED))) {
        losses->is_guarded = true;
    } else if (take_prefix(&name, LINK_RECORD_SKIP)) {
        link_losses_accept(losses, name);
    } else if (take_prefix(&name, LINK_RECORD_LOSS) && loss_kind_of(name, &loss.kind) &&
               space != NULL) {
        (void)number_parse_digits(slice_of(value.data, (size_t)(space - value.data)), &loss.count);
        text_copy_printable(loss.name, sizeof loss.name, name);
        text_copy_printable(loss.reason, sizeof loss.reason,
                            slice_of(space + 1, (size_t)(slice_end(value) - space - 1)));
        losses->at = memory_make_room(losses->at, losses->count, &losses->capacity, sizeof loss);
        losses->at[losses->count++] = loss;
    }
}

void link_losses_accept(struct link_losses *losses, struct slice patterns)
{
    buf_append_slice(&losses->accepted, patterns);
    buf_append(&losses->accepted, ",", 2);
    losses->accepted.size--; /* The next patterns replace the NUL. */
}

void link_losses_done(struct link_losses *losses)
{
    free(losses->at);
    buf_done(&losses->accepted);
    *losses = (struct link_losses){0};
}

static struct link_losses losses_of(const struct map *map, const char *link)
{
    static const char *const prefixes[] = {LINK_RECORD_LOSS, LINK_RECORD_SKIP};
    struct link_losses losses = {0};
    struct buf name = {0};
    struct buf value = {0};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        const struct slice prefix = slice_of_string(prefixes[i]);
        buf_clear(&name);
        buf_append_slice(&name, prefix);
        while (link_next_record(map, link, &name, &value) &&
               slice_has_prefix(buf_slice(&name), prefix)) {
            link_losses_add_record(&losses, buf_slice(&name), buf_slice(&value));
        }
    }
    losses.is_guarded = link_find_number(map, link, LINK_RECORD_GUARDED, &(uint64_t){0});
    buf_done(&name);
    buf_done(&value);
    for (size_t i = 0; i < losses.count; i++) {
        losses.at[i].is_accepted = losses_accept(link_losses_accepted(&losses), losses.at[i].name);
    }
    return losses;
}

size_t link_count_losses(const struct map *map, const char *link, unsigned *kinds)
{
    struct link_losses losses = losses_of(map, link);
    size_t count = 0;
    for (size_t i = 0; i < losses.count; i++) {
        if (!losses.at[i].is_accepted) {
            *kinds |= LOSS_BIT(losses.at[i].kind);
            count++;
        }
    }
    link_losses_done(&losses);
    return count;
}

/* ---- commands ---- */

bool link_losses_allow_removal(struct store *store, unsigned keyspaces, struct slice name)
{
    char first[LOSS_NAME_SIZE] = "";
    for (struct source_link link = {0}; first[0] == '\0' && link_next(&store->map, &link);) {
        if ((link.keyspace & keyspaces) == 0 ||
            (name.data != NULL && !slice_equal(name, slice_of_string(link.name)))) {
            continue;
        }
        struct link_losses losses = losses_of(&store->map, link.name);
        for (size_t i = 0; losses.is_guarded && i < losses.count && first[0] == '\0'; i++) {
            if (!losses.at[i].is_accepted) {
                memcpy(first, losses.at[i].name, sizeof first);
            }
        }
        link_losses_done(&losses);
    }
    return first[0] == '\0' ||
           fail_with(store,
                     "LOSSES the copy is not whole (%.100s): KV.LOSSES lists the losses, and "
                     "KV.SKIPLOSSES accepts them by name",
                     first);
}

static void put_loss(struct buf *out, const char *link, const struct loss *loss)
{
    enum { FIELDS = 5 };
    const char *const texts[] = {"loss", loss->name, "reason", loss->reason, "link", link};
    (void)reply_put_many(out, VALUE_MAP, FIELDS);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        reply_put_bytes(out, slice_of_string(texts[i]));
    }
    reply_put_bytes(out, slice_of_string("count"));
    reply_put_integer(out, (int64_t)loss->count);
    reply_put_bytes(out, slice_of_string("accepted"));
    reply_put_integer(out, loss->is_accepted);
}

void link_losses_execute_list(struct store *store, struct reader *, struct reply *)
{
    const size_t at = reply_open(store, VALUE_ARRAY);
    size_t count = 0;
    for (struct source_link link = {0}; link_next(&store->map, &link);) {
        struct link_losses losses = losses_of(&store->map, link.name);
        for (size_t i = 0; i < losses.count; i++, count++) {
            put_loss(&store->page, link.name, &losses.at[i]);
        }
        link_losses_done(&losses);
    }
    reply_close(store, at, count);
}

/* Stores only the patterns that accept a loss, so a mistyped one has no later effect. */
static int64_t skip_in_link(struct map *map, const char *link, const char *patterns)
{
    struct link_losses losses = losses_of(map, link);
    int64_t count = 0;
    for (struct slice pattern; losses_next_pattern(&patterns, &pattern);) {
        char record[sizeof LINK_RECORD_SKIP + LOSS_NAME_SIZE] = LINK_RECORD_SKIP;
        char *text = record + strlen(LINK_RECORD_SKIP);
        text_copy_printable(text, LOSS_NAME_SIZE, pattern);
        for (size_t i = 0; pattern.size < LOSS_NAME_SIZE && i < losses.count; i++) {
            if (!losses.at[i].is_accepted && losses_accept(text, losses.at[i].name)) {
                link_record(map, link, slice_of_string(record), slice_of_string("1"));
                losses.at[i].is_accepted = true;
                count++;
            }
        }
    }
    link_losses_done(&losses);
    return count;
}

void link_losses_execute_skip(struct store *store, struct reader *arguments, struct reply *)
{
    struct link_losses given = {0};
    int64_t count = 0;
    if (arguments->left > NAMES_SIZE_MAX) {
        (void)fail_with(store, "ERR the names have more than %d bytes", NAMES_SIZE_MAX);
        return;
    }
    while (arguments->left > 0) {
        link_losses_accept(&given, reader_sized(arguments));
    }
    for (struct source_link link = {0}; link_next(&store->map, &link);) {
        count += skip_in_link(&store->map, link.name, link_losses_accepted(&given));
    }
    link_losses_done(&given);
    reply_put_integer(&store->page, count);
}
