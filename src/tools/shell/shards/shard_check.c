/* Merges the replies to KV.SLOTCHECK, which docs/reference/check-slots.md describes. */
#include "tools/shell/shards/shard_check.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/number.h"
#include "config/wrap.h"
#include "state/redis/slot_problems.h"
#include "tools/common/text_table.h"
#include "tools/shell/shards/scope.h"

#include <stdlib.h>

enum { WAIT_MS = 3000, FIELD_SIZE = 80, SENTENCE_SIZE = 400 };
enum field { COMMAND, NAME, LIBRARY, USER, HOST, FIELDS };

struct finding {
    enum slot_problem problem;
    char fields[FIELDS][FIELD_SIZE];
    uint64_t count;
    uint64_t idle_ms;
};

struct report {
    char mode[16];       /* the leader's, if it has replied; empty: no server has */
    uint64_t counted_ms; /* the shortest time of any server */
    struct buf findings; /* struct finding */
    struct buf askers;   /* the same, for the clients that have asked for the slots */
    json_t *obstacles;
    json_t *missing; /* the servers that have not replied */
};

static struct finding *findings_in(const struct buf *table, size_t *ret_count)
{
    *ret_count = table->size / sizeof(struct finding);
    return (struct finding *)table->data;
}

/* ---- collecting ---- */

struct values {
    const struct kvapp_reply *reply;
    size_t cursor;
    bool is_malformed;
};

static struct kvapp_value next(struct values *values, enum kvapp_value_kind kind)
{
    static const struct kvapp_value none;
    struct kvapp_value value;
    values->is_malformed = values->is_malformed ||
                           !kvapp_reply_value(values->reply, &values->cursor, &value) ||
                           value.kind != kind;
    return values->is_malformed ? none : value;
}

static void next_text(struct values *values, char *text, size_t size)
{
    const struct kvapp_value value = next(values, KVAPP_VALUE_BYTES);
    text_copy_printable(text, size, slice_of(value.bytes, value.size));
}

static void take_obstacle(struct report *report, struct values *values)
{
    char text[SENTENCE_SIZE];
    next_text(values, text, sizeof text);
    for (size_t i = 0; i < json_array_size(report->obstacles); i++) {
        if (strcmp(json_string_value(json_array_get(report->obstacles, i)), text) == 0) {
            return;
        }
    }
    output_add(report->obstacles, output_json_text(text));
}

static void merge(struct buf *table, const struct finding *added)
{
    size_t count = 0;
    struct finding *findings = findings_in(table, &count);
    for (size_t i = 0; i < count; i++) {
        if (findings[i].problem == added->problem &&
            memcmp(findings[i].fields, added->fields, sizeof added->fields) == 0) {
            findings[i].count += added->count;
            findings[i].idle_ms = least(findings[i].idle_ms, added->idle_ms);
            return;
        }
    }
    buf_append(table, added, sizeof *added);
}

static void take_finding(struct report *report, struct values *values)
{
    struct finding finding = {0};
    char reason[FIELD_SIZE];
    (void)next(values, KVAPP_VALUE_ARRAY);
    next_text(values, reason, sizeof reason);
    for (size_t i = 0; i < FIELDS; i++) {
        next_text(values, finding.fields[i], FIELD_SIZE);
    }
    finding.problem = slot_problem_find(slice_of_string(reason));
    finding.count = (uint64_t)next(values, KVAPP_VALUE_INTEGER).integer;
    finding.idle_ms = (uint64_t)next(values, KVAPP_VALUE_INTEGER).integer;
    const bool is_asker = strcmp(reason, "asked") == 0;
    values->is_malformed |= !is_asker && finding.problem == SLOT_PROBLEMS;
    if (!values->is_malformed) {
        merge(is_asker ? &report->askers : &report->findings, &finding);
    }
}

/* Returns NULL, or why the reply is of no use. */
static const char *take_reply(struct report *report, const struct kvapp_reply *reply, bool leads)
{
    struct values values = {.reply = reply};
    char mode[sizeof report->mode];
    (void)next(&values, KVAPP_VALUE_ARRAY);
    next_text(&values, mode, sizeof mode);
    const uint64_t counted_ms = (uint64_t)next(&values, KVAPP_VALUE_INTEGER).integer;
    if (!values.is_malformed) {
        const bool is_first = report->mode[0] == '\0';
        report->counted_ms = is_first ? counted_ms : least(report->counted_ms, counted_ms);
        if (is_first || leads) {
            memcpy(report->mode, mode, sizeof mode);
        }
    }
    for (size_t n = next(&values, KVAPP_VALUE_ARRAY).count; n > 0 && !values.is_malformed; n--) {
        take_obstacle(report, &values);
    }
    for (size_t n = next(&values, KVAPP_VALUE_ARRAY).count; n > 0 && !values.is_malformed; n--) {
        take_finding(report, &values);
    }
    return values.is_malformed ? "its reply is not understood; use the same kvapp version" : NULL;
}

