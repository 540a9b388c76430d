/*
 * Backup jobs with the same destination take turns. The job that took the last backup may begin the
 * next one when it is due. The others wait one more lease period, and then one of them takes over
 * for a lease:
 *
 *     taken ──── interval ────► due ── lease ──► another one may begin ── lease ──► a third one ...
 *
 * Asking again does not renew a lease, so a job that keeps failing cannot lock out the others. A
 * lease only saves work: two concurrent backups do no harm.
 *
 * The item, whose numbers are u64:
 *
 *     taken_ms │ every_ms │ expected_ms │ watched │ by, sized
 *     │ for each schedule: destination │ holder │ claimed_ms │ taken_ms │ took_ms
 */
#include "store/records/backups.h"

#include "base/amounts.h"
#include "base/codec.h"
#include "base/fixed_text.h"
#include "base/hash.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"

#include <stdint.h>

/* ---- claims ---- */

/*
 * What each backup job wants to keep, so that jobs with the same destination do not delete each
 * other's backups. A job renews its claim with KV.BACKUP KEEP, and learns those of the others.
 *
 * A claim expires, because a job may be killed, or restarted with other options. One-off jobs do
 * not see each other's claims: a lower --keep in the next run must take effect.
 */

/* Destinations and programs are hashes of their names. */
struct backup_claim {
    uint64_t destination;
    uint64_t program;
    uint64_t every_ms; /* 0: a one-off job */
    uint64_t count;    /* The newest backups stay; 0 withdraws the claim. */
    uint64_t span_ms;  /* So do all backups that are younger than this. */
};

/*
 * The item has, for each claim, these u64:
 *
 *     destination │ program │ every_ms │ count │ span_ms │ expires_ms
 */
enum {
    CLAIMS_MAX = 32,               /* One more replaces the claim that was renewed longest ago. */
    ONE_OFF_MS = 24 * 3600 * 1000, /* the interval that is assumed for a cron job */
    MARGIN_MS = 60 * 1000,
};

static struct slice claims_key(void)
{
    return slice_of_string("claims");
}

static void claim_fields(struct codec *codec, struct backup_claim *claim, uint64_t *expires_ms)
{
    codec_u64(codec, &claim->destination);
    codec_u64(codec, &claim->program);
    codec_u64(codec, &claim->every_ms);
    codec_u64(codec, &claim->count);
    codec_u64(codec, &claim->span_ms);
    codec_u64(codec, expires_ms);
}

/* Stores the claim. Replies with the highest count and span that are claimed for its destination.
 */
static void backup_claims_execute(struct store *store, const struct backup_claim *claim)
{
    struct map *map = &store->map;
    struct item room;
    const struct item *item = map_find_stored(map, BACKUPS_DATABASE, claims_key(), &room);
    struct codec old = codec_decoder(item == NULL ? slice_of(NULL, 0) : item->value);
    buf_clear(&store->value);
    struct codec out = codec_encoder(&store->value);
    struct backup_claim all = *claim;
    if (claim->count > 0) {
        const uint64_t every_ms = claim->every_ms == 0 ? ONE_OFF_MS : claim->every_ms;
        uint64_t expires_ms = map->time_ms + 2 * every_ms + MARGIN_MS;
        claim_fields(&out, &all, &expires_ms);
    }
    for (size_t count = 1; old.in.left > 0 && !old.in.failed && count < CLAIMS_MAX;) {
        struct backup_claim other = {0};
        uint64_t expires_ms = 0;
        claim_fields(&old, &other, &expires_ms);
        const bool is_shared = other.destination == claim->destination;
        if (expires_ms <= map->time_ms || (is_shared && other.program == claim->program)) {
            continue;
        }
        claim_fields(&out, &other, &expires_ms);
        count++;
        if (is_shared && (claim->every_ms != 0 || other.every_ms != 0)) {
            all.count = larger(all.count, other.count);
            all.span_ms = larger(all.span_ms, other.span_ms);
        }
    }
    backups_store_item(store, claims_key());
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
    reply_put_integer(&store->page, (int64_t)all.count);
    reply_put_integer(&store->page, (int64_t)all.span_ms);
}

