#include "tools/undo/report.h"

#include "base/amounts.h"
#include "base/escape.h"
#include "etcd/state/versions.h"
#include "search/state/definitions/catalog.h"
#include "store/values/string_value.h"
#include "tools/common/terminal.h"
#include "tools/common/time_text.h"
#include "tools/import_export/export_file.h"
#include "types/dump/dump.h"
#include "types/rdb/value.h"
#include "types/transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

enum { SAMPLES_MAX = 3, SAMPLE_SIZE_MAX = 60, VALUE_SHOWN_MAX = 200, PATTERNS_SIZE_MAX = 2000 };

static const char *const outcome_texts[OUTCOMES] = {
    [OUTCOME_MISSING] = "to restore, missing now",
    [OUTCOME_OVERWRITTEN] = "to restore, replacing the current value",
    [OUTCOME_MERGED] = "to restore, merged with later writes",
    [OUTCOME_REVIVED] = "to delete again, deleted while undo wrote them",
    [OUTCOME_SAME] = "skipped, already have the old value",
    [OUTCOME_CHANGED] = "skipped, had the old value again and changed since",
    [OUTCOME_WRITTEN] = "kept, written after the mistake",
    [OUTCOME_DELETED] = "left deleted, deleted after the mistake",
    [OUTCOME_CREATED] = "kept, created by the mistake",
    [OUTCOME_EXPIRED] = "skipped, TTL or lease has expired",
    [OUTCOME_SETTLED] = "kept, marked as settled",
    [OUTCOME_CONFLICT] = "in conflict with a later write",
    [OUTCOME_REVOKED] = "skipped, the mistake has revoked the lease",
    [OUTCOME_RACED] = "kept, the cluster has a newer value",
    [OUTCOME_REFUSED] = "refused by the cluster",
    [OUTCOME_MOVED] = "out of reach, moved to another shard by a split",
};

/* ---- keys and values ---- */

static void put_quoted(struct slice bytes, size_t size_max, struct buf *out)
{
    buf_put_u8(out, '"');
    escape_text(slice_of(bytes.data, least(bytes.size, size_max)), out);
    buf_print(out, "\"%s", bytes.size > size_max ? "..." : "");
}

static void put_key(struct key_name key, size_t size_max, struct buf *out)
{
    const bool is_search = key.database == INDEXES_DATABASE;
    put_quoted(is_search ? catalog_name_of(key.name) : key.name, size_max, out);
    if (is_search) {
        buf_print(out, " (%s)",
                  key_is_synonym_list(key)            ? "synonym list"
                  : key.name.data[0] == CATALOG_INDEX ? "search index"
                                                      : "index alias");
    } else if (key.database == USERS_DATABASE || key.database == LIBRARIES_DATABASE) {
        buf_print(out, " (%s)", key.database == USERS_DATABASE ? "user" : "function library");
    } else if (key.database != 0 && key.database < DATABASES) {
        buf_print(out, " (database %u)", key.database);
    }
}

static void put_string(struct string_value string, struct buf *out)
{
    uint8_t bytes[VALUE_SHOWN_MAX + 1];
    const size_t size = least(string.size, sizeof bytes);
    string_value_read(&string, 0, size, bytes);
    put_quoted(slice_of(bytes, size), VALUE_SHOWN_MAX, out);
}

static void put_elements(const struct collection *collection, struct buf *out)
{
    const size_t end = out->size + VALUE_SHOWN_MAX;
    struct elements_place place;
    elements_seek(&collection->elements, 0, &place);
    for (struct element element; elements_next(&collection->elements, &place, &element);) {
        buf_put_u8(out, ' ');
        if (out->size > end) {
            buf_print(out, "...");
            return;
        }
        const struct shown_element shown = value_kind(collection->type)->show(&element);
        if (shown.has_name) {
            put_quoted(shown.name, VALUE_SHOWN_MAX, out);
            buf_put_u8(out, '=');
        }
        put_string(shown.content, out);
        if (shown.has_score) {
            buf_print(out, "=%.17g", shown.score);
        }
    }
}

struct text_sink {
    struct rdb_sink sink;
    struct buf *out;
};

static bool take_text(struct rdb_sink *sink, const struct slice *strings, size_t)
{
    put_quoted(strings[0], VALUE_SHOWN_MAX, CONTAINER_OF(sink, struct text_sink, sink)->out);
    return false;
}

