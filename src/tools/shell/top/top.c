/* The command `top`: shows the client activity of all servers, and their memory use. */
#include "tools/shell/handlers.h"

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

/* If no server has answered, prints why. */
static enum exit_status check_answers(struct cli *cli, const struct top_report *report)
{
    for (size_t i = 0; i < report->server_count; i++) {
        if (report->servers[i].status == 0) {
            return EXIT_DONE;
        }
    }
    const struct top_server *first = &report->servers[0];
    return report->server_count == 0 ? EXIT_DONE
                                     : output_error(&cli->output, first->status, first->error);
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
static int look(struct kvapp_activity_view *view, uint32_t wait_ms, struct top_report *report)
{
    top_report_clear(report);
    const int status = kvapp_activity_look(view, wait_ms, add_answer, report);
    top_report_sort(report);
    return status;
}

static void update_overview(struct cli *cli, struct top_report *report)
{
    report->overview = (struct overview){0};
    for (size_t i = 0; i < report->server_count; i++) {
        if (report->servers[i].status == 0) {
            (void)overview_add(&report->overview, cli, report->servers[i].address);
        }
    }
}

/* As look, but takes as long as a request may, and prints an error. */
static enum exit_status try_look(struct cli *cli, struct kvapp_activity_view *view,
                                 struct top_report *report)
{
    const int status = look(view, cli->timeout_ms, report);
    return status != 0 ? cli_show_error(cli, status) : check_answers(cli, report);
}

/* Shows a new report every second, until Ctrl-C. It goes on while servers do not answer. */
static void show(struct cli *cli, struct kvapp_activity_view *view, struct top_report *report)
{
    uint64_t next_ns = clock_now_ns();
    (void)fputs("\033[2J", cli->output.out);
    for (unsigned i = 0; cli_wait_until(cli, next_ns += (uint64_t)PERIOD_MS * NS_PER_MS); i++) {
        if (look(view, ANSWER_MS_MAX, report) == 0) {
            if (i % OVERVIEW_PERIODS == 0) {
                update_overview(cli, report);
            }
            redraw(cli->output.out, report);
        }
    }
    interrupt_forget(); /* Ctrl-C is how one leaves. */
}

static bool wait_a_period(struct cli *cli)
{
    return cli_wait_until(cli, clock_now_ns() + (uint64_t)PERIOD_MS * NS_PER_MS);
}

/* Prints one report when the memory scan is complete, or after --timeout with its progress. */
static enum exit_status report_once(struct cli *cli, struct kvapp_activity_view *view,
                                    struct top_report *report)
{
    const uint64_t end_ns = clock_now_ns() + (uint64_t)cli->timeout_ms * NS_PER_MS;
    bool is_scanning;
    do {
        if (!wait_a_period(cli)) {
            return EXIT_DONE;
        }
        const enum exit_status exit_status = try_look(cli, view, report);
        if (exit_status != EXIT_DONE) {
            return exit_status;
        }
        is_scanning = top_report_is_scanning(report);
    } while (is_scanning && clock_now_ns() < end_ns);
    update_overview(cli, report);
    print_once(cli, report);
    if (is_scanning && !cli->output.json && !cli->output.quiet) {
        (void)fputs("The memory scan is incomplete. Raise --timeout to wait for it.\n",
                    cli->remarks);
    }
    return EXIT_DONE;
}

enum exit_status top_run(struct cli *cli, const struct cli_call *call)
{
    const bool is_once = options_number(call->options, OPTION_ONCE) != 0 || cli->output.json ||
                         isatty(fileno(cli->output.out)) == 0 || cli->shards.is_one_of_all;
    struct kvapp_activity_view *view = kvapp_activity_new(cli->client);
    struct top_report report = {0};
    /* The servers begin to count, and start a new memory scan, with the first look. */
    enum exit_status exit_status = try_look(cli, view, &report);
    if (exit_status == EXIT_DONE && !is_once) {
        show(cli, view, &report);
    } else if (exit_status == EXIT_DONE) {
        exit_status = report_once(cli, view, &report);
    }
    top_report_done(&report);
    kvapp_activity_free(view);
    return exit_status;
}