static void backup_claims_forget(struct map *map)
{
    backups_delete_item(map, claims_key());
}

/* ---- schedules ---- */

enum { SCHEDULES_MAX = 16, MARGIN_MS_MIN = 1000, MARGIN_MS_MAX = 30 * 1000 };

/* The backups of one destination. Destinations and programs are hashes of their names. */
struct schedule {
    uint64_t destination;
    uint64_t holder;     /* the program whose turn it is, or was last; 0: none */
    uint64_t claimed_ms; /* when it took over */
    uint64_t taken_ms;   /* when the newest backup there began; 0: there is none */
    uint64_t took_ms;    /* how long that took */
};

struct backups {
    struct backup_summary summary;
    uint64_t watched; /* the destination whose interval is in the summary */
    size_t count;
    struct schedule schedules[SCHEDULES_MAX]; /* the one that was used last comes first */
};

/* What a program says about itself in each call. */
struct program {
    uint64_t destination;
    uint64_t every_ms; /* 0: it takes one backup only */
    uint64_t name;
};

/* ---- the item ---- */

static struct slice item_key(void)
{
    return slice_of_string("backups");
}

void backups_store_item(struct store *store, struct slice key)
{
    if (store->value.size > 0) {
        map_put_in(&store->map, BACKUPS_DATABASE, key, buf_slice(&store->value));
    } else {
        backups_delete_item(&store->map, key);
    }
}

void backups_delete_item(struct map *map, struct slice key)
{
    struct item room;
    const struct item *item = map_find_stored(map, BACKUPS_DATABASE, key, &room);
    if (item != NULL) {
        map_select(map, BACKUPS_DATABASE);
        map_delete(map, item);
    }
}

static void load(const struct map *map, struct backups *backups)
{
    struct item room;
    const struct item *item = map_find_stored(map, BACKUPS_DATABASE, item_key(), &room);
    *backups = (struct backups){0};
    if (item == NULL) {
        return;
    }
    struct reader reader = reader_of(item->value);
    backups->summary.taken_ms = reader_u64(&reader);
    backups->summary.every_ms = reader_u64(&reader);
    backups->summary.expected_ms = reader_u64(&reader);
    backups->watched = reader_u64(&reader);
    text_copy_printable(backups->summary.by, BACKUP_BY_SIZE, reader_sized(&reader));
    while (reader.left > 0 && !reader.failed && backups->count < SCHEDULES_MAX) {
        struct schedule *schedule = &backups->schedules[backups->count++];
        schedule->destination = reader_u64(&reader);
        schedule->holder = reader_u64(&reader);
        schedule->claimed_ms = reader_u64(&reader);
        schedule->taken_ms = reader_u64(&reader);
        schedule->took_ms = reader_u64(&reader);
    }
}

static void save(struct store *store, const struct backups *backups)
{
    struct buf *value = &store->value;
    buf_clear(value);
    buf_put_u64(value, backups->summary.taken_ms);
    buf_put_u64(value, backups->summary.every_ms);
    buf_put_u64(value, backups->summary.expected_ms);
    buf_put_u64(value, backups->watched);
    buf_put_sized(value, slice_of_string(backups->summary.by));
    for (size_t i = 0; i < backups->count; i++) {
        const struct schedule *schedule = &backups->schedules[i];
        buf_put_u64(value, schedule->destination);
        buf_put_u64(value, schedule->holder);
        buf_put_u64(value, schedule->claimed_ms);
        buf_put_u64(value, schedule->taken_ms);
        buf_put_u64(value, schedule->took_ms);
    }
    map_put_in(&store->map, BACKUPS_DATABASE, item_key(), buf_slice(value));
}

void backups_summarize(const struct map *map, struct backup_summary *ret_summary)
{
    struct backups backups;
    load(map, &backups);
    *ret_summary = backups.summary;
    archives_load(map, &ret_summary->archives);
}

