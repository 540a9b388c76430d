/* The options of the server, its timeouts and its log. */
#include "server/option_checks/server_options.h"
#include "server/process/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>
#include <jansson.h>

/* Replaces the function of the node, so that this test needs no node. */
int kvapp_timing_mode(const char *name, struct kvapp_timing *ret_timing)
{
    static const struct kvapp_timing fast = {"fast", 10, 50, 150, 300, 0, 0, false};
    static const struct kvapp_timing demo = {"demo", 1000, 2000, 5000, 10000, 500, 200, true};
    if (strcmp(name, "debug") == 0) {
        return KV_ERR_INVALID;
    }
    *ret_timing = strcmp(name, "demo") == 0 ? demo : fast;
    return 0;
}

/* `cluster` is the value of KVAPP_CLUSTER, or NULL. */
static const char *environment(void *cluster, const char *name)
{
    return strcmp(name, "KVAPP_CLUSTER") == 0 ? cluster : NULL;
}

struct filled {
    char line[256];
    struct slice words[32];
    struct options options;
    struct kvapp_node_options node;
    char error[OPTIONS_ERROR_SIZE];
};

/* Parses a command line; the caller releases the options. */
static void split(struct filled *filled, char *cluster, const char *line)
{
    size_t count = 0;
    (void)snprintf(filled->line, sizeof filled->line, "%s", line);
    char *rest = NULL;
    for (char *word = strtok_r(filled->line, " ", &rest); word != NULL;
         word = strtok_r(NULL, " ", &rest)) {
        assert_in_range(count, 0, sizeof filled->words / sizeof filled->words[0] - 1);
        filled->words[count++] = slice_of_string(word);
    }
    assert_int_equal(options_parse(filled->words, count, environment, cluster, &filled->options,
                                   filled->error, sizeof filled->error),
                     0);
}

static int fill_in(struct filled *filled, char *cluster, const char *line)
{
    split(filled, cluster, line);
    filled->node = (struct kvapp_node_options){0};
    int err =
        server_options_fill(&filled->options, &filled->node, filled->error, sizeof filled->error);
    options_done(&filled->options);
    return err;
}

static int fill(struct filled *filled, const char *line)
{
    return fill_in(filled, NULL, line);
}

static void single_timeouts_override_the_timing_mode(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "server --heartbeat-interval 70 --client-delay 3 --demo-mode --bind a:1",
        "server --demo-mode --heartbeat-interval=70 --bind a:1 --client-delay=3",
    };
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct filled filled;
        assert_int_equal(fill(&filled, lines[i]), 0);
        assert_int_equal(filled.node.timing.heartbeat_ms, 70);
        assert_int_equal(filled.node.timing.client_delay_ms, 3);
        assert_int_equal(filled.node.timing.network_delay_ms, 500);
        assert_int_equal(filled.node.timing.event_loop_ms, 1000);
        assert_int_equal(filled.node.timing.election_max_ms, 10000);
        assert_true(filled.node.timing.paced);
    }
}

static void keep_sentence(void *context, const char *sentence)
{
    struct filled *filled = context;
    (void)snprintf(filled->error, sizeof filled->error, "%s", sentence);
}

/* Returns how many timeouts contradict each other, and the last sentence about them. */
static size_t contradictions(struct filled *filled, const char *line)
{
    split(filled, NULL, line);
    const size_t count = server_options_check_timing(&filled->options, keep_sentence, filled);
    options_done(&filled->options);
    return count;
}

static void contradicting_timeouts_are_rejected(void **state)
{
    (void)state;
    struct filled filled;
    assert_int_equal(contradictions(&filled, "server --election-timeout-max 150"), 1);
    assert_string_equal(filled.error,
                        "--election-timeout-min (150 ms) must be less than --election-timeout-max "
                        "(150 ms); unset values come from the fast timing mode");
    assert_int_equal(contradictions(&filled, "server --heartbeat-interval 5000 --demo-mode"), 1);
    assert_string_equal(filled.error,
                        "--heartbeat-interval (5000 ms) must be less than --election-timeout-min "
                        "(5000 ms); unset values come from the demo timing mode");
    assert_int_equal(contradictions(&filled, "server --heartbeat-interval 149"), 0);
    assert_int_equal(fill(&filled, "server --debug-mode"), KV_ERR_INVALID);
    assert_string_equal(filled.error, "there is no timing mode \"debug\"");
}

