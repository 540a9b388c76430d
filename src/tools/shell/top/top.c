/* The command `top`: shows the client activity of all servers, and their memory use. */
#include "tools/shell/handlers.h"

#include "base/memory.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/top/top_report.h"

#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    PERIOD_MS = 1000,
    ANSWER_MS_MAX = 800, /* A server that takes longer is left out of a report on a terminal. */
    LINES_DEFAULT = 24,  /* of a terminal that does not tell */
    NS_PER_MS = 1000000,
    OVERVIEW_PERIODS = 5, /* The overview costs requests, which the report would show. */
};

/* The cluster or the shard that is shown, or all shards. */
struct watched {
    struct top_report sum; /* of several shards */
    size_t count;
    struct kvapp_activity_view *views[SHARDS_MAX]; /* NULL: the shard was down at the start */
    struct top_report reports[SHARDS_MAX];
};

static struct top_report *report_of(struct watched *watched)
{
    return watched->count == 1 ? &watched->reports[0] : &watched->sum;
}

static void add_answer(void *context, const struct kvapp_activity *activity)
{
    top_report_add(context, activity);
}

/* ---- what went wrong ---- */

static void print_failures(FILE *out, const struct top_report *report)
{
    for (size_t i = 0; i < report->server_count; i++) {
        const struct top_server *server = &report->servers[i];
        if (server->status != 0) {
            (void)fprintf(out, "%s: %s\n", server->address, server->error);
        }
    }
}

static bool has_answer(const struct top_report *report)
{
    bool has = report->server_count == 0;
    for (size_t i = 0; i < report->server_count; i++) {
        has |= report->servers[i].status == 0;
    }
    return has;
}

/* If no server has answered, prints why. */
static enum exit_status check_answers(struct cli *cli, const struct top_report *report)
{
    const struct top_server *first = &report->servers[0];
    return has_answer(report) ? EXIT_DONE : output_error(&cli->output, first->status, first->error);
}

/* ---- reports ---- */

static void print_once(struct cli *cli, const struct top_report *report)
{
    if (cli->output.json) {
        output_json(&cli->output, top_output_json(&cli->output, report));
        return;
    }
    top_output_text(cli->output.out, report, SIZE_MAX);
    (void)fflush(cli->output.out);
    if (!cli->output.quiet) {
        (void)overview_print(cli->remarks, &report->overview, notes_are_watched(cli));
    }
    print_failures(cli->output.complaints, report);
}