uint64_t backups_digest(const struct map *map)
{
    return map_items_digest(map, BACKUPS_DATABASE);
}

/* ---- schedules ---- */

/* Moves the destination's schedule to the front. A new one may replace the last. */
static struct schedule *use_schedule(struct backups *backups, uint64_t destination)
{
    size_t at = 0;
    while (at < backups->count && backups->schedules[at].destination != destination) {
        at++;
    }
    struct schedule used = {.destination = destination};
    if (at < backups->count) {
        used = backups->schedules[at];
    } else if (at < SCHEDULES_MAX) {
        backups->count++;
    } else {
        at--;
    }
    memmove(backups->schedules + 1, backups->schedules, at * sizeof used);
    backups->schedules[0] = used;
    return &backups->schedules[0];
}

/* Long enough for a backup. It is no longer, because a program that is started again, perhaps with
 * corrected settings, waits for the lease of its predecessor. */
static uint64_t lease_ms(const struct schedule *schedule, uint64_t every_ms)
{
    const uint64_t margin_ms = least(larger(every_ms / 8, MARGIN_MS_MIN), MARGIN_MS_MAX);
    return least(2 * schedule->took_ms + margin_ms, every_ms);
}

/* From now on, backups are overdue if they do not keep the interval of this program. */
static void watch(struct backups *backups, const struct program *program, uint64_t now_ms)
{
    if (backups->summary.every_ms == 0) {
        backups->summary.expected_ms = now_ms;
    }
    backups->summary.every_ms = program->every_ms;
    backups->watched = program->destination;
}

/* ---- KV.BACKUP ---- */

static bool parse_time(struct store *store, struct slice argument, uint64_t *ret_ms)
{
    int64_t ms;
    if (!parse_integer(store, argument, &ms)) {
        return false;
    }
    *ret_ms = (uint64_t)ms;
    return (ms >= 0 && ms <= BACKUP_TIME_MS_MAX) || fail(store, "ERR time is out of range");
}

static bool parse_program(struct store *store, struct reader *arguments, struct program *program)
{
    const struct slice destination = reader_sized(arguments);
    const struct slice every = reader_sized(arguments);
    const struct slice name = reader_sized(arguments);
    program->destination = hash_bytes(destination.data, destination.size);
    program->name = hash_bytes(name.data, name.size);
    return parse_time(store, every, &program->every_ms);
}

/* Replies in how many milliseconds the program should ask again; 0: it is its turn. */
static void ask_turn(struct store *store, struct reader *arguments, struct backups *backups)
{
    const uint64_t now_ms = store->map.time_ms;
    struct program program;
    if (!parse_program(store, arguments, &program) ||
        (program.every_ms == 0 && !fail_syntax(store))) {
        return;
    }
    /* A longer interval of another destination counts only once it has led to a backup. */
    if (backups->summary.every_ms == 0 || backups->watched == program.destination ||
        program.every_ms < backups->summary.every_ms) {
        watch(backups, &program, now_ms);
    }
    struct schedule *schedule = use_schedule(backups, program.destination);
    const uint64_t due_ms = schedule->taken_ms == 0 ? 0 : schedule->taken_ms + program.every_ms;
    const uint64_t open_ms = schedule->holder == 0 ? due_ms
                                                   : larger(due_ms, schedule->claimed_ms) +
                                                         lease_ms(schedule, program.every_ms);
    if (now_ms >= open_ms) {
        schedule->holder = program.name;
        schedule->claimed_ms = now_ms;
    }
    const uint64_t start_ms = schedule->holder == program.name ? due_ms : open_ms;
    save(store, backups);
    reply_put_integer(&store->page, (int64_t)(larger(start_ms, now_ms) - now_ms));
}