static void options_are_passed_to_the_node(void **state)
{
    (void)state;
    struct filled filled;
    assert_int_equal(fill(&filled, "server --node-id 2 --cluster a:1,b:2,c:3 --data-dir /d --io "
                                   "portable --client-port-offset 5 --segment-size 8M "
                                   "--cache-size 2M --listen 0.0.0.0:9"),
                     0);
    assert_int_equal(filled.node.node_id, 2);
    assert_null(filled.node.bind);
    assert_string_equal(filled.node.cluster, "a:1,b:2,c:3");
    assert_string_equal(filled.node.listen, "0.0.0.0:9");
    assert_string_equal(filled.node.data_dir, "/d");
    assert_int_equal(filled.node.io, KVAPP_IO_PORTABLE);
    assert_int_equal(filled.node.client_port_offset, 5);
    assert_int_equal(filled.node.segment_size, 8 << 20);
    assert_int_equal(filled.node.cache_size, 2 << 20);
    assert_int_equal(filled.node.log_level, KVAPP_LOG_INFO);
    assert_int_equal(fill(&filled, "server --io uring"), 0);
    assert_int_equal(filled.node.io, KVAPP_IO_URING);
    assert_string_equal(filled.node.bind, "127.0.0.1:8080");
    assert_null(filled.node.listen);
}

static void a_server_needs_to_know_its_own_id(void **state)
{
    (void)state;
    struct filled filled;
    assert_int_equal(fill(&filled, "server --cluster a:1,b:2"), KV_ERR_INVALID);
    assert_string_equal(filled.error, "--cluster has several members; specify which one this "
                                      "server is, with --node-id or --bind");
    assert_int_equal(fill(&filled, "server --cluster a:1,b:2 --bind b:2"), 0);
    assert_string_equal(filled.node.bind, "b:2");
    assert_int_equal(fill(&filled, "server --cluster a:1"), 0);
}

static void join_ignores_the_member_list_in_the_environment(void **state)
{
    (void)state;
    struct filled filled;
    char cluster[] = "a:1,b:2";
    assert_int_equal(fill_in(&filled, cluster, "server --node-id 3 --bind c:3 --join a:1"), 0);
    assert_null(filled.node.cluster);
    assert_string_equal(filled.node.join, "a:1");
    assert_int_equal(fill(&filled, "server --node-id 3 --bind c:3 --join a:1 --cluster a:1"),
                     KV_ERR_INVALID);
}

static void verbose_debug_and_demo_mode_log_more(void **state)
{
    (void)state;
    struct filled filled;
    assert_int_equal(fill(&filled, "-v server"), 0);
    assert_int_equal(filled.node.log_level, KVAPP_LOG_DEBUG);
    assert_int_equal(fill(&filled, "server --demo-mode"), 0);
    assert_int_equal(filled.node.log_level, KVAPP_LOG_DEBUG);
    assert_int_equal(fill(&filled, "server --demo-mode --log-level warn"), 0);
    assert_int_equal(filled.node.log_level, KVAPP_LOG_WARN);
}

static void monitoring_options_are_passed_to_the_node(void **state)
{
    (void)state;
    struct filled filled;
    assert_int_equal(fill(&filled, "server"), 0);
    assert_string_equal(filled.node.http_host, "");
    assert_int_equal(filled.node.http_port, 0);
    assert_int_equal(fill(&filled, "server --http-port 0"), 0);
    assert_null(filled.node.http_host);
    assert_int_equal(fill(&filled, "server --slowlog-log-slower-than -1 --slowlog-max-len 5 "
                                   "--latency-monitor-threshold 2s --memory-max 0"),
                     0);
    assert_int_equal(filled.node.slowlog_us, -1);
    assert_int_equal(filled.node.slowlog_entries, 5);
    assert_int_equal(filled.node.latency_monitor_ms, 2000);
    assert_int_equal(filled.node.memory_max, 0);
}

static void log_line_has_time_level_and_text(void **state)
{
    (void)state;
    struct log_style style = {.colour = false};
    char *text = log_format(&style, KVAPP_LOG_WARN, "the disk is slow");
    int year, month, day, hour, minute, second, millisecond, end = 0;
    assert_int_equal(sscanf(text, "%4d-%2d-%2d %2d:%2d:%2d.%3d WARN  the disk is slow%n", &year,
                            &month, &day, &hour, &minute, &second, &millisecond, &end),
                     7);
    assert_int_equal((size_t)end, strlen(text));
    free(text);
    style.colour = true;
    text = log_format(&style, KVAPP_LOG_ERROR, "x");
    assert_non_null(strstr(text, " \033[31mERROR\033[0m x"));
    free(text);
}

