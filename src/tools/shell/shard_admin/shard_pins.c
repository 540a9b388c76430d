/* store/slots/pin_commands.c explains the steps of a change. */
#include "tools/shell/shard_admin/shard_pins.h"

#include "base/amounts.h"
#include "base/escape.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "client/client.h"
#include "redis/state/resp/resp_client.h"
#include "tools/shell/shard_admin/commands_shard.h"
#include "tools/shell/shard_admin/scope.h"

#include <inttypes.h>
#include <stdlib.h>

enum { SENTENCE_SIZE = 1200 };

/* ---- requests ---- */

static int send_call(struct kvapp_client *client, const char *name, struct slice arguments,
                     struct kvapp_reply *ret_reply)
{
    struct reader reader = reader_of(arguments);
    const size_t count = 1 + reader_count_sized(reader);
    struct kvapp_word *words = memory_new(count, sizeof *words);
    words[0] = (struct kvapp_word){name, strlen(name)};
    for (size_t i = 1; i < count; i++) {
        const struct slice word = reader_sized(&reader);
        words[i] = (struct kvapp_word){word.data, word.size};
    }
    const enum kvapp_reads usual = client->reads;
    client->reads = KVAPP_READS_DEFAULT;
    const int status = kvapp_call(client, words, count, ret_reply);
    client->reads = usual;
    free(words);
    return status;
}

static int ask(struct kvapp_client *client, struct slice edits, struct pins_report *ret_report)
{
    enum { VALUES = 7 };
    struct kvapp_reply reply;
    struct kvapp_value values[VALUES] = {0};
    *ret_report = (struct pins_report){0};
    const int status = send_call(client, "kv.pins", edits, &reply);
    size_t count = 0;
    for (size_t cursor = 0;
         status == 0 && count < VALUES && kvapp_reply_value(&reply, &cursor, &values[count]);) {
        count++;
    }
    if (status != 0) {
        return status;
    }
    if (count < VALUES ||
        !pins_decode(slice_of(values[1].bytes, values[1].size), &ret_report->pins)) {
        return CLIENT_EXPLAINED(KV_ERR_MALFORMED, client, "the prefix rules are malformed");
    }
    ret_report->shard_count = (size_t)values[2].integer;
    ret_report->key_count = (uint64_t)values[3].integer;
    ret_report->pinned_count = (uint64_t)values[4].integer;
    ret_report->moves_keys = values[5].integer != 0;
    ret_report->has_affected_key = values[6].kind != KVAPP_VALUE_NULL;
    text_copy_printable(ret_report->affected_key, SHOWN_KEY_SIZE,
                        slice_of(values[6].bytes, values[6].size));
    return 0;
}

static void put_edits(const struct pin_rules *added, struct buf *edits)
{
    struct reader reader = pin_rules_reader(added);
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        buf_put_sized(edits, slice_of_string(pin_kind_names[rule.kind]));
        buf_put_sized(edits, rule.prefix);
    }
}

int pins_ask(struct kvapp_client *client, const struct pin_rules *added,
             struct pins_report *ret_report)
{
    struct buf edits = {0};
    if (added != NULL) {
        put_edits(added, &edits);
    }
    const int status = ask(client, buf_slice(&edits), ret_report);
    buf_done(&edits);
    return status;
}

int pins_add(struct kvapp_client *client, const struct pin_rules *added)
{
    struct buf edits = {0};
    struct kvapp_reply reply;
    put_edits(added, &edits);
    const int status = edits.size == 0 ? 0 : send_call(client, "kv.pin", buf_slice(&edits), &reply);
    buf_done(&edits);
    return status;
}

/* ---- options ---- */

static const enum option_id option_ids[PIN_KINDS] = {OPTION_PIN, OPTION_SPREAD, OPTION_LOOSE};

bool pins_have_options(const struct options *options)
{
    return options_given(options, OPTION_PIN) || options_given(options, OPTION_SPREAD) ||
           options_given(options, OPTION_LOOSE);
}

void pin_rules_merge(struct pin_rules *rules, const struct pin_rules *added)
{
    struct reader reader = pin_rules_reader(added);
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        (void)pin_rules_add(rules, rule);
    }
}

/* Whether a shorter prefix is pinned. */
static bool is_within_pin(const struct pin_rules *rules, struct slice prefix)
{
    return prefix.size > 0 && pin_rules_pin(rules, slice_of(prefix.data, prefix.size - 1));
}