static void ask(struct cli *cli, const struct kvapp_peer *peer, bool leads, bool resets,
                struct report *report)
{
    const struct slice words[] = {slice_of_string("KV.SLOTCHECK"), slice_of_string("RESET")};
    struct redis_link *link = redis_link_new(cli->client, peer->address, WAIT_MS);
    struct kvapp_reply reply;
    const char *error = redis_link_call(link, 0, words, resets ? 2 : 1, &reply) == 0
                            ? take_reply(report, &reply, leads)
                            : kvapp_client_error(cli->client);
    if (error != NULL && strstr(error, "unknown command") != NULL) {
        error = "its version has no check-slots; upgrade it";
    }
    if (error != NULL) {
        output_add(report->missing,
                   json_pack("{s:o, s:o}", "address", output_json_text(peer->address), "error",
                             output_json_text(error)));
    }
    redis_link_free(link);
}

/* ---- judging ---- */

/* ioredis and Lettuce ask on connections with their own names, which may lack the library. */
static bool is_same_client(const struct finding *asker, const struct finding *client)
{
    const struct slice name = slice_of_string(asker->fields[NAME]);
    const bool is_helper = slice_has_prefix(name, slice_of_string("ioredis-cluster(")) ||
                           slice_has_prefix(name, slice_of_string("lettuce#"));
    for (enum field field = NAME; field < FIELDS; field++) {
        const bool may_differ =
            is_helper && (field == NAME || (field == LIBRARY && asker->fields[field][0] == '\0'));
        if (!may_differ && strcmp(asker->fields[field], client->fields[field]) != 0) {
            return false;
        }
    }
    return true;
}

static bool is_cluster_client(const struct report *report, const struct finding *client)
{
    size_t count = 0;
    const struct finding *askers = findings_in(&report->askers, &count);
    for (size_t i = 0; i < count; i++) {
        if (is_same_client(&askers[i], client)) {
            return true;
        }
    }
    return false;
}

static int compare_findings(const void *one, const void *other)
{
    const struct finding *a = one;
    const struct finding *b = other;
    if (a->problem != b->problem) {
        return a->problem < b->problem ? -1 : 1;
    }
    return a->count != b->count ? (a->count > b->count ? -1 : 1)
                                : memcmp(a->fields, b->fields, sizeof a->fields);
}

/* Drops the cluster clients, and sorts the rest. Returns whether anything would fail. */
static bool sift(struct report *report)
{
    size_t count = 0;
    size_t kept = 0;
    struct finding *findings = findings_in(&report->findings, &count);
    bool fails = json_array_size(report->obstacles) > 0;
    for (size_t i = 0; i < count; i++) {
        if (findings[i].problem != SLOT_PLAIN_CLIENT || !is_cluster_client(report, &findings[i])) {
            fails |= slot_problem_rows[findings[i].problem].severity != SLOT_DIFFERS;
            findings[kept++] = findings[i];
        }
    }
    report->findings.size = kept * sizeof *findings;
    if (kept > 0) {
        qsort(findings, kept, sizeof *findings, compare_findings);
    }
    return fails;
}

static enum exit_status advise(const struct cli *cli, const struct report *report, bool fails,
                               char next_step[SENTENCE_SIZE])
{
    const char *program = output_program(&cli->output);
    if (json_array_size(report->missing) > 0) {
        return EXPLAINED(EXIT_NO_ANSWER, next_step, SENTENCE_SIZE,
                         "Each server counts only its own clients, so run this command again when "
                         "all of them reply.");
    }
    if (strcmp(report->mode, "off") == 0) {
        return EXPLAINED(EXIT_NOT, next_step, SENTENCE_SIZE,
                         "Run '%sconfig set check-slots count'. Requests then work as before, and "
                         "this command shows those that would fail with shards.",
                         program);
    }
    if (fails) {
        return EXPLAINED(EXIT_NOT, next_step, SENTENCE_SIZE,
                         "Fix these problems, run '%sshard check reset', and check again later.",
                         program);
    }
    if (strcmp(report->mode, "count") == 0) {
        return EXPLAINED(EXIT_DONE, next_step, SENTENCE_SIZE,
                         "When every application has run, including rare jobs, and this report "
                         "still shows no failure, run '%sconfig set check-slots enforce'.",
                         program);
    }
    return EXPLAINED(EXIT_DONE, next_step, SENTENCE_SIZE,
                     "If every application has run, including rare jobs, the cluster is ready "
                     "for shards.");
}

/* ---- printing ---- */

