/*
 * The command `watch`: follows the change stream (store/values/changes.h).
 *
 * Asks for the stream's entries page by page, and pauses when there are none. Each page begins with
 * the last entry of the previous page. If that entry is missing, the stream has been trimmed past
 * it.
 *
 * In a burst, such as when many keys expire together, the server makes changes faster than they can
 * be printed. So each step fetches more changes than it prints, and the rest wait in a backlog.
 */
#include "tools/shell/handlers.h"

#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "tools/shell/data_commands/multi.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/shard_admin/scope.h"

#include "base/number.h"

#include <inttypes.h>

enum {
    PAUSE_MS_MIN = 5, /* The pause doubles while nothing changes. */
    PAUSE_MS_MAX = 25,
    RETRY_MS = 500,
    NS_PER_MS = 1000000,
    ID_TEXT_SIZE = 48,
    PAGE_ENTRIES_MIN = 50, /* So many of the longest keys fit a reply. */
    PAGE_ENTRIES_MAX = 16000,
    PRINTED_PER_STEP = 1000,
    BACKLOG_SIZE_MAX = 256 * 1024 * 1024, /* bytes: a few million changes */
};

static const char remedy[] = "enable it with: kvapp client config set changes-stream changes";

struct change_id {
    uint64_t revision;
    uint64_t number;
};

struct change {
    struct change_id id;
    int64_t database;
    int64_t with; /* the other database of swapdb; else negative */
    struct slice event;
    struct slice key; /* empty if the event concerns whole databases */
    bool exists;
};

struct watch {
    struct cli *cli;
    struct slice prefix;
    struct buf stream;      /* its key */
    struct change_id place; /* the next page begins here; 0-0: the stream was empty */
    struct change_id next;  /* Earlier changes are not printed. */
    struct buf backlog;     /* changes to print: each a struct change, and its event and key */
    size_t printed;         /* bytes of the backlog */
    unsigned page_entries;
    uint64_t left;   /* changes until --limit is reached */
    bool is_stopped; /* The last entry says that the stream was turned off. */
};

static bool is_before(struct change_id a, struct change_id b)
{
    return a.revision != b.revision ? a.revision < b.revision : a.number < b.number;
}

/* ---- reading entries ---- */

static struct kvapp_value next_value(const struct kvapp_reply *reply, size_t *cursor)
{
    struct kvapp_value value;
    return kvapp_reply_value(reply, cursor, &value) ? value : (struct kvapp_value){0};
}

static struct slice next_bytes(const struct kvapp_reply *reply, size_t *cursor)
{
    const struct kvapp_value value = next_value(reply, cursor);
    return slice_of(value.bytes, value.size);
}

static struct change_id id_of(struct slice text)
{
    struct change_id id = {0};
    const uint8_t *dash = text.size == 0 ? NULL : memchr(text.data, '-', text.size);
    if (dash != NULL) {
        const size_t size = (size_t)(dash - text.data);
        (void)number_parse_digits(slice_of(text.data, size), &id.revision);
        (void)number_parse_digits(slice_of(dash + 1, text.size - size - 1), &id.number);
    }
    return id;
}

static struct change next_change(const struct kvapp_reply *reply, size_t *cursor)
{
    (void)next_value(reply, cursor);
    struct change change = {.id = id_of(next_bytes(reply, cursor)), .database = -1, .with = -1};
    for (size_t left = next_value(reply, cursor).count / 2; left > 0; left--) {
        const struct slice name = next_bytes(reply, cursor);
        const struct slice value = next_bytes(reply, cursor);
        if (slice_is_word(name, "db")) {
            (void)number_parse(value, &change.database);
        } else if (slice_is_word(name, "with")) {
            (void)number_parse(value, &change.with);
        } else if (slice_is_word(name, "event")) {
            change.event = value;
        } else if (slice_is_word(name, "key")) {
            change.key = value;
        } else if (slice_is_word(name, "revision")) {
            change.exists = !slice_is_word(value, "0");
        }
    }
    return change;
}

/* An empty key is a real one, except in events about whole databases or about the stream. */
static bool has_key(const struct change *change)
{
    return change->key.size > 0 ||
           (change->database >= 0 && change->with < 0 && !slice_is_word(change->event, "flushdb"));
}