enum exit_status pins_read_options(struct cli *cli, const struct options *options,
                                   const struct pin_rules *present, struct pin_rules *ret_added)
{
    struct pin_rules all = *present;
    bool fits = true;
    ret_added->size = 0;
    for (enum pin_kind kind = 0; kind < PIN_KINDS; kind++) {
        if (!options_given(options, option_ids[kind])) {
            continue;
        }
        struct slice list = slice_of_string(options_string(options, option_ids[kind]));
        const bool is_everything = list.size == 0;
        do {
            const struct pin_rule rule = {kind, text_split(&list, ',')};
            if (rule.prefix.size == 0 && !is_everything) {
                return output_usage(&cli->output, "Error: the list of --%s has an empty prefix",
                                    pin_kind_names[kind]);
            }
            if (kind == PIN_SPREAD && !is_within_pin(&all, rule.prefix)) {
                const struct pin_rule rest = {.kind = PIN_PINNED};
                fits = fits && pin_rules_add(&all, rest) && pin_rules_add(ret_added, rest);
            }
            fits = fits && pin_rules_add(&all, rule) && pin_rules_add(ret_added, rule);
        } while (list.size > 0);
    }
    return fits ? EXIT_DONE
                : output_usage(
                      &cli->output,
                      "Error: a prefix may have at most %d bytes, and all rules together %d",
                      PIN_PREFIX_SIZE_MAX, PIN_RULES_SIZE_MAX);
}

/* ---- printing ---- */

static int compare_rules(const void *one, const void *other)
{
    const struct pin_rule *a = one;
    const struct pin_rule *b = other;
    const int order = slice_compare(a->prefix, b->prefix);
    return order != 0 ? order : (int)a->kind - (int)b->kind;
}

/* Returns the rules in the order of their prefixes. The caller frees them. */
static struct pin_rule *sort_rules(const struct pin_rules *rules, size_t *ret_count)
{
    struct pin_rule *sorted = memory_new(rules->size / 2 + 1, sizeof *sorted);
    struct reader reader = pin_rules_reader(rules);
    for (*ret_count = 0; pin_rules_next(&reader, &sorted[*ret_count]);) {
        ++*ret_count;
    }
    qsort(sorted, *ret_count, sizeof *sorted, compare_rules);
    return sorted;
}

void pins_print(FILE *out, const struct pin_rules *rules)
{
    size_t count = 0;
    struct pin_rule *sorted = sort_rules(rules, &count);
    for (size_t i = 0; i < count; i++) {
        struct buf text = {0};
        escape_text(sorted[i].prefix, &text);
        (void)fprintf(out, "    %-6s %.*s%s\n", pin_kind_names[sorted[i].kind],
                      SLICE_ARGS(buf_slice(&text)), text.size == 0 ? "''  (all other keys)" : "");
        buf_done(&text);
    }
    free(sorted);
}

void pins_print_share(FILE *out, const struct pins_report *report)
{
    (void)fprintf(out,
                  "They keep %" PRIu64 " of the %" PRIu64 " keys of database 0 (%" PRIu64
                  "%%) in shard 0.\n",
                  report->pinned_count, report->key_count,
                  100 * report->pinned_count / larger(report->key_count, 1));
}

json_t *pins_json(struct output *output, const struct pin_rules *rules)
{
    size_t count = 0;
    struct pin_rule *sorted = sort_rules(rules, &count);
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *object = json_pack("{s:s}", "rule", pin_kind_names[sorted[i].kind]);
        output_set_bytes(output, object, "prefix", sorted[i].prefix);
        output_add(array, object);
    }
    free(sorted);
    return array;
}

static enum exit_status list(struct cli *cli, struct kvapp_client *first)
{
    struct output *output = &cli->output;
    struct pins_report report;
    const int status = pins_ask(first, NULL, &report);
    const struct pins *pins = &report.pins;
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (output->json) {
        output_json(output, json_pack("{s:b, s:o, s:o?, s:I}", "ok", true, "rules",
                                      pins_json(output, &pins->rules), "next_rules",
                                      pins->is_changing ? pins_json(output, &pins->next) : NULL,
                                      "pinned_keys", (json_int_t)report.pinned_count));
        return EXIT_DONE;
    }
    (void)fputs(pins->rules.size == 0 ? "There are no prefix rules.\n" : "The prefix rules are:\n",
                output->out);
    pins_print(output->out, &pins->rules);
    if (pins->is_changing) {
        (void)fputs(
            "A change to these rules is unfinished, so the affected keys are unavailable:\n",
            output->out);
        pins_print(output->out, &pins->next);
        (void)fprintf(output->out, "Repeat the change, or run '%sshard pins cancel'.\n",
                      output_program(output));
    } else if (pins->rules.size > 0 && report.shard_count <= 1) {
        pins_print_share(output->out, &report);
    }
    return EXIT_DONE;
}

/* ---- changing ---- */

/* Finds a shard with keys whose placement would change. Without edits, each shard must be at this
 * generation of the change. Returns whether there is none, or else writes a sentence. */
