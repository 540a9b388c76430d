/*
 * The command `shard check`: what would fail with shards, as all servers have counted it.
 *
 * Merges the replies to KV.SLOTCHECK, which docs/reference/pins.md describes.
 */
#include "tools/shell/shard_admin/commands_shard.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/number.h"
#include "config/wrap.h"
#include "redis/state/resp/resp_client.h"
#include "redis/state/slot_problems.h"
#include "tools/shell/shard_admin/pin_proposal.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/shard_admin/shard_pins.h"
#include "tools/shell/table.h"

#include <ctype.h>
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
    struct buf stems;    /* struct seen_stem */
    json_t *obstacles;
    json_t *missing; /* the servers that have not replied */
    bool is_solved;  /* Rules that were added after the findings solve all that they can. */
    struct pin_rules proposed;
    struct pins_report outcome; /* with those rules */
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
    if (strcmp(reason, "asked") == 0) {
        return; /* Release 0.8 lists its cluster clients, too. */
    }
    values->is_malformed |= finding.problem == SLOT_PROBLEMS;
    if (!values->is_malformed) {
        merge(&report->findings, &finding);
    }
}

static void take_stem(struct report *report, struct values *values)
{
    (void)next(values, KVAPP_VALUE_ARRAY);
    const struct kvapp_value name = next(values, KVAPP_VALUE_BYTES);
    struct seen_stem added = {.stem.size = (uint8_t)least(name.size, STEM_SIZE_MAX)};
    slice_copy(added.stem.bytes, slice_of(name.bytes, added.stem.size));
    added.needs = (unsigned)next(values, KVAPP_VALUE_INTEGER).integer;
    added.key_count = (uint64_t)next(values, KVAPP_VALUE_INTEGER).integer;
    struct seen_stem *stems = (struct seen_stem *)report->stems.data;
    for (size_t i = 0; i < report->stems.size / sizeof added; i++) {
        if (slice_equal(stem_slice(&stems[i].stem), stem_slice(&added.stem))) {
            stems[i].needs |= added.needs;
            return;
        }
    }
    buf_append(&report->stems, &added, sizeof added);
}

/* Returns NULL, or why the reply is of no use. */
static const char *take_reply(struct report *report, const struct kvapp_reply *reply, bool leads)
{
    struct values values = {.reply = reply};
    char mode[sizeof report->mode];
    const bool has_stems = next(&values, KVAPP_VALUE_ARRAY).count > 4;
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
    for (size_t n = has_stems ? next(&values, KVAPP_VALUE_ARRAY).count : 0;
         n > 0 && !values.is_malformed; n--) {
        take_stem(report, &values);
    }
    return values.is_malformed ? "its reply is not understood; use the same kvapp version" : NULL;
}

static void ask(struct kvapp_client *client, const struct kvapp_peer *peer, bool leads, bool resets,
                struct report *report)
{
    const struct slice words[] = {slice_of_string("KV.SLOTCHECK"), slice_of_string("RESET")};
    struct redis_link *link = redis_link_new(client, peer->address, WAIT_MS);
    struct kvapp_reply reply;
    const char *error = redis_link_call(link, 0, words, resets ? 2 : 1, &reply) == 0
                            ? take_reply(report, &reply, leads)
                            : kvapp_client_error(client);
    if (error != NULL) {
        output_add(report->missing,
                   json_pack("{s:o, s:o}", "address", output_json_text(peer->address), "error",
                             output_json_text(error)));
    }
    redis_link_free(link);
}

/* Asks all data members of a cluster or shard. Call report_done even after a failure. */
static int collect(struct kvapp_client *client, bool resets, struct report *ret_report)
{
    struct kvapp_peers peers;
    const int status = kvapp_members(client, &peers);
    *ret_report = (struct report){.obstacles = json_array(), .missing = json_array()};
    for (size_t i = 0; status == 0 && i < peers.count; i++) {
        if (!peers.at[i].witness) {
            ask(client, &peers.at[i], peers.at[i].id == peers.leader, resets, ret_report);
        }
    }
    return status;
}

static void report_done(struct report *report)
{
    json_decref(report->obstacles);
    json_decref(report->missing);
    buf_done(&report->findings);
    buf_done(&report->stems);
}

static const char *missing_field(const struct report *report, size_t position, const char *field)
{
    return json_string_value(json_object_get(json_array_get(report->missing, position), field));
}

/* ---- judging ---- */

static int compare_stems(const void *one, const void *other)
{
    return slice_compare(stem_slice(&((const struct seen_stem *)one)->stem),
                         stem_slice(&((const struct seen_stem *)other)->stem));
}