/* The stored elements of a module's value mean nothing to a user. A value that is loaded as a
 * single element, such as a JSON text, is shown in that form. */
static void put_module_value(const struct item *item, struct buf *out)
{
    const struct value_kind *kind = value_kind(item->type);
    if (!value_transfer(item->type)->forms[0].is_single) {
        const struct collection collection = collection_of_item(item, 0);
        buf_print(out, "%s of length %" PRIu64, kind->noun, kind->length(&collection));
        return;
    }
    struct buf dump = {0};
    struct rdb_input input = {0};
    struct text_sink text = {.sink.take = take_text, .out = out};
    buf_print(out, "%s: ", kind->noun);
    dump_value(item, 0, RDB_MODULE, &dump);
    rdb_input_begin(&input, buf_slice(&dump), NULL);
    (void)rdb_read_value(&input, RDB_MODULE, &text.sink);
    buf_done(&dump);
}

/* The rules of a user have password hashes, so they are not shown. */
static void put_old_value(const struct planned_key *key, struct buf *out)
{
    const struct item *item = key->intended;
    if (item == NULL || key->key.database == USERS_DATABASE ||
        key->key.database == LIBRARIES_DATABASE || key->key.database == INDEXES_DATABASE) {
        return;
    }
    buf_print(out, "; old value: ");
    if (key->key.database == ETCD_KEYS_DATABASE) {
        put_quoted(etcd_version_of(item).value, VALUE_SHOWN_MAX, out);
    } else if (item_is_string(item)) {
        put_string(string_value_of(item), out);
    } else if (value_kind(item->type)->module != NULL) {
        put_module_value(item, out);
    } else {
        const struct collection collection = collection_of_item(item, 0);
        const struct value_kind *kind = value_kind(item->type);
        buf_print(out, "%s of %" PRIu64, kind->name, kind->length(&collection));
        if (kind->show != NULL) {
            buf_put_u8(out, ':');
            put_elements(&collection, out);
        }
    }
}

/* Lists the members that both values have, but with different contents. */
static void put_changed_members(const struct item *wanted, const struct item *present,
                                struct buf *out)
{
    const struct value_repair *repair = value_transfer(wanted->type)->repair;
    const struct collection values[] = {collection_of_item(wanted, 0),
                                        collection_of_item(present, 0)};
    const size_t begin = out->size;
    struct elements_place place;
    elements_seek(&values[1].elements, 0, &place);
    for (struct element one; elements_next(&values[1].elements, &place, &one);) {
        const struct slice name = repair->name_of != NULL ? repair->name_of(&one) : one.key;
        const struct member member = repair->get(&values[0], name);
        const struct member found = repair->get(&values[1], name);
        if (!member.exists || member.value.is_large ||
            (member.score == found.score &&
             element_value_compare(member.value, found.value, false) == 0)) {
            continue;
        }
        buf_print(out, out->size == begin ? "; without the mistake: " : " ");
        if (out->size > begin + VALUE_SHOWN_MAX) {
            buf_print(out, "...");
            return;
        }
        put_quoted(name, VALUE_SHOWN_MAX, out);
        buf_put_u8(out, '=');
        if (member.score != found.score) {
            buf_print(out, "%.17g", member.score);
        } else {
            put_quoted(member.value.bytes, VALUE_SHOWN_MAX, out);
        }
    }
}

/* After a conflict, the intended value of a counter still follows the increments. */
static void put_intended_value(const struct plan *plan, const struct planned_key *key,
                               struct buf *out)
{
    struct item room;
    const struct item *item =
        key_value_find(&plan->tracker->keys.intended->map, key->key, 0, &room);
    if (item == NULL || key->note.is_inexact || key->note.is_permanent ||
        key->key.database >= DATABASES || key_values_are_identical(item, key->intended)) {
        return;
    }
    const struct value_kind *kind = value_kind(item->type);
    if (item_is_string(item)) {
        buf_print(out, "; without the mistake: ");
        put_string(string_value_of(item), out);
    } else if (kind->module != NULL) {
        buf_print(out, "; without the mistake: ");
        put_module_value(item, out);
    } else if (kind->shape.has_members && key->present != NULL &&
               key_value_type(key->present) == key_value_type(item)) {
        put_changed_members(item, key->present, out);
    }
}

/* ---- outcomes ---- */