static void note_done(struct store *store, struct reader *arguments, struct backups *backups)
{
    const uint64_t now_ms = store->map.time_ms;
    struct program program;
    uint64_t took_ms;
    if (!parse_program(store, arguments, &program) ||
        !parse_time(store, reader_sized(arguments), &took_ms)) {
        return;
    }
    const struct slice by = reader_sized(arguments);
    if (by.size == 0) {
        (void)fail_syntax(store);
        return;
    }
    const uint64_t taken_ms = larger(now_ms, took_ms) - took_ms;
    struct schedule *schedule = use_schedule(backups, program.destination);
    if (taken_ms >= schedule->taken_ms) {
        schedule->taken_ms = taken_ms;
        schedule->took_ms = took_ms;
    }
    if (taken_ms >= backups->summary.taken_ms) {
        backups->summary.taken_ms = taken_ms;
        text_copy_printable(backups->summary.by, BACKUP_BY_SIZE, by);
    }
    if (program.every_ms != 0) {
        schedule->holder = program.name;
        watch(backups, &program, now_ms);
    }
    save(store, backups);
    reply_put_ok(&store->page);
}

static void claim(struct store *store, struct reader *arguments)
{
    struct program program;
    int64_t count;
    uint64_t span_ms;
    if (parse_program(store, arguments, &program) &&
        parse_integer_from(store, reader_sized(arguments), 0, "ERR value is out of range",
                           &count) &&
        parse_time(store, reader_sized(arguments), &span_ms)) {
        const struct backup_claim own = {program.destination, program.name, program.every_ms,
                                         (uint64_t)count, span_ms};
        backup_claims_execute(store, &own);
    }
}

static void forget(struct store *store)
{
    struct item room;
    map_select(&store->map, BACKUPS_DATABASE);
    const struct item *item = map_find(&store->map, item_key(), &room);
    if (item != NULL) {
        map_delete(&store->map, item);
    }
    archives_forget(&store->map);
    backup_claims_forget(&store->map);
    reply_put_ok(&store->page);
}

static void execute_backup(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice action = reader_sized(arguments);
    const size_t count = reader_count_sized(*arguments);
    struct backups backups;
    load(&store->map, &backups);
    if (slice_is_word(action, "turn") && count == 3) {
        ask_turn(store, arguments, &backups);
    } else if (slice_is_word(action, "done") && count == 5) {
        note_done(store, arguments, &backups);
    } else if (slice_is_word(action, "archive") && count == 9 && store->is_newer) {
        archives_execute_note(store, arguments);
    } else if (slice_is_word(action, "keep") && count == 5 && store->is_newest) {
        claim(store, arguments);
    } else if (slice_is_word(action, "damage") && count == 2 && store->is_newest) {
        archives_execute_damage(store, arguments);
    } else if (slice_is_word(action, "forget") && count == 0) {
        forget(store);
    } else {
        (void)fail_syntax(store);
    }
}

bool backups_is_note(struct slice bytes)
{
    struct command command;
    return command_decode(bytes, &command) == 0 && command.operation == OPERATION_CALL &&
           backups_is_number(command.number);
}

static bool is_keep_or_damage(struct reader arguments)
{
    const struct slice action = reader_sized(&arguments);
    return slice_is_word(action, "keep") || slice_is_word(action, "damage");
}

static const struct command_row rows[] = {
    {.name = "kv.backup",
     .number = BACKUP_NUMBER,
     .newer = {.number = ARCHIVE_NUMBER},
     .newest = {.number = CLAIMS_NUMBER, .is_needed = is_keep_or_damage},
     .arity = -2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT,
     .group = "server",
     .since = "0.4",
     .complexity = "O(1)",
     .summary = "Coordinates backups: claims the next backup, records a success, what a job keeps "
                "or the state of a log archive, or clears the records",
     .syntax = "{TURN {destination every:integer program} | DONE {destination every:integer "
               "program took:integer by} | ARCHIVE {destination chain:integer every:integer "
               "position:integer first:integer first-ms:integer last:integer last-ms:integer "
               "complete-ms:integer} | KEEP {destination every:integer program count:integer "
               "span:integer} | DAMAGE {destination text} | FORGET}",
     .execute = ON_SERVER(execute_backup)},
};

const struct command_rows backup_rows = COMMAND_ROWS(rows);