static void a_json_line_is_valid_for_any_bytes(void **state)
{
    (void)state;
    const struct log_style style = {.json = true};
    char *text = log_format(&style, KVAPP_LOG_WARN, "node 3: \"a\\b\"\n\xff\xc3\xa4 100%");
    json_t *object = json_loads(text, 0, NULL);
    assert_non_null(object);
    assert_string_equal(json_string_value(json_object_get(object, "level")), "warn");
    assert_int_equal(json_integer_value(json_object_get(object, "node")), 3);
    assert_string_equal(json_string_value(json_object_get(object, "message")),
                        "\"a\\b\"\n\xef\xbf\xbd\xc3\xa4 100%");
    const char *time = json_string_value(json_object_get(object, "time"));
    int end = 0;
    assert_int_equal(sscanf(time, "%*4d-%*2d-%*2dT%*2d:%*2d:%*2d.%*3d%*1[+-]%*2d:%*2d%n", &end), 0);
    assert_int_equal(end, strlen("2026-03-01T09:30:00.125+01:00"));
    json_decref(object);
    free(text);
}

/* Returns the lines up to the first one that contains `last`. */
static size_t read_until(FILE *in, const char *last, char *ret_before, size_t size)
{
    char text[4096] = "";
    size_t count = 0;
    do {
        (void)snprintf(ret_before, size, "%s", text);
        assert_non_null(fgets(text, sizeof text, in));
        count++;
    } while (strstr(text, last) == NULL);
    return count - 1;
}

static void a_log_without_a_reader_does_not_block_the_server(void **state)
{
    (void)state;
    enum { LINES = 2000, LINE_SIZE = 2000 }; /* more than a pipe and two queues hold */
    int ends[2];
    char line[LINE_SIZE] = "";
    char before[4096];
    char expected[100];
    struct kvapp_unwritten unwritten;
    struct log_style style = {.colour = false};
    memset(line, 'x', sizeof line - 1);
    assert_int_equal(pipe(ends), 0);
    FILE *in = fdopen(ends[0], "r");
    log_begin(&style, ends[1]);
    for (int i = 0; i < LINES; i++) {
        log_line(&style, KVAPP_LOG_INFO, line);
    }
    log_unwritten(&style, &unwritten);
    assert_in_range(unwritten.missing, 1, LINES - 1);
    (void)snprintf(expected, sizeof expected, "WARN  %d lines are missing here",
                   (int)unwritten.missing);
    assert_int_equal(read_until(in, expected, before, sizeof before), LINES - unwritten.missing);
    log_line(&style, KVAPP_LOG_INFO, "read again");
    assert_int_equal(read_until(in, "read again", before, sizeof before), 0);
    log_end(&style);
    (void)fclose(in);
    (void)close(ends[1]);
}

static void the_end_does_not_wait_for_a_reader_for_ever(void **state)
{
    (void)state;
    int ends[2];
    char line[100 * 1000];
    struct log_style style = {.colour = false};
    memset(line, 'x', sizeof line - 1);
    line[sizeof line - 1] = '\0';
    assert_int_equal(pipe(ends), 0);
    log_begin(&style, ends[1]);
    log_line(&style, KVAPP_LOG_INFO, line);
    log_end(&style);
}

static void colour_is_for_terminals_only(void **state)
{
    (void)state;
    FILE *file = tmpfile();
    assert_non_null(file);
    assert_false(log_wants_colour(fileno(file)));
    (void)fclose(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(single_timeouts_override_the_timing_mode),
        cmocka_unit_test(contradicting_timeouts_are_rejected),
        cmocka_unit_test(options_are_passed_to_the_node),
        cmocka_unit_test(a_server_needs_to_know_its_own_id),
        cmocka_unit_test(join_ignores_the_member_list_in_the_environment),
        cmocka_unit_test(verbose_debug_and_demo_mode_log_more),
        cmocka_unit_test(monitoring_options_are_passed_to_the_node),
        cmocka_unit_test(log_line_has_time_level_and_text),
        cmocka_unit_test(a_json_line_is_valid_for_any_bytes),
        cmocka_unit_test(a_log_without_a_reader_does_not_block_the_server),
        cmocka_unit_test(the_end_does_not_wait_for_a_reader_for_ever),
        cmocka_unit_test(colour_is_for_terminals_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