/* Calls XRANGE or XREVRANGE. */
static int ask_range(struct watch *watch, const char *command, struct change_id from,
                     const char *to, unsigned entries, struct kvapp_reply *ret_reply)
{
    char id[ID_TEXT_SIZE];
    char count[INTEGER_TEXT_SIZE_MAX];
    (void)snprintf(count, sizeof count, "%u", entries);
    (void)snprintf(id, sizeof id, "%" PRIu64 "-%" PRIu64, from.revision, from.number);
    const struct kvapp_word words[] = {
        {command, strlen(command)}, {watch->stream.data, watch->stream.size},
        {id, strlen(id)},           {to, strlen(to)},
        KVAPP_WORD("count"),        {count, strlen(count)},
    };
    return kvapp_call(watch->cli->client, words, sizeof words / sizeof words[0], ret_reply);
}

static int ask_name(struct cli *cli, struct buf *ret_name)
{
    const struct kvapp_word words[] = {KVAPP_WORD("kv.changes")};
    struct kvapp_reply reply;
    size_t cursor = 0;
    const int status = kvapp_call(cli->client, words, 1, &reply);
    if (status == 0) {
        buf_append_slice(ret_name, next_bytes(&reply, &cursor));
    }
    return status;
}

/* ---- printing ---- */

static void print_json(struct output *output, const struct change *change)
{
    json_t *object = json_object();
    output_set(object, "ok", json_true());
    output_set_number(object, "revision", change->id.revision);
    output_set_bytes(output, object, "event", change->event);
    if (change->database >= 0) {
        output_set_number(object, "db", (uint64_t)change->database);
    }
    if (change->with >= 0) {
        output_set_number(object, "with", (uint64_t)change->with);
    }
    if (has_key(change)) {
        output_set_bytes(output, object, "key", change->key);
        output_set(object, "exists", json_boolean(change->exists));
    }
    output_json(output, object);
}

static void print_text(struct output *output, const struct change *change)
{
    (void)fprintf(output->out, "%" PRIu64 "\t", change->id.revision);
    if (change->database < 0) {
        (void)fputs("*", output->out);
    } else {
        (void)fprintf(output->out, "%" PRId64, change->database);
    }
    if (change->with >= 0) {
        (void)fprintf(output->out, ",%" PRId64, change->with);
    }
    (void)fputc('\t', output->out);
    output_bytes(output, change->event);
    if (has_key(change)) {
        (void)fputc('\t', output->out);
        output_bytes(output, change->key);
    }
    (void)fputc('\n', output->out);
}

static void add_to_backlog(struct watch *watch, const struct change *change)
{
    buf_append(&watch->backlog, change, sizeof *change);
    buf_append_slice(&watch->backlog, change->event);
    buf_append_slice(&watch->backlog, change->key);
}

static void print_backlog(struct watch *watch, size_t count_max)
{
    struct output *output = &watch->cli->output;
    struct reader backlog = reader_of(buf_slice(&watch->backlog));
    (void)reader_bytes(&backlog, watch->printed);
    for (size_t i = 0; i < count_max && backlog.left > 0 && !cli_is_interrupted(watch->cli); i++) {
        struct change change;
        memcpy(&change, reader_bytes(&backlog, sizeof change).data, sizeof change);
        change.event = reader_bytes(&backlog, change.event.size);
        change.key = reader_bytes(&backlog, change.key.size);
        (output->json ? print_json : print_text)(output, &change);
    }
    watch->printed = watch->backlog.size - backlog.left;
    if (watch->printed > backlog.left) {
        memmove(watch->backlog.data, backlog.at, backlog.left);
        watch->backlog.size = backlog.left;
        watch->printed = 0;
    }
}

/* Says why the changes cannot be followed. `error` is the word for programs. */
static void remark(const struct output *output, const char *sentence)
{
    if (!output->json && !output->quiet) {
        (void)fprintf(output->complaints, "%s\n", sentence);
    }
}