static size_t terminal_lines(FILE *out)
{
    struct winsize size = {0};
    return ioctl(fileno(out), TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row
                                                                         : LINES_DEFAULT;
}

/* Draws a report over the last one, line by line, so that nothing flickers. Long lines are cut: the
 * terminal does not wrap them meanwhile. */
static void redraw(FILE *out, const struct top_report *report)
{
    char *text = NULL;
    size_t size = 0;
    FILE *memory = open_memstream(&text, &size);
    if (memory == NULL) {
        return;
    }
    size_t lines = terminal_lines(out) - 1;
    print_failures(memory, report);
    const size_t used = overview_print(memory, &report->overview, true);
    top_output_text(memory, report, lines > used ? lines - used : 1);
    (void)fclose(memory);
    (void)fputs("\033[?7l\033[H", out);
    for (char *line = text; *line != '\0' && lines > 0; lines--) {
        const size_t length = strcspn(line, "\n");
        (void)fprintf(out, "%.*s\033[K\n", (int)length, line);
        line += length + (line[length] == '\n');
    }
    (void)fputs("\033[J\033[?7h", out);
    (void)fflush(out);
    free(text);
}

/* Makes a report from the answers of all servers that come in time. Returns 0 or an error. */
static int look(struct cli *cli, struct watched *watched, uint32_t wait_ms)
{
    top_report_clear(&watched->sum);
    for (size_t i = 0; i < watched->count; i++) {
        struct top_report *report = &watched->reports[i];
        int status = 0;
        if (watched->views[i] != NULL) {
            top_report_clear(report);
            status = kvapp_activity_look(watched->views[i], wait_ms, add_answer, report);
        }
        if (status != 0 && watched->count == 1) {
            return status;
        }
        if (status != 0) { /* Asking that shard again would delay each report by the timeout. */
            char name[32];
            (void)snprintf(name, sizeof name, "Shard %zu", i);
            top_report_add(report,
                           &(struct kvapp_activity){.address = name,
                                                    .status = status,
                                                    .error = kvapp_client_error(cli->client)});
            kvapp_activity_free(watched->views[i]);
            watched->views[i] = NULL;
        }
        top_report_merge(&watched->sum, report);
    }
    top_report_sort(report_of(watched));
    return 0;
}

/* The sum of several shards has no overview. */
static void update_overview(struct cli *cli, struct watched *watched)
{
    struct top_report *report = &watched->reports[0];
    report->overview = (struct overview){0};
    for (size_t i = 0; watched->count == 1 && i < report->server_count; i++) {
        if (report->servers[i].status == 0) {
            (void)overview_add(&report->overview, cli, report->servers[i].address);
        }
    }
}

/* As look, but takes as long as a request may, and prints an error. */
static enum exit_status try_look(struct cli *cli, struct watched *watched)
{
    const int status = look(cli, watched, cli->timeout_ms);
    return status != 0 ? cli_show_error(cli, status) : check_answers(cli, report_of(watched));
}

/* Shows a new report every second, until Ctrl-C. It goes on while servers do not answer. */
static void show(struct cli *cli, struct watched *watched)
{
    uint64_t next_ns = clock_now_ns();
    (void)fputs("\033[2J", cli->output.out);
    for (unsigned i = 0; cli_wait_until(cli, next_ns += (uint64_t)PERIOD_MS * NS_PER_MS); i++) {
        if (look(cli, watched, ANSWER_MS_MAX) == 0) {
            if (i % OVERVIEW_PERIODS == 0) {
                update_overview(cli, watched);
            }
            redraw(cli->output.out, report_of(watched));
        }
    }
    interrupt_forget(); /* Ctrl-C is how one leaves. */
}

static bool wait_a_period(struct cli *cli)
{
    return cli_wait_until(cli, clock_now_ns() + (uint64_t)PERIOD_MS * NS_PER_MS);
}

/* Prints one report when the memory scan is complete, or after --timeout with its progress. */
static enum exit_status report_once(struct cli *cli, struct watched *watched)
{
    const struct top_report *report = report_of(watched);
    const uint64_t end_ns = clock_now_ns() + (uint64_t)cli->timeout_ms * NS_PER_MS;
    bool is_scanning;
    do {
        if (!wait_a_period(cli)) {
            return EXIT_DONE;
        }
        const enum exit_status exit_status = try_look(cli, watched);
        if (exit_status != EXIT_DONE) {
            return exit_status;
        }
        is_scanning = top_report_is_scanning(report);
    } while (is_scanning && clock_now_ns() < end_ns);
    update_overview(cli, watched);
    print_once(cli, report);
    if (is_scanning && !cli->output.json && !cli->output.quiet) {
        (void)fputs("The memory scan is incomplete. Raise --timeout to wait for it.\n",
                    cli->remarks);
    }
    for (size_t i = 0; i < watched->count; i++) {
        if (!has_answer(&watched->reports[i])) {
            return EXIT_NO_ANSWER;
        }
    }
    return EXIT_DONE;
}

static enum exit_status run(struct cli *cli, const struct cli_call *call,
                            struct kvapp_client *const *clients, size_t count)
{
    const bool is_once = options_number(call->options, OPTION_ONCE) != 0 || cli->output.json ||
                         isatty(fileno(cli->output.out)) == 0;
    struct watched *watched = memory_new(1, sizeof *watched);
    for (; watched->count < count; watched->count++) {
        watched->views[watched->count] = kvapp_activity_new(clients[watched->count]);
    }
    /* The servers begin to count, and start a new memory scan, with the first look. */
    enum exit_status exit_status = try_look(cli, watched);
    if (exit_status == EXIT_DONE && !is_once) {
        show(cli, watched);
    } else if (exit_status == EXIT_DONE) {
        exit_status = report_once(cli, watched);
    }
    for (size_t i = 0; i < count; i++) {
        top_report_done(&watched->reports[i]);
        kvapp_activity_free(watched->views[i]);
    }
    top_report_done(&watched->sum);
    free(watched);
    return exit_status;
}

enum exit_status top_run(struct cli *cli, const struct cli_call *call)
{
    return run(cli, call, &cli->client, 1);
}

enum exit_status top_run_on_all_shards(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_client *clients[SHARDS_MAX];
    const size_t count = shard_known_directory(cli->client)->count;
    for (unsigned shard = 0; shard < count; shard++) {
        const int status = kvapp_shard_client(cli->client, shard, &clients[shard]);
        if (status != 0) {
            return cli_show_error(cli, status);
        }
    }
    return run(cli, call, clients, count);
}