/* Prints the findings that have the problem of the first one. Returns their number. */
static size_t print_problem(FILE *out, const struct finding *findings, size_t count)
{
    static const char *const titles[] = {"COUNT",   "LAST", "COMMAND", "NAME",
                                         "LIBRARY", "USER", "HOST"};
    static const bool is_number[2 + FIELDS] = {true};
    const struct slot_problem_row *row = &slot_problem_rows[findings->problem];
    struct text_table table;
    size_t i = 0;
    const int column =
        fprintf(out, "\n%s%s:", row->name, row->severity == SLOT_DIFFERS ? " (warning)" : "");
    (void)wrap_text(out, row->advice, (size_t)column - 1, 0);
    (void)fputc('\n', out);
    text_table_init(&table, titles, is_number, 2 + FIELDS);
    for (; i < count && findings[i].problem == findings->problem; i++) {
        char duration[DURATION_TEXT_SIZE];
        char last[DURATION_TEXT_SIZE + 8];
        (void)snprintf(last, sizeof last, "%s ago",
                       number_describe_duration(findings[i].idle_ms, duration));
        text_table_add_number(&table, findings[i].count);
        text_table_add(&table, last);
        for (size_t field = 0; field < FIELDS; field++) {
            const char *text = findings[i].fields[field];
            text_table_add(&table, text[0] == '\0' ? "-" : text);
        }
    }
    text_table_print(&table, out);
    return i;
}

static void print_text(FILE *out, const struct report *report, const char *next_step)
{
    char duration[DURATION_TEXT_SIZE];
    size_t count = 0;
    const struct finding *findings = findings_in(&report->findings, &count);
    if (strcmp(report->mode, "off") == 0) {
        (void)fputs("check-slots is off, so no requests are counted.\n", out);
    } else if (report->mode[0] != '\0') {
        (void)fprintf(out, "check-slots is %s. Every server has counted for %s%s.\n", report->mode,
                      number_describe_duration(report->counted_ms, duration),
                      count == 0 ? ", and found nothing" : "");
    }
    for (size_t i = 0; i < count;) {
        i += print_problem(out, findings + i, count - i);
    }
    for (size_t i = 0; i < json_array_size(report->obstacles); i++) {
        (void)fprintf(out, "%sObstacle: %s.\n", i == 0 ? "\n" : "",
                      json_string_value(json_array_get(report->obstacles, i)));
    }
    for (size_t i = 0; i < json_array_size(report->missing); i++) {
        const json_t *server = json_array_get(report->missing, i);
        (void)fprintf(out, "%sNo report from %s: %s\n", i == 0 ? "\n" : "",
                      json_string_value(json_object_get(server, "address")),
                      json_string_value(json_object_get(server, "error")));
    }
    (void)fprintf(out, "\nNext: %s\n", next_step);
}

static json_t *findings_json(const struct report *report)
{
    static const char *const names[FIELDS] = {"command", "name", "library", "user", "host"};
    size_t count = 0;
    const struct finding *findings = findings_in(&report->findings, &count);
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        const struct slot_problem_row *row = &slot_problem_rows[findings[i].problem];
        json_t *object =
            json_pack("{s:s, s:b}", "reason", row->name, "warning", row->severity == SLOT_DIFFERS);
        for (size_t field = 0; field < FIELDS; field++) {
            output_set(object, names[field], output_json_text(findings[i].fields[field]));
        }
        output_set_number(object, "count", findings[i].count);
        output_set_number(object, "idle_ms", findings[i].idle_ms);
        output_set(object, "advice", output_json_text(row->advice));
        output_add(array, object);
    }
    return array;
}

/* ---- the command ---- */

enum exit_status shard_check_run(struct cli *cli, bool resets)
{
    const enum shard_presence presence = scope_discover(cli);
    if (presence == SHARDS_PRESENT || presence == SHARDS_UNASSEMBLED) {
        return output_refusal(&cli->output, "refused",
                              "this cluster has shards already; `shard list` shows them");
    }
    struct kvapp_peers peers;
    const int status = kvapp_members(cli->client, &peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    struct report report = {.obstacles = json_array(), .missing = json_array()};
    for (size_t i = 0; i < peers.count; i++) {
        if (!peers.at[i].witness) {
            ask(cli, &peers.at[i], peers.at[i].id == peers.leader, resets, &report);
        }
    }
    char next_step[SENTENCE_SIZE];
    const enum exit_status exit_status = advise(cli, &report, sift(&report), next_step);
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:s?, s:I, s:o, s:O, s:O, s:s}", "ok",
                                            exit_status == EXIT_DONE, "mode",
                                            report.mode[0] == '\0' ? NULL : report.mode,
                                            "counted_ms", (json_int_t)report.counted_ms, "findings",
                                            findings_json(&report), "obstacles", report.obstacles,
                                            "missing", report.missing, "next", next_step));
    } else {
        print_text(cli->output.out, &report, next_step);
    }
    json_decref(report.obstacles);
    json_decref(report.missing);
    buf_done(&report.findings);
    buf_done(&report.askers);
    return exit_status;
}