struct tally tally_of(const struct plan *plan)
{
    struct tally tally = {0};
    struct plan_cursor cursor = {0};
    for (struct planned_key key; plan_next(plan, &cursor, &key);) {
        struct buf *text = &tally.samples[key.outcome];
        if (tally.counts[key.outcome]++ < SAMPLES_MAX) {
            buf_print(text, "%s", text->size > 0 ? ", " : "");
            put_key(key.key, SAMPLE_SIZE_MAX, text);
        }
        tally.writes += outcome_is_write(key.outcome);
        tally.growth += outcome_is_write(key.outcome) ? planned_key_growth(&key) : 0;
        tally.lost += outcome_is_lost(key.outcome);
    }
    plan_cursor_done(&cursor);
    return tally;
}

void tally_done(struct tally *tally)
{
    for (size_t i = 0; i < OUTCOMES; i++) {
        buf_done(&tally->samples[i]);
    }
}

static void print_lost(const struct plan *plan, const struct tally *tally)
{
    struct plan_cursor cursor = {0};
    struct buf line = {0};
    struct buf patterns = {0};
    bool has_counter = false;
    printf("\nStill lost:\n");
    for (struct planned_key key; plan_next(plan, &cursor, &key);) {
        if (!outcome_is_lost(key.outcome)) {
            continue;
        }
        buf_clear(&line);
        put_key(key.key, SIZE_MAX, &line);
        if (key.outcome == OUTCOME_CONFLICT) {
            buf_print(&line, ": conflict at revision %" PRIu64 " (%s)", key.note.conflict_index,
                      key.note.conflict);
            has_counter = has_counter || key.note.is_counter;
        } else {
            buf_print(&line, ": %s", outcome_texts[key.outcome]);
        }
        put_old_value(&key, &line);
        if (key.outcome == OUTCOME_CONFLICT) {
            put_intended_value(plan, &key, &line);
            settled_keys_put_pattern(key.key, &patterns);
        }
        printf("  %.*s\n", SLICE_ARGS(buf_slice(&line)));
    }
    plan_cursor_done(&cursor);
    buf_done(&line);
    if (tally->counts[OUTCOME_CONFLICT] > 0) {
        printf(
            "Conflicts hold back what they could damage. --output FILE saves the whole old\n"
            "values as an RDB file. Set each key to the right value yourself, or leave it as it\n"
            "is with");
        buf_put_u8(&patterns, 0);
        shell_quote_print_option(stdout, "settled",
                                 patterns.size <= PATTERNS_SIZE_MAX ? (const char *)patterns.data
                                                                    : "PATTERN");
        printf("\n");
    }
    buf_done(&patterns);
    if (tally->counts[OUTCOME_MOVED] > 0) {
        printf(
            "To restore the moved keys, run undo for their shard too, with a history from before\n"
            "the mistake. If there is none, --shard and --output FILE save their old\n"
            "values as an RDB file, without the writes that followed the split.\n");
    }
    if (has_counter) {
        printf("\nWarning: a counter has a conflict. If it issues ids, as in a job queue, new "
               "records\ncan overwrite restored ones. Set it to at least the value that it would "
               "have had,\nwith a margin if it is still in use.\n");
    }
}

static void print_counts(const struct plan *plan, const struct tally *tally)
{
    for (size_t i = OUTCOME_RESTORED + 1; i < OUTCOMES; i++) {
        if (tally->counts[i] > 0) {
            printf("%10" PRIu64 "  %s: %.*s%s\n", tally->counts[i], outcome_texts[i],
                   SLICE_ARGS(buf_slice(&tally->samples[i])),
                   tally->counts[i] > SAMPLES_MAX ? ", ..." : "");
        }
    }
    if (tally->lost > 0) {
        print_lost(plan, tally);
    }
}

static bool never_stops(void *, const struct export_counts *)
{
    return true;
}

bool report_write_lost(const struct plan *plan, const char *path)
{
    const int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0) {
        return false;
    }
    struct kv *lost = kv_new(&kv_options_default);
    struct plan_cursor cursor = {0};
    for (struct planned_key key; plan_next(plan, &cursor, &key);) {
        if (outcome_is_lost(key.outcome) && key.intended != NULL && key.key.database < DATABASES) {
            key_value_store(&kv_store(lost)->map, key.key, key.intended,
                            key.intended->facts.expires_ms);
        }
    }
    plan_cursor_done(&cursor);
    struct export_counts counts;
    const bool is_written =
        export_write(lost, RDB_VERSION_USUAL, file, never_stops, NULL, &counts) && fsync(file) == 0;
    const int err = errno;
    (void)close(file);
    kv_free(lost);
    errno = err;
    return is_written;
}

