/* The commands for ranges of keys: list, scan and delete-range. */
#include "tools/shell/handlers.h"

#include "tools/shell/data_commands/notes.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/range/key_pages.h"

#include <stdio.h>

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

/* Explains an empty list to a user who has typed a pattern, as Redis expects. */
static void explain_pattern(struct cli *cli, const char *prefix, size_t size)
{
    if (size > 0 && memchr(prefix, '*', size) != NULL && !cli->output.json && !cli->output.quiet) {
        (void)fputs("The argument is a prefix, not a pattern: omit the *\n",
                    cli->output.complaints);
    }
}

/* Fetches and prints page by page, so that memory use does not grow with the number of keys. */
static enum exit_status list_range(struct cli *cli, const struct cli_call *call, bool values)
{
    struct kvapp_range range = range_of(call);
    range.values = values;
    uint64_t left = options_given(call->options, OPTION_LIMIT)
                        ? options_number(call->options, OPTION_LIMIT)
                        : UINT64_MAX;
    struct output_list list;
    output_list_begin(&list, &cli->output, values);
    struct key_pages pages;
    key_pages_init(&pages, cli, &range, &list);
    for (struct kvapp_item item; left > 0 && key_pages_next(&pages, left, &item); left--) {
        output_list_item(&list, &item);
    }
    const int status = pages.status;
    output_list_end(&list, status, kvapp_client_error(cli->client));
    if (pages.is_interrupted) {
        (void)fputs("Interrupted\n", cli->output.complaints);
    }
    if (pages.omitted.size > 0) {
        notes_print(cli,
                    "only strings are shown, so %.*s and possibly other keys are omitted; "
                    "'list' shows all keys, and 'type KEY' their type",
                    (int)pages.omitted.size, (const char *)pages.omitted.data);
    } else if (status == 0 && list.count == 0) {
        explain_pattern(cli, range.prefix, range.prefix_size);
        elsewhere_note(cli, NULL);
    }
    key_pages_done(&pages);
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
