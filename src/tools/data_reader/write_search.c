#include "tools/data_reader/write_search.h"

#include "base/escape.h"
#include "base/glob.h"
#include "base/memory.h"
#include "etcd/state/calls.h"
#include "store/users/user.h"
#include "tools/common/exit_status.h"
#include "tools/common/terminal.h"
#include "types/json/path.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

/* Fewer digits of a SHA-1 could be the name of a function, such as "add". */
enum { SHA_DIGITS_MIN = 7 };

/* ---- options ---- */

bool write_search_is_specific(const struct options *options)
{
    return options_given(options, OPTION_FIELD) || options_given(options, OPTION_JSON_PATH) ||
           options_given(options, OPTION_SCRIPT) || options_given(options, OPTION_BY_USER);
}

/* Returns what is wrong with the path, or NULL. */
static const char *parse_path(struct path *path, struct slice text)
{
    if (!path_parse(path, text)) {
        return path->error;
    }
    size_t count = 0;
    for (uint32_t at = path->first; at != 0; at = path_node(path, at)->next) {
        count++;
    }
    return count > SEARCHED_SEGMENTS_MAX ? "too many segments" : NULL;
}

bool write_filter_init(struct write_filter *filter, const struct options *options, const char *name)
{
    *filter = (struct write_filter){.command = options_string(options, OPTION_COMMAND),
                                    .key = options->values[OPTION_KEY].text,
                                    .field = options->values[OPTION_FIELD].text,
                                    .script = options_string(options, OPTION_SCRIPT),
                                    .user = options_string(options, OPTION_BY_USER)};
    if (options_given(options, OPTION_FIELD) && options_given(options, OPTION_JSON_PATH)) {
        (void)tool_error(
            name, EXIT_USAGE,
            "--field is for hashes and --path for JSON documents, so no write matches both");
        return false;
    }
    if (options_given(options, OPTION_JSON_PATH)) {
        filter->path = memory_new(1, sizeof *filter->path);
        const char *problem = parse_path(filter->path, options->values[OPTION_JSON_PATH].text);
        if (problem != NULL) {
            (void)tool_error(name, EXIT_USAGE, "--path takes a JSON path, such as '$.price': %s",
                             problem);
            write_filter_done(filter);
            return false;
        }
    }
    if (options_given(options, OPTION_PATTERN)) {
        filter->pattern = glob_new(options->values[OPTION_PATTERN].text);
        filter->prefix = glob_prefix(options->values[OPTION_PATTERN].text);
    }
    return true;
}

void write_filter_done(struct write_filter *filter)
{
    glob_free(filter->pattern);
    if (filter->path != NULL) {
        path_done(filter->path);
        free(filter->path);
    }
    *filter = (struct write_filter){0};
}

void write_search_print(const struct options *options, FILE *out)
{
    static const enum option_id ids[] = {OPTION_KEY,       OPTION_PATTERN, OPTION_FIELD,
                                         OPTION_JSON_PATH, OPTION_SCRIPT,  OPTION_BY_USER};
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        if (options_given(options, ids[i])) {
            shell_quote_print_option(out, option_table[ids[i]].name,
                                     options_string(options, ids[i]));
        }
    }
}

/* ---- origins ---- */

void origin_put_script(struct write_origin origin, struct buf *out)
{
    if (origin.kind == ORIGIN_FUNCTION) {
        escape_text(origin.script, out);
    }
    for (size_t i = 0; origin.kind == ORIGIN_SCRIPT && i < origin.script.size; i++) {
        buf_print(out, "%02x", origin.script.data[i]);
    }
}

bool origin_has_user(struct write_origin origin)
{
    return origin.user.size > 0 && !slice_equal(origin.user, origin_unknown_user());
}

static bool script_matches(const char *wanted, struct write_origin origin)
{
    const size_t size = strlen(wanted);
    if (origin.kind == ORIGIN_FUNCTION) {
        return size == origin.script.size &&
               strncasecmp(wanted, (const char *)origin.script.data, size) == 0;
    }
    bool matches =
        origin.kind == ORIGIN_SCRIPT && size >= SHA_DIGITS_MIN && size <= 2 * ORIGIN_SHA_SIZE;
    for (size_t i = 0; i < size && matches; i++) {
        const unsigned digit = origin.script.data[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15;
        matches = wanted[i] == "0123456789abcdef"[digit] || wanted[i] == "0123456789ABCDEF"[digit];
    }
    return matches;
}

/* These entries have no origin either, but they are not the default user's. */
static bool is_made_by_server(const struct command *command)
{
    return command_is_call(command->operation) &&
           (command->number == EVICT_NUMBER || command->number == ETCD_CALL_END_LEASES);
}

enum write_match write_search_match(const struct write_filter *filter,
                                    const struct logged_write *write, struct write_origin origin)
{
    const bool lacks_script = filter->script != NULL && origin.kind == ORIGIN_UNKNOWN;
    const bool lacks_user = filter->user != NULL && slice_equal(origin.user, origin_unknown_user());
    const struct slice user =
        origin.user.size > 0 ? origin.user : slice_of_string(user_default_name);
    if ((filter->script != NULL && !lacks_script && !script_matches(filter->script, origin)) ||
        (filter->user != NULL && !lacks_user &&
         !slice_equal(slice_of_string(filter->user), user)) ||
        ((filter->script != NULL || filter->user != NULL) && is_made_by_server(write->command)) ||
        !logged_write_matches(write, filter)) {
        return WRITE_DIFFERS;
    }
    return lacks_script || lacks_user ? WRITE_UNKNOWN : WRITE_MATCHES;
}

void write_span_add(struct write_span *span, uint64_t index)
{
    span->first = span->count++ == 0 ? index : span->first;
    span->last = index;
}

int write_search_fail_unknown(const struct write_filter *filter, struct write_span unknown,
                              const char *name)
{
    const char *what = filter->script == NULL ? "user"
                       : filter->user == NULL ? "script"
                                              : "script or user";
    (void)fflush(stdout);
    return tool_error(
        name, EXIT_FAILED,
        "the log does not record the %s of %" PRIu64 " write%s in revisions %" PRIu64 " to %" PRIu64
        ", so the search is incomplete. Scripts and users are recorded from feature level %d on. "
        "Search by command, key or time instead, or use --from %" PRIu64,
        what, unknown.count, unknown.count == 1 ? "" : "s", unknown.first, unknown.last,
        LEVEL_ORIGINS, unknown.last + 1);
}