/* ---- the mistake ---- */

void report_blind_spots(const struct undo_replay *replay)
{
    if (undo_request_copies(replay->request)) {
        return;
    }
    if (replay->skipped_first != 0) {
        printf("Warning: the log no longer has all of the revisions %" PRIu64 " to %" PRIu64 ".\n"
               "Newer values are still kept, but data removed in those revisions may come back.\n",
               replay->skipped_first, replay->skipped_last);
    }
    if (!replay->is_current) {
        printf("Warning: the cluster's log after revision %" PRIu64 " cannot be read (%s).\n"
               "Newer values are still kept, but keys deleted after that revision are restored.\n",
               kv_applied_index(undo_replay_state(replay)), replay->obstacle);
    }
}

void report_mistake(const struct undo_replay *replay)
{
    const struct found_writes *found = &replay->tracker->found;
    const struct kv *kv = undo_replay_state(replay);
    if (!replay->request->mistake.is_search) {
        printf("Moment:  revision %" PRIu64 ", %s\n", replay->moment_point.index,
               time_text_local(replay->moment_point.time_ms).text);
    }
    if (undo_request_copies(replay->request)) {
        printf(replay->request->replaces
                   ? "--replace overwrites all matching keys, including those written since.\n"
                   : "With --other-cluster, later writes are unknown. Keys that exist are kept.\n");
        return;
    }
    if (found->count == 0) {
        printf("Mistake: none found\n");
    } else if (found->count == 1) {
        printf("Mistake: revision %" PRIu64 ", %s: %s\n", found->last,
               time_text_local(found->time_ms).text, found->text);
    } else {
        printf("Mistake: %" PRIu64 " writes in revisions %" PRIu64 " to %" PRIu64
               ", first at %s: %s\n",
               found->count, found->first, found->last, time_text_local(found->time_ms).text,
               found->text);
    }
    printf("Checked: later writes up to revision %" PRIu64 ", %s\n", kv_applied_index(kv),
           replay->is_current ? "the cluster's latest" : time_text_local(kv_time_ms(kv)).text);
}

/* Counts the selected keys of the restore point that only other writes have changed since. */
static uint64_t count_other_changes(const struct undo_replay *replay)
{
    const struct mistake *mistake = &replay->request->mistake;
    const struct map *present = kv_map(undo_replay_state(replay));
    struct changed_keys keys = {
        .before = kv_map(replay->moment), .after = present, .databases = mistake->databases};
    uint64_t count = 0;
    for (struct key_name key; changed_keys_next(&keys, &key);) {
        struct item room;
        struct key_note note;
        count += mistake_has_key(mistake, present, key) &&
                 key_value_find(keys.before, key, present->time_ms, &room) != NULL &&
                 !affected_keys_get(&replay->tracker->keys, key, &note);
    }
    return count;
}

static void print_advice(const struct undo_replay *replay, const struct tally *tally)
{
    const struct undo_request *request = replay->request;
    const uint64_t *counts = tally->counts;
    const uint64_t others = request->mistake.is_search ? 0 : count_other_changes(replay);
    if (others > 0) {
        printf("Other writes have changed or deleted %" PRIu64 " more of the matching keys.\n",
               others);
    }
    if (!request->mistake.is_search &&
        others + counts[OUTCOME_WRITTEN] + counts[OUTCOME_DELETED] > 0) {
        printf("If those writes are part of the mistake, specify its end with --until TIME "
               "or\n--mistake FIRST-LAST. --replace overwrites all matching keys.\n");
    }
    if (request->shifts_ttls) {
        printf("Keys and hash fields get the TTL that they had left at the mistake, and etcd "
               "leases\nthat have ended are granted again.\n");
    } else if (counts[OUTCOME_EXPIRED] + counts[OUTCOME_REVOKED] > 0) {
        printf("To give keys the TTL that they had left at the mistake, and to grant etcd leases\n"
               "again, add --shift-ttls.\n");
    }
}