static enum exit_status show_error(struct watch *watch, int status)
{
    if (status == KV_ERR_WRONG_TYPE) {
        return output_refusal(&watch->cli->output, "wrong_type",
                              "the change stream's key holds another type of value, so changes "
                              "are not recorded; delete it ('kv.changes' prints its name)");
    }
    return cli_show_error(watch->cli, status);
}

/* ---- following ---- */

static enum exit_status take_page(struct watch *watch, const struct kvapp_reply *reply)
{
    struct output *output = &watch->cli->output;
    size_t cursor = 0;
    const size_t count = next_value(reply, &cursor).count;
    for (size_t i = 0; i < count && watch->left > 0; i++) {
        const struct change change = next_change(reply, &cursor);
        if (i == 0 && watch->place.revision != 0 && is_before(watch->place, change.id) &&
            !slice_is_word(change.event, "reset")) {
            print_backlog(watch, SIZE_MAX);
            return output_refusal(
                output, "trimmed",
                "the change stream has been trimmed past revision %" PRIu64
                ", and is complete from revision %" PRIu64
                " onward; read the keys again, or keep more changes: kvapp client "
                "config set changes-stream-length N",
                watch->next.revision, change.id.revision + (change.id.number > 0));
        }
        watch->place = change.id;
        watch->is_stopped = slice_is_word(change.event, "stop");
        if (is_before(change.id, watch->next)) {
            continue;
        }
        watch->next = (struct change_id){change.id.revision, change.id.number + 1};
        if (!has_key(&change) || slice_has_prefix(change.key, watch->prefix)) {
            add_to_backlog(watch, &change);
            watch->left--;
        }
    }
    return EXIT_DONE;
}

/* Whether asking again may help. */
static bool is_outage(int status)
{
    const char *kind = kvapp_err_kind(status);
    return strcmp(kind, "raft") == 0 || strcmp(kind, "network") == 0;
}

/* Asks for the next page, with as many entries as fit a reply. */
static int ask_page(struct watch *watch, struct kvapp_reply *ret_reply)
{
    int status = ask_range(watch, "xrange", watch->place, "+", watch->page_entries, ret_reply);
    while (status == KV_ERR_REPLY_TOO_LARGE && watch->page_entries > PAGE_ENTRIES_MIN) {
        watch->page_entries /= 2;
        status = ask_range(watch, "xrange", watch->place, "+", watch->page_entries, ret_reply);
    }
    return status;
}

/* Fetches the next page, and says how long to pause after it. `pause_ms` has the last pause. */
static enum exit_status step(struct watch *watch, uint64_t *pause_ms)
{
    struct cli *cli = watch->cli;
    const struct change_id before = watch->place;
    struct kvapp_reply reply;
    const int status = ask_page(watch, &reply);
    if (status != 0) {
        print_backlog(watch, SIZE_MAX);
    }
    if (cli_is_interrupted(cli)) {
        return EXIT_DONE;
    }
    if (status != 0 && is_outage(status)) {
        if (*pause_ms != RETRY_MS) {
            remark(&cli->output, "The cluster is unavailable; retrying");
        }
        cli_read_login_again(cli);
        *pause_ms = RETRY_MS;
        return EXIT_DONE;
    }
    if (status != 0) {
        return show_error(watch, status);
    }
    const enum exit_status exit_status = take_page(watch, &reply);
    const bool has_moved = is_before(before, watch->place);
    if (exit_status == EXIT_DONE && !has_moved && watch->is_stopped) {
        print_backlog(watch, SIZE_MAX);
        return output_refusal(&cli->output, "off", "the change stream was disabled or renamed; %s",
                              remedy);
    }
    const uint64_t longer_ms = *pause_ms == 0 ? PAUSE_MS_MIN : 2 * *pause_ms;
    const bool is_busy = has_moved || watch->backlog.size > 0;
    *pause_ms = is_busy ? 0 : longer_ms < PAUSE_MS_MAX ? longer_ms : PAUSE_MS_MAX;
    watch->page_entries = is_busy ? watch->page_entries : PAGE_ENTRIES_MAX;
    return exit_status;
}

