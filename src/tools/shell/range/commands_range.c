#include "tools/shell/range/commands_range.h"

#include "base/escape.h"
#include "tools/shell/keyspace/elsewhere.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/redis/notes.h"

#include <stdio.h>

enum { PAGE_SIZE = 1000 }; /* keys in one request of a list */

static struct kvapp_range range_of(const struct cli_call *call)
{
    struct slice start = call->options->values[OPTION_START].text;
    struct slice end = call->options->values[OPTION_END].text;
    struct slice prefix = call->count == 0 ? slice_of(NULL, 0) : call->arguments[0];
    return (struct kvapp_range){
        .start = start.data,
        .start_size = start.size,
        .end = end.data,
        .end_size = end.size,
        .prefix = prefix.data,
        .prefix_size = prefix.size,
    };
}

/* Prints a page. Stores its last key and a zero byte in `next_start`: the smallest key that can
 * follow, where the next page starts. */
static uint64_t show_page(struct output_list *list, const struct kvapp_reply *reply,
                          struct buf *next_start)
{
    struct kvapp_item item;
    size_t cursor = 0;
    uint64_t count = 0;
    struct slice last = {0};
    while (kvapp_reply_next(reply, list->values, &cursor, &item)) {
        output_list_item(list, &item);
        last = slice_of(item.key, item.key_size);
        count++;
    }
    buf_clear(next_start);
    buf_append_slice(next_start, last);
    buf_put_u8(next_start, 0);
    return count;
}

/* Explains an empty list to a user who has typed a pattern, as Redis expects. */
static void explain_pattern(struct cli *cli, const char *prefix, size_t size)
{
    if (size > 0 && memchr(prefix, '*', size) != NULL && !cli->output.json && !cli->output.quiet) {
        (void)fputs("The argument is a prefix, not a pattern: omit the *\n",
                    cli->output.complaints);
    }
}

/*
 * A scan omits large strings and other types. Appends the first such key in the range of a page to
 * `omitted`. That range ends at `end`, unless the page is the last one. Invalidates `page.data`.
 */
static void find_omitted(struct cli *cli, struct kvapp_range range, struct kvapp_reply page,
                         struct slice end, struct buf *omitted)
{
    struct buf copy = {0};
    buf_append(&copy, page.data, page.size);
    page.data = copy.data;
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
    const bool is_listed = kvapp_list(cli->client, &range, &keys) == 0;
    while (is_listed && omitted->size == 0 && kvapp_reply_next(&keys, false, &cursor, &key)) {
        const struct slice name = slice_of(key.key, key.key_size);
        while (slice_compare(slice_of(string.key, string.key_size), name) < 0 &&
               kvapp_reply_next(&page, true, &page_cursor, &string)) {
        }
        if (!slice_equal(slice_of(string.key, string.key_size), name)) {
            escape_text(name, omitted);
        }
    }
    buf_done(&copy);
}

/* Fetches and prints page by page, so that memory use does not grow with the number of keys. */
static enum exit_status list_range(struct cli *cli, const struct cli_call *call, bool values)
{
    struct kvapp_range range = range_of(call);
    range.values = values;
    uint64_t left = options_given(call->options, OPTION_LIMIT)
                        ? options_number(call->options, OPTION_LIMIT)
                        : UINT64_MAX;
    struct buf start = {0};
    struct buf next = {0};
    struct buf omitted = {0};
    struct output_list list;
    output_list_begin(&list, &cli->output, values);
    int status = 0;
    bool interrupted = false;
    for (bool more = true; more && status == 0 && !interrupted;) {
        struct kvapp_reply reply = {0};
        range.limit = left < PAGE_SIZE ? (uint32_t)left : PAGE_SIZE;
        status = keyspace_list(cli, &range, &reply);
        if (status == 0) {
            output_list_age(&list, &reply);
            uint64_t count = show_page(&list, &reply, &next);
            if (values && omitted.size == 0 && cli->keyspace != KEYSPACE_ETCD &&
                !cli->output.quiet) {
                find_omitted(cli, range, reply, buf_slice(&next), &omitted);
            }
            buf_clear(&start);
            buf_append_slice(&start, buf_slice(&next));
            left -= count < left ? count : left;
            more = reply.more && left > 0 && !ferror(cli->output.out);
            range.start = start.data;
            range.start_size = start.size;
            interrupted = more && cli_is_interrupted(cli);
            if (more && count == 0) {
                status = KV_ERR_MALFORMED;
            }
        }
    }
    output_list_end(&list, status, kvapp_client_error(cli->client));
    if (interrupted) {
        (void)fputs("Interrupted\n", cli->output.complaints);
    }
    if (omitted.size > 0) {
        notes_print(
            cli,
            "only strings of up to 1 MiB are shown, so %.*s and possibly other keys are omitted; "
            "'list' shows all keys, and 'type KEY' their type",
            (int)omitted.size, (const char *)omitted.data);
    } else if (status == 0 && list.count == 0) {
        explain_pattern(cli, range.prefix, range.prefix_size);
        elsewhere_note(cli, NULL);
    }
    buf_done(&omitted);
    buf_done(&next);
    buf_done(&start);
    return output_exit_status(status);
}

enum exit_status commands_range_list(struct cli *cli, const struct cli_call *call)
{
    return list_range(cli, call, options_number(call->options, OPTION_VALUES) != 0);
}

enum exit_status commands_range_scan(struct cli *cli, const struct cli_call *call)
{
    return list_range(cli, call, true);
}

enum exit_status commands_range_delete(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_range range = range_of(call);
    bool unlimited = range.prefix_size + range.start_size + range.end_size == 0;
    if (unlimited) {
        return output_usage(&cli->output, "Error: delete-range refuses to delete all keys; "
                                          "specify a prefix, --start or --end");
    }
    struct kvapp_reply reply = {0};
    reply.status = keyspace_delete_range(cli, &range, &reply);
    if (reply.status == 0) {
        output_deleted(&cli->output, reply.count);
    } else {
        output_failure(&cli->output, slice_of(NULL, 0), &reply, kvapp_client_error(cli->client));
    }
    return output_exit_status(reply.status);
}