static void print_room(uint64_t growth, uint64_t room)
{
    const double mib = 1024 * 1024;
    if (room == UINT64_MAX) {
        printf("The keys need about %.1f MiB. Whether they fit is unknown, because INFO failed.\n",
               (double)growth / mib);
    } else if (growth <= room) {
        printf("The keys need about %.1f MiB, and fit.\n", (double)growth / mib);
    } else {
        printf("Warning: the keys do not fit into memory. They need about %.1f MiB, and undo stops "
               "after\n%.1f MiB, to leave room for the application. Raise the limit, or select "
               "fewer keys.\n",
               (double)growth / mib, (double)room / mib);
    }
}

void report_preview(const struct undo_replay *replay, const struct plan *plan,
                    const struct tally *tally, uint64_t room)
{
    printf("\n");
    print_counts(plan, tally);
    printf("\n");
    print_advice(replay, tally);
    if (tally->writes == 0) {
        printf("There is nothing %sto restore.\n", tally->lost > 0 ? "else " : "");
        return;
    }
    print_room(tally->growth, room);
    if (!replay->request->is_part) {
        printf(REPORT_PREVIEWED);
        report_command(replay, stdout);
    }
}

void report_result(const struct plan *plan, const struct tally *tally)
{
    printf("\n%10" PRIu64 "  restored\n", tally->counts[OUTCOME_RESTORED]);
    print_counts(plan, tally);
}

/* ---- the next command ---- */

static bool is_pinned(enum option_id id)
{
    return id == OPTION_TO_TIME || id == OPTION_TO_REVISION || id == OPTION_TO_ETCD_REVISION ||
           id == OPTION_SINCE || id == OPTION_UNTIL || id == OPTION_FROM || id == OPTION_TO ||
           id == OPTION_MISTAKE || id == OPTION_OUTPUT || id == OPTION_YES;
}

/* No option has a secret as its value. Variables and files apply to the next run, too. */
static void print_option(const struct option *option, const struct option_value *value, FILE *out)
{
    if (option->type == OPTION_FLAG) {
        (void)fprintf(out, "%s%s", value->number != 0 ? " --" : "",
                      value->number != 0 ? option->name : "");
    } else if (option->alone != NULL) {
        (void)fprintf(out, " --%s=%s", option->name, (const char *)value->text.data);
    } else if (option->type != OPTION_SHORT_FORM) {
        shell_quote_print_option(out, option->name, (const char *)value->text.data);
    }
}

static void print_revisions(const struct undo_replay *replay, FILE *out)
{
    const struct found_writes *found = &replay->tracker->found;
    if (replay->request->mistake.is_search) {
        (void)fprintf(out, " --from %" PRIu64 " --to %" PRIu64, found->first, found->last);
        return;
    }
    const bool has_mistake = found->count > 0 && !undo_request_copies(replay->request);
    (void)fprintf(out, " --to-revision %" PRIu64,
                  has_mistake ? found->first - 1 : replay->moment_point.index);
    if (has_mistake) {
        (void)fprintf(out, " --mistake %" PRIu64, found->first);
    }
    if (has_mistake && found->first < found->last) {
        (void)fprintf(out, "-%" PRIu64, found->last);
    }
}

static void print_unpinned(const struct undo_request *request, FILE *out)
{
    const struct options *options = request->options;
    (void)fputs("    kvapp undo", out);
    shell_quote_print_path(out, request->place);
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (options_typed(options, id) && !is_pinned(id)) {
            print_option(&option_table[id], &options->values[id], out);
        }
    }
}

void report_command(const struct undo_replay *replay, FILE *out)
{
    print_unpinned(replay->request, out);
    if (replay->chain != 0 && !options_typed(replay->request->options, OPTION_CHAIN)) {
        (void)fprintf(out, " --chain %016" PRIx64, replay->chain);
    }
    print_revisions(replay, out);
    (void)fputs(" --yes\n", out);
}

void report_command_for_shards(const struct undo_request *request, uint64_t until_ms, FILE *out)
{
    const struct mistake *mistake = &request->mistake;
    print_unpinned(request, out);
    if (!mistake->is_search) {
        shell_quote_print_option(out, "to-time", time_text_utc(request->target.value).text);
    } else if (options_given(request->options, OPTION_SINCE)) {
        shell_quote_print_option(out, "since", time_text_utc(mistake->since_ms).text);
    }
    if (!undo_request_copies(request)) {
        until_ms = mistake->until_ms != UINT64_MAX ? mistake->until_ms : until_ms;
        shell_quote_print_option(out, "until", time_text_utc(until_ms).text);
    }
    (void)fputs(" --yes\n", out);
}