static enum exit_status follow(struct watch *watch)
{
    struct cli *cli = watch->cli;
    enum exit_status exit_status = EXIT_DONE;
    uint64_t pause_ms = 0;
    while (exit_status == EXIT_DONE && watch->left > 0 && fflush(cli->output.out) == 0 &&
           cli_wait_until(cli, clock_now_ns() + pause_ms * NS_PER_MS)) {
        if (watch->backlog.size < BACKLOG_SIZE_MAX) {
            exit_status = step(watch, &pause_ms);
        }
        print_backlog(watch, watch->left == 0 ? SIZE_MAX : PRINTED_PER_STEP);
    }
    interrupt_forget(); /* Ctrl-C is how one leaves. */
    return exit_status;
}

/* Finds the last entry before the revision `from`, or the last one of all if that is 0. */
static int find_place(struct watch *watch, uint64_t from)
{
    const struct change_id end = {from - 1, UINT64_MAX};
    struct kvapp_reply reply;
    size_t cursor = 0;
    const int status = ask_range(watch, "xrevrange", end, "-", 1, &reply);
    watch->place = watch->next = (struct change_id){from, 0};
    if (status == 0 && next_value(&reply, &cursor).count > 0) {
        watch->place = next_change(&reply, &cursor).id;
    }
    if (from == 0) {
        watch->next = (struct change_id){watch->place.revision, watch->place.number + 1};
    }
    return status;
}

static enum exit_status run(struct watch *watch, uint64_t from)
{
    struct output *output = &watch->cli->output;
    int status = ask_name(watch->cli, &watch->stream);
    if (status == 0 && watch->stream.size == 0) {
        return output_refusal(output, "off", "the change stream is disabled; %s", remedy);
    }
    status = status != 0 ? status : find_place(watch, from);
    if (status != 0) {
        return show_error(watch, status);
    }
    if (watch->prefix.size > 0 && watch->prefix.data[watch->prefix.size - 1] == '*') {
        remark(output, "The argument is a prefix, not a pattern: omit the *");
    }
    if (from == 0) {
        remark(output, "Waiting for changes; press Ctrl-C to stop");
    }
    return follow(watch);
}

/* Whether `watch KEY...` is Redis's WATCH, because it makes no sense as the command of this file:
 * that takes one prefix, never ends without --limit, and needs the change stream. */
static bool is_redis_watch(struct cli *cli, const struct cli_call *call)
{
    if (call->count > 1 || cli->is_multi_ahead || cli->has_redis_syntax) {
        return true;
    }
    struct buf name = {0};
    const bool lacks_stream = call->has_capitals && (ask_name(cli, &name) != 0 || name.size == 0);
    buf_done(&name);
    return lacks_stream;
}

enum exit_status commands_watch_run(struct cli *cli, const struct cli_call *call)
{
    client_select(cli->client, 0); /* The change stream is in database 0, and covers all of them. */
    const struct options *options = call->options;
    const bool may_be_redis = cli->output.program == NULL && call->count > 0 &&
                              !options_given(options, OPTION_LIMIT) &&
                              !options_given(options, OPTION_FROM);
    if (may_be_redis && is_redis_watch(cli, call)) {
        return multi_run_watch(cli, call);
    }
    if (call->count > 1) {
        return cli_show_usage(cli, call->command);
    }
    if (scope_require_shard(cli, "the change stream") != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (may_be_redis && (call->has_capitals || notes_are_watched(cli))) {
        (call->has_capitals ? notes_warn : notes_print)(
            cli, "watch prints changes; for Redis's WATCH of one key, name the key twice");
        cli->multi.has_failed_watch |= call->has_capitals;
    } else if (call->has_capitals) {
        notes_print(cli, "watch prints changes; Redis's WATCH works only in the shell");
    }
    struct watch watch = {
        .cli = cli,
        .page_entries = PAGE_ENTRIES_MAX,
        .prefix = call->count == 0 ? slice_of(NULL, 0) : call->arguments[0],
        .left = options_given(options, OPTION_LIMIT) ? options_number(options, OPTION_LIMIT)
                                                     : UINT64_MAX,
    };
    const enum exit_status exit_status =
        run(&watch, options_given(options, OPTION_FROM) ? options_number(options, OPTION_FROM) : 0);
    buf_done(&watch.stream);
    buf_done(&watch.backlog);
    return exit_status;
}
