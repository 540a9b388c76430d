#include "tools/shell/range/key_pages.h"

#include "base/escape.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/shard_admin/scope.h"

enum { PAGE_SIZE = 1000 }; /* keys in one request */

void key_pages_init(struct key_pages *pages, struct cli *cli, const struct kvapp_range *range,
                    struct output_list *list)
{
    *pages = (struct key_pages){.cli = cli, .range = *range, .list = list, .count = 1};
    pages->sources[0].page.more = true;
}

void key_pages_done(struct key_pages *pages)
{
    for (size_t i = 0; i < pages->count; i++) {
        buf_done(&pages->sources[i].bytes);
        buf_done(&pages->sources[i].start);
    }
    buf_done(&pages->omitted);
}

/* ---- pages ---- */

/*
 * A scan omits all types but strings. Appends the first such key in the range of a page to
 * `omitted`. That range ends at `end`, unless the page is the last one.
 */
static void find_omitted(struct kvapp_client *client, struct kvapp_range range,
                         struct kvapp_reply page, struct slice end, struct buf *omitted)
{
    range.values = false;
    range.limit = (uint32_t)page.count + 1;
    if (page.more) {
        range.end = end.data;
        range.end_size = end.size;
    }
    struct kvapp_reply keys = {0};
    struct kvapp_item key;
    struct kvapp_item string = {0};
    size_t cursor = 0;
    size_t page_cursor = 0;
    const bool is_listed = kvapp_list(client, &range, &keys) == 0;
    while (is_listed && omitted->size == 0 && kvapp_reply_next(&keys, false, &cursor, &key)) {
        const struct slice name = slice_of(key.key, key.key_size);
        while (slice_compare(slice_of(string.key, string.key_size), name) < 0 &&
               kvapp_reply_next(&page, true, &page_cursor, &string)) {
        }
        if (!slice_equal(slice_of(string.key, string.key_size), name)) {
            escape_text(name, omitted);
        }
    }
}

/* Keeps a copy of the page. The next one starts at its last key and a zero byte: the smallest key
 * that can follow. */
static int keep_page(struct key_source *source, const struct kvapp_reply *reply, bool values,
                     struct buf *ret_start)
{
    struct kvapp_item item;
    struct slice last = {0};
    bool is_empty = true;
    buf_clear(&source->bytes);
    buf_append(&source->bytes, reply->data, reply->size);
    source->page = *reply;
    source->page.data = source->bytes.data;
    source->cursor = 0;
    for (size_t cursor = 0; kvapp_reply_next(reply, values, &cursor, &item); is_empty = false) {
        last = slice_of(item.key, item.key_size);
    }
    buf_append_slice(ret_start, last);
    buf_put_u8(ret_start, 0);
    return reply->more && is_empty ? KV_ERR_MALFORMED : 0;
}

static int fetch(struct key_pages *pages, struct key_source *source, uint64_t wanted)
{
    struct cli *cli = pages->cli;
    struct kvapp_range range = pages->range;
    struct kvapp_reply reply = {0};
    struct buf next = {0};
    range.limit = wanted < PAGE_SIZE ? (uint32_t)wanted : PAGE_SIZE;
    if (source->start.size > 0) {
        range.start = source->start.data;
        range.start_size = source->start.size;
    }
    int status = source->client != NULL ? kvapp_list(source->client, &range, &reply)
                                        : keyspace_list(cli, &range, &reply);
    if (status != 0) {
        return status;
    }
    if (pages->list != NULL) {
        output_list_age(pages->list, &reply);
    }
    status = keep_page(source, &reply, range.values, &next);
    if (range.values && pages->omitted.size == 0 && cli->keyspace != KEYSPACE_ETCD &&
        !cli->output.quiet) {
        find_omitted(source->client != NULL ? source->client : cli->client, range, source->page,
                     buf_slice(&next), &pages->omitted);
    }
    buf_done(&source->start);
    source->start = next;
    return status;
}

/* ---- shards ---- */

/* Replaces the only source by one for each shard, once the client knows that there are shards. A
 * server's refusal of the first page tells it that, so other clusters get no extra request. */
static bool split(struct key_pages *pages)
{
    struct cli *cli = pages->cli;
    if (pages->count > 1 || cli->keyspace != 0 || scope_is_chosen(cli) ||
        shard_known_directory(cli->client) == NULL) {
        return false;
    }
    if (scope_discover_again(cli) != SHARDS_PRESENT) { /* --cluster may lack some of the shards. */
        return false;
    }
    pages->count = shard_known_directory(cli->client)->count;
    pages->status = 0;
    for (uint32_t i = 0; i < pages->count && pages->status == 0; i++) {
        pages->sources[i].page.more = true;
        pages->status = kvapp_shard_client(cli->client, i, &pages->sources[i].client);
    }
    return true;
}

/* Fetches a page for each source that has used up its last one. */
static void refill(struct key_pages *pages, uint64_t wanted)
{
    for (size_t i = 0; i < pages->count && pages->status == 0 && !pages->is_interrupted; i++) {
        struct key_source *source = &pages->sources[i];
        if (source->cursor >= source->page.size && source->page.more) {
            pages->is_interrupted = source->start.size > 0 && cli_is_interrupted(pages->cli);
            pages->status = pages->is_interrupted ? 0 : fetch(pages, source, wanted);
        }
    }
}

bool key_pages_next(struct key_pages *pages, uint64_t wanted, struct kvapp_item *ret_item)
{
    if (ferror(pages->cli->output.out)) {
        return false;
    }
    if (pages->sources[0].start.size == 0) {
        (void)split(pages);
    }
    refill(pages, wanted);
    if (pages->status == KV_ERR_WRONG_SHARD && split(pages)) {
        refill(pages, wanted);
    }
    struct key_source *first = NULL;
    size_t first_end = 0;
    for (size_t i = 0; i < pages->count && pages->status == 0 && !pages->is_interrupted; i++) {
        struct key_source *source = &pages->sources[i];
        struct kvapp_item item;
        size_t end = source->cursor;
        if (kvapp_reply_next(&source->page, pages->range.values, &end, &item) &&
            (first == NULL || slice_compare(slice_of(item.key, item.key_size),
                                            slice_of(ret_item->key, ret_item->key_size)) < 0)) {
            first = source;
            first_end = end;
            *ret_item = item;
        }
    }
    if (first != NULL) {
        first->cursor = first_end;
    }
    return first != NULL;
}