static bool needs_pins(const struct report *report)
{
    size_t count = 0;
    const struct finding *findings = findings_in(&report->findings, &count);
    for (size_t i = 0; i < count; i++) {
        if (slot_problem_needs_pins(findings[i].problem)) {
            return true;
        }
    }
    return false;
}

/* Proposes rules for the findings, in addition to the cluster's and to `added`, which may be NULL.
 */
static int propose(struct kvapp_client *client, const struct pin_rules *added,
                   struct report *report)
{
    if (!needs_pins(report)) {
        return 0;
    }
    const int status = pins_ask(client, NULL, &report->outcome);
    if (status != 0) { /* Release 0.8 proposes nothing. */
        return status == KV_ERR_COMMAND_UNKNOWN ? 0 : status;
    }
    struct seen_stem *stems = (struct seen_stem *)report->stems.data;
    const size_t count = report->stems.size / sizeof *stems;
    struct pin_rules rules = report->outcome.pins.rules;
    if (added != NULL) {
        pin_rules_merge(&rules, added);
    }
    if (count > 0) {
        qsort(stems, count, sizeof *stems, compare_stems);
    }
    pins_propose(&rules, stems, count, report->outcome.key_count, &report->proposed);
    report->is_solved = report->proposed.size == 0 && pins_cover(&rules, stems, count);
    pin_rules_merge(&rules, &report->proposed);
    return pins_ask(client, &rules, &report->outcome);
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

/* Drops the findings that are solved, and sorts the rest. Returns whether anything would fail. */
static bool sift(struct report *report)
{
    size_t count = 0;
    size_t kept = 0;
    struct finding *findings = findings_in(&report->findings, &count);
    bool fails = json_array_size(report->obstacles) > 0;
    for (size_t i = 0; i < count; i++) {
        if (!report->is_solved || !slot_problem_needs_pins(findings[i].problem)) {
            fails |= !slot_problem_rows[findings[i].problem].is_warning;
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
    if (report->proposed.size > 0) {
        return EXPLAINED(EXIT_NOT, next_step, SENTENCE_SIZE,
                         "When every application has run, including rare jobs, run '%sshard pins "
                         "apply' to add the proposed rules, and check again.",
                         program);
    }
    if (fails) {
        return EXPLAINED(EXIT_NOT, next_step, SENTENCE_SIZE,
                         "Fix these problems, run '%sshard check reset', and check again later.",
                         program);
    }
    return EXPLAINED(EXIT_DONE, next_step, SENTENCE_SIZE,
                     "If every application has run, including rare jobs, the cluster is ready "
                     "for shards.");
}

/* ---- printing ---- */

static const struct column columns[] = {
    {"COUNT", "count", COLUMN_NUMBER},   {"LAST", "last", COLUMN_TEXT},
    {"COMMAND", "command", COLUMN_TEXT}, {"NAME", "name", COLUMN_TEXT},
    {"LIBRARY", "library", COLUMN_TEXT}, {"USER", "user", COLUMN_TEXT},
    {"HOST", "host", COLUMN_TEXT},       {0},
};

/* `absent` replaces an empty field. */
static json_t *finding_json(const struct finding *finding, const char *absent)
{
    static const char *const names[FIELDS] = {"command", "name", "library", "user", "host"};
    const struct slot_problem_row *row = &slot_problem_rows[finding->problem];
    json_t *object = json_pack("{s:s, s:b}", "reason", row->name, "warning", row->is_warning);
    for (size_t field = 0; field < FIELDS; field++) {
        const char *text = finding->fields[field];
        output_set(object, names[field], output_json_text(text[0] == '\0' ? absent : text));
    }
    output_set_number(object, "count", finding->count);
    output_set_number(object, "idle_ms", finding->idle_ms);
    output_set(object, "advice", output_json_text(row->advice));
    return object;
}

/* Prints the findings that have the problem of the first one. Returns their number. */
static size_t print_problem(FILE *out, const struct finding *findings, size_t count)
{
    const struct slot_problem_row *row = &slot_problem_rows[findings->problem];
    json_t *rows = json_array();
    size_t i = 0;
    const int column = fprintf(out, "\n%s%s:", row->name, row->is_warning ? " (warning)" : "");
    (void)wrap_text(out, row->advice, (size_t)column - 1, 0);
    (void)fputc('\n', out);
    for (; i < count && findings[i].problem == findings->problem; i++) {
        char duration[DURATION_TEXT_SIZE];
        json_t *cells = finding_json(&findings[i], "-");
        output_set(cells, "last",
                   json_sprintf("%s ago", number_describe_duration(findings[i].idle_ms, duration)));
        output_add(rows, cells);
    }
    table_print(out, columns, rows);
    json_decref(rows);
    return i;
}

static void print_findings(FILE *out, const struct report *report)
{
    size_t count = 0;
    const struct finding *findings = findings_in(&report->findings, &count);
    for (size_t i = 0; i < count;) {
        i += print_problem(out, findings + i, count - i);
    }
    if (report->proposed.size > 0) {
        (void)fputs("\nProposed prefix rules:\n", out);
        pins_print(out, &report->proposed);
        pins_print_share(out, &report->outcome);
    }
}

static void print_text(FILE *out, const struct report *report, const char *next_step)
{
    char duration[DURATION_TEXT_SIZE];
    if (strcmp(report->mode, "off") == 0) {
        (void)fputs("check-slots is off, so no requests are counted.\n", out);
    } else if (report->mode[0] != '\0') {
        (void)fprintf(out, "check-slots is %s. Every server has counted for %s%s.\n", report->mode,
                      number_describe_duration(report->counted_ms, duration),
                      report->findings.size == 0 ? ", and found nothing" : "");
    }
    print_findings(out, report);
    for (size_t i = 0; i < json_array_size(report->obstacles); i++) {
        (void)fprintf(out, "%sObstacle: %s.\n", i == 0 ? "\n" : "",
                      json_string_value(json_array_get(report->obstacles, i)));
    }
    for (size_t i = 0; i < json_array_size(report->missing); i++) {
        (void)fprintf(out, "%sNo report from %s: %s\n", i == 0 ? "\n" : "",
                      missing_field(report, i, "address"), missing_field(report, i, "error"));
    }
    (void)fprintf(out, "\nNext: %s\n", next_step);
}

static json_t *findings_json(const struct report *report)
{
    size_t count = 0;
    const struct finding *findings = findings_in(&report->findings, &count);
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        output_add(array, finding_json(&findings[i], ""));
    }
    return array;
}

/* ---- before a split ---- */

static bool is_in_list(const char *list, const char *name)
{
    for (struct slice rest = slice_of_string(list == NULL ? "" : list); rest.size > 0;) {
        if (slice_equal(text_split(&rest, ','), slice_of_string(name))) {
            return true;
        }
    }
    return false;
}

/* Adds the name REASON:SUBJECT to a list that ends with a NUL, unless it is accepted. The name
 * needs no quotes in a shell. */
static void add_name(struct buf *names, const char *accepted, const char *reason,
                     const char *subject)
{
    char name[2 * FIELD_SIZE];
    (void)snprintf(name, sizeof name, "%s:%s", reason, subject);
    for (char *at = name; *at != '\0'; at++) {
        *at = isalnum((unsigned char)*at) || strchr(".:-", *at) != NULL ? *at : (char)'_';
    }
    if (!is_in_list(accepted, name) && !is_in_list((const char *)names->data, name)) {
        names->size = minus(names->size, 1);
        buf_print(names, "%s%s", names->size == 0 ? "" : ",", name);
        buf_put_u8(names, '\0');
    }
}

/* Lists what would fail and is not accepted. A member that has not replied may know of more. */
static void list_unaccepted(const struct report *report, const char *accepted, struct buf *names)
{
    size_t count = 0;
    const struct finding *findings = findings_in(&report->findings, &count);
    for (const struct finding *finding = findings; finding != findings + count; finding++) {
        const struct slot_problem_row *row = &slot_problem_rows[finding->problem];
        if (!row->is_warning) {
            add_name(names, accepted, row->name, finding->fields[COMMAND]);
        }
    }
    for (size_t i = 0; i < json_array_size(report->missing) && strcmp(report->mode, "off") != 0;
         i++) {
        add_name(names, accepted, "no-report", missing_field(report, i, "address"));
    }
}

static enum exit_status refuse_findings(struct cli *cli, struct report *report,
                                        const char *accepted)
{
    struct buf names = {0};
    (void)sift(report);
    list_unaccepted(report, accepted, &names);
    if (names.size == 0) {
        return EXIT_DONE;
    }
    const char *program = output_program(&cli->output);
    if (!cli->output.json) {
        print_findings(cli->output.out, report);
        (void)fflush(cli->output.out);
    }
    const enum exit_status exit_status = output_refuse(
        &cli->output,
        "'%sshard check' %s, and shards never merge. %s To split regardless, add "
        "--accept %s%s%s",
        program,
        report->findings.size > 0 ? "has found requests that would fail after the split"
                                  : "lacks the report of a member",
        report->proposed.size > 0 ? "Add the proposed rules with `shard pins apply`."
        : report->findings.size > 0
            ? "Fix the applications, run `shard check reset`, and check again later."
            : "Start that member.",
        accepted == NULL ? "" : accepted, accepted == NULL ? "" : ",", (const char *)names.data);
    buf_done(&names);
    return exit_status;
}

enum exit_status shard_check_admit_split(struct cli *cli, struct kvapp_client *parent,
                                         bool has_shards, const char *accepted,
                                         const struct pin_rules *added)
{
    struct report report;
    int status = collect(parent, false, &report);
    status = status != 0 ? status : propose(parent, added, &report);
    enum exit_status exit_status = EXIT_DONE;
    if (status != 0) {
        exit_status = cli_show_error(cli, status);
    } else if (report.mode[0] == '\0') {
        exit_status = output_refuse(&cli->output, "no member has replied to KV.SLOTCHECK: %s",
                                    missing_field(&report, 0, "error"));
    } else if (!has_shards) {
        exit_status = refuse_findings(cli, &report, accepted);
    }
    /* The findings come first, because the remedy of an obstacle may be to reset them. */
    if (exit_status == EXIT_DONE && json_array_size(report.obstacles) > 0) {
        exit_status = output_refuse(&cli->output, "%s",
                                    json_string_value(json_array_get(report.obstacles, 0)));
    }
    report_done(&report);
    return exit_status;
}

/* ---- the command ---- */

/* Shards count no requests, but they remember replicas. */
static enum exit_status reset_shards(struct cli *cli)
{
    uint32_t count = 0;
    int status = kvapp_shard_count(cli->client, &count);
    for (uint32_t shard = 0; status == 0 && shard < count; shard++) {
        struct kvapp_client *client = NULL;
        struct report report = {0};
        status = kvapp_shard_client(cli->client, shard, &client);
        status = status != 0 ? status : collect(client, true, &report);
        report_done(&report);
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b}", "ok", true));
    } else {
        (void)fputs("OK\n", cli->output.out);
    }
    return EXIT_DONE;
}

enum exit_status shard_check_propose(struct cli *cli, struct pin_rules *ret_proposed)
{
    struct report report;
    int status = collect(cli->client, false, &report);
    status = status != 0 ? status : propose(cli->client, NULL, &report);
    enum exit_status exit_status = status == 0 ? EXIT_DONE : cli_show_error(cli, status);
    if (status == 0 && json_array_size(report.missing) > 0) {
        exit_status =
            output_refuse(&cli->output, "the proposal needs the report of %s: %s",
                          missing_field(&report, 0, "address"), missing_field(&report, 0, "error"));
    } else if (status == 0 &&
               (strcmp(report.mode, "off") == 0 || scope_discover(cli) == SHARDS_PRESENT)) {
        exit_status = output_refuse(&cli->output, "only a cluster without shards proposes rules, "
                                                  "and only with the setting `check-slots count`");
    }
    *ret_proposed = report.proposed;
    report_done(&report);
    return exit_status;
}

enum exit_status shard_check_run(struct cli *cli, bool resets)
{
    const enum shard_presence presence = scope_discover(cli);
    if (presence == SHARDS_PRESENT && resets) {
        return reset_shards(cli);
    }
    if (presence == SHARDS_PRESENT || presence == SHARDS_UNASSEMBLED) {
        return output_refusal(&cli->output, "refused",
                              "this cluster has shards already; `shard list` shows them");
    }
    struct report report;
    int status = collect(cli->client, resets, &report);
    status = status != 0 ? status : propose(cli->client, NULL, &report);
    if (status != 0) {
        report_done(&report);
        return cli_show_error(cli, status);
    }
    char next_step[SENTENCE_SIZE];
    const enum exit_status exit_status = advise(cli, &report, sift(&report), next_step);
    if (cli->output.json) {
        output_json(
            &cli->output,
            json_pack("{s:b, s:s?, s:I, s:o, s:o, s:O, s:O, s:s}", "ok", exit_status == EXIT_DONE,
                      "mode", report.mode[0] == '\0' ? NULL : report.mode, "counted_ms",
                      (json_int_t)report.counted_ms, "findings", findings_json(&report),
                      "proposed_rules", pins_json(&cli->output, &report.proposed), "obstacles",
                      report.obstacles, "missing", report.missing, "next", next_step));
    } else {
        print_text(cli->output.out, &report, next_step);
    }
    report_done(&report);
    return exit_status;
}
