#include "tools/shell/status/shard_summary.h"

#include "base/assert.h"
#include "tools/shell/shard_admin/scope.h"

#include <stdlib.h>

/* A stream whose lines are held back until all shards have run. */
struct capture {
    FILE *stream;
    char *text;
    size_t size;
    json_t *lines; /* in order, each with a bit for every shard that has printed it */
};

static FILE *capture_begin(struct capture *capture)
{
    capture->stream = open_memstream(&capture->text, &capture->size);
    CHECK(capture->stream != NULL);
    return capture->stream;
}

static void capture_end(struct capture *capture, unsigned shard)
{
    CHECK(fclose(capture->stream) == 0);
    char *rest = NULL;
    for (char *line = strtok_r(capture->text, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        const json_int_t shards = json_integer_value(json_object_get(capture->lines, line));
        CHECK(json_object_set_new_nocheck(capture->lines, line,
                                          json_integer(shards | 1 << shard)) == 0);
    }
    free(capture->text);
}

static void print_shards(FILE *out, uint32_t shards)
{
    const char *before = (shards & (shards - 1)) != 0 ? "Shards " : "Shard ";
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        /* This shard is the middle bit. */
        const uint32_t neighbors = shards << 1 >> shard & 7;
        if (neighbors == 2 || neighbors == 6) {
            (void)fprintf(out, "%s%u", before, shard);
            before = ", ";
        } else if (neighbors == 3) {
            (void)fprintf(out, "-%u", shard);
        }
    }
}

static void capture_print(struct capture *capture, FILE *out)
{
    const char *line;
    json_t *shards;
    json_object_foreach(capture->lines, line, shards)
    {
        print_shards(out, (uint32_t)json_integer_value(shards));
        (void)fprintf(out, ": %s\n", line);
    }
    (void)fflush(out);
    json_decref(capture->lines);
}

static enum exit_status summarize(struct cli *cli, const struct cli_call *call, bool has_table)
{
    FILE *const out = cli->output.out;
    FILE *const complaints = cli->output.complaints;
    FILE *const remarks = cli->remarks;
    struct capture results = {.lines = json_object()};
    struct capture others = {.lines = json_object()};
    const size_t count = shard_known_directory(cli->client)->count;
    enum exit_status worst = EXIT_DONE;
    cli->shards.is_one_of_all = true;
    for (unsigned shard = 0; shard < count; shard++) {
        FILE *const held = capture_begin(&results);
        cli->output.out = has_table ? out : held;
        cli->output.complaints = cli->remarks = capture_begin(&others);
        const enum exit_status exit_status =
            cli_is_interrupted(cli) ? EXIT_NO_ANSWER : each_shard_run_one(cli, shard, call);
        worst = exit_status > worst ? exit_status : worst;
        capture_end(&results, shard);
        capture_end(&others, shard);
    }
    cli->shards.is_one_of_all = false;
    cli->output.out = out;
    cli->output.complaints = complaints;
    cli->remarks = remarks;
    capture_print(&results, out);
    capture_print(&others, complaints);
    return worst;
}

enum exit_status shard_summary_status(struct cli *cli, const struct cli_call *call)
{
    (void)fputs("SHARD  LAG  MEMBERS (* leader, + witness, ! no reply)\n", cli->output.out);
    return summarize(cli, call, true);
}

enum exit_status shard_summary_health(struct cli *cli, const struct cli_call *call)
{
    return summarize(cli, call, false);
}