static bool is_unused(struct cli *cli, size_t count, struct slice edits, uint64_t generation,
                      char problem[SENTENCE_SIZE])
{
    for (uint32_t shard = 0; shard < count; shard++) {
        struct kvapp_client *client = NULL;
        struct pins_report report;
        if (kvapp_shard_client(cli->client, shard, &client) != 0 ||
            ask(client, edits, &report) != 0) {
            return EXPLAINED(false, problem, SENTENCE_SIZE, "shard %u: %s", shard,
                             kvapp_client_error(cli->client));
        }
        if (report.has_affected_key) {
            return EXPLAINED(false, problem, SENTENCE_SIZE,
                             "with shards, only a prefix without keys can be pinned or spread, but "
                             "shard %u has the key %s. Delete those keys first, or migrate to a "
                             "new cluster",
                             shard, report.affected_key);
        }
        /* A split may have taken keys to a shard that is not asked. */
        if (report.shard_count != count ||
            (edits.size == 0 && report.pins.generation != generation)) {
            return EXPLAINED(
                false, problem, SENTENCE_SIZE,
                "the shards or the rules have changed meanwhile: run the command again");
        }
    }
    return true;
}

static int send_step(struct kvapp_client *first, const char *step, uint64_t generation)
{
    char number[24];
    struct buf arguments = {0};
    struct kvapp_reply reply;
    (void)snprintf(number, sizeof number, "%" PRIu64, generation);
    buf_put_sized(&arguments, slice_of_string(step));
    buf_put_sized(&arguments, slice_of_string(number));
    const int status = send_call(first, "kv.pin", buf_slice(&arguments), &reply);
    buf_done(&arguments);
    return status;
}

static int cancel(struct kvapp_client *first)
{
    struct pins_report report;
    const int status = pins_ask(first, NULL, &report);
    return status != 0 || !report.pins.is_changing
               ? status
               : send_step(first, "cancel", report.pins.generation);
}

static enum exit_status change(struct cli *cli, struct kvapp_client *first, struct slice edits)
{
    char problem[SENTENCE_SIZE];
    struct pins_report report;
    int status = ask(first, edits, &report);
    /* Asking first keeps the keys of a prefix that is in use available. */
    if (status == 0 && report.shard_count > 1 && report.moves_keys &&
        !is_unused(cli, report.shard_count, edits, 0, problem)) {
        return output_refuse(&cli->output, "%s", problem);
    }
    struct kvapp_reply reply;
    struct kvapp_value generation = {0};
    status = status != 0 ? status : send_call(first, "kv.pin", edits, &reply);
    if (status != 0) {
        const enum exit_status exit_status = cli_show_error(cli, status);
        if (status == KV_ERR_OUTCOME_UNKNOWN) {
            (void)cancel(first);
        }
        return exit_status;
    }
    (void)kvapp_reply_value(&reply, &(size_t){0}, &generation);
    if (generation.integer != 0 && !is_unused(cli, larger(report.shard_count, 1), slice_of(NULL, 0),
                                              (uint64_t)generation.integer, problem)) {
        (void)send_step(first, "cancel", (uint64_t)generation.integer);
        return output_refuse(&cli->output, "%s", problem);
    }
    status = generation.integer == 0 ? 0 : send_step(first, "commit", (uint64_t)generation.integer);
    return status == 0 ? list(cli, first) : cli_show_error(cli, status);
}

static enum exit_status apply_proposal(struct cli *cli, struct kvapp_client *first)
{
    struct pin_rules proposed;
    const enum exit_status exit_status = shard_check_propose(cli, &proposed);
    const int status = exit_status == EXIT_DONE ? pins_add(first, &proposed) : 0;
    return exit_status != EXIT_DONE ? exit_status
           : status != 0            ? cli_show_error(cli, status)
                                    : list(cli, first);
}

static bool read_edits(const struct cli_call *call, struct buf *edits)
{
    for (size_t i = 1; i + 1 < call->count; i += 2) {
        if (!slice_is_one_of(call->arguments[i], "pin spread loose remove")) {
            return false;
        }
        buf_put_sized(edits, call->arguments[i]);
        buf_put_sized(edits, call->arguments[i + 1]);
    }
    return call->count % 2 == 1;
}

enum exit_status shard_pins_run(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_client *first = cli->client;
    if (scope_is_chosen(cli)) {
        return output_usage(&cli->output, "Error: all shards have the same rules; omit --shard");
    }
    int status = scope_discover(cli) == SHARDS_PRESENT ? kvapp_shard_client(first, 0, &first) : 0;
    const bool cancels = call->count == 2 && slice_is_word(call->arguments[1], "cancel");
    status = status == 0 && cancels ? cancel(first) : status;
    if (status != 0 || call->count == 1 || cancels) {
        return status == 0 ? list(cli, first) : cli_show_error(cli, status);
    }
    if (call->count == 2 && slice_is_word(call->arguments[1], "apply")) {
        return apply_proposal(cli, first);
    }
    struct buf edits = {0};
    const enum exit_status exit_status =
        read_edits(call, &edits) ? change(cli, first, buf_slice(&edits))
                                 : output_usage(&cli->output, "Usage: %sshard pins" PINS_USAGE,
                                                output_program(&cli->output));
    buf_done(&edits);
    return exit_status;
}
