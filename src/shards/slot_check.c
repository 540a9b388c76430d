/* The tables of findings are small enough for a linear search, which only requests with a problem
 * need. */
#include "shards/slot_check.h"

#include "base/fixed_text.h"
#include "base/hash.h"
#include "server/connections/front.h"
#include "shards/shards.h"
#include "store/encoding/command_iterator.h"
#include "store/slots/scope.h"

void slot_check_step(struct front *front)
{
    /* A server that installs a snapshot has no keys for a while, but must keep its findings. */
    if (view_keys(front->node) != NULL &&
        front->shards->checks_slots != (slot_check_mode(front) != SLOT_CHECK_OFF)) {
        front->shards->checks_slots = !front->shards->checks_slots;
        slot_check_reset(front);
    }
}

void slot_check_done(struct slot_check *check)
{
    for (size_t i = 0; i < SLOT_PROBLEMS; i++) {
        buf_done(&check->findings[i]);
    }
    buf_done(&check->stems);
}

void slot_check_reset(struct front *front)
{
    slot_check_done(front->slot_check);
    front->slot_check->since_ms = front_now_ms(front);
}

/* ---- sources ---- */

void slot_source_set(struct slot_source *source, enum slot_field field, struct slice text)
{
    memset(source->fields[field], 0, SLOT_TEXT_SIZE);
    text_copy_printable(source->fields[field], SLOT_TEXT_SIZE, text);
}

struct slot_source slot_source_of(const struct client_connection *connection)
{
    struct slot_source source = {0};
    const struct client_address peer = connection_peer(connection);
    const char *port = strrchr(peer.text, ':');
    slot_source_set(&source, SLOT_HOST,
                    slice_of(peer.text, port == NULL ? 0 : (size_t)(port - peer.text)));
    slot_source_set(&source, SLOT_USER,
                    slice_of_string(connection->user == NULL ? "" : connection->user));
    return source;
}

/* ---- tables ---- */

static size_t count_of(const struct buf *table)
{
    return table->size / sizeof(struct slot_finding);
}

static struct slot_finding *find(const struct buf *table, const struct slot_source *source)
{
    struct slot_finding *findings = (struct slot_finding *)table->data;
    const uint64_t hash = hash_bytes(source, sizeof *source);
    for (size_t i = 0; i < count_of(table); i++) {
        if (findings[i].hash == hash && memcmp(&findings[i].source, source, sizeof *source) == 0) {
            return &findings[i];
        }
    }
    return NULL;
}

static struct slot_finding *fill(void *place, const struct slot_source *source)
{
    struct slot_finding *finding = place;
    *finding = (struct slot_finding){.hash = hash_bytes(source, sizeof *source), .source = *source};
    return finding;
}

static struct slot_finding *find_or_add(struct buf *table, const struct slot_source *source)
{
    static const struct slot_source others = {.fields[SLOT_COMMAND] = "(others)"};
    struct slot_finding *finding = find(table, source);
    if (finding == NULL && count_of(table) >= SLOT_FINDINGS_MAX - 1) {
        source = &others;
        finding = find(table, source);
    }
    return finding != NULL ? finding : fill(buf_extend(table, sizeof *finding), source);
}

void slot_check_count(struct front *front, uint16_t problems, const struct slot_source *source)
{
    struct slot_check *check = front->slot_check;
    slot_check_step(front); /* The setting may have changed in this turn. */
    for (enum slot_problem problem = 0; problem < SLOT_PROBLEMS && front->shards->checks_slots;
         problem++) {
        if ((problems & slot_problem_bit(problem)) != 0) {
            struct slot_finding *finding = find_or_add(&check->findings[problem], source);
            finding->count++;
            finding->last_ms = front_now_ms(front);
            check->failure_count += !slot_problem_rows[problem].is_warning;
        }
    }
}

/* ---- stems ---- */

/* Returns false if there is no room. */
static bool note_stem(struct buf *table, struct slice name, unsigned needs)
{
    const size_t count = table->size / sizeof(struct slot_stem);
    struct slot_stem *stems = (struct slot_stem *)table->data;
    size_t place = 0;
    for (size_t end = count; place < end;) {
        const size_t middle = (place + end) / 2;
        const bool is_before = slice_compare(stem_slice(&stems[middle].stem), name) < 0;
        place = is_before ? middle + 1 : place;
        end = is_before ? end : middle;
    }
    if (place == count || !slice_equal(stem_slice(&stems[place].stem), name)) {
        if (name.size > 0 && count >= (needs == 0 ? SLOT_STEMS_MAX / 2 : SLOT_STEMS_MAX)) {
            return false;
        }
        (void)buf_extend(table, sizeof *stems);
        stems = (struct slot_stem *)table->data;
        memmove(&stems[place + 1], &stems[place], (count - place) * sizeof *stems);
        stems[place] = (struct slot_stem){.stem.size = (uint8_t)name.size};
        slice_copy(stems[place].stem.bytes, name);
    }
    stems[place].needs |= (uint8_t)needs;
    return true;
}

void slot_check_note_keys(struct front *front, const struct key_group *group)
{
    struct buf *table = &front->slot_check->stems;
    const unsigned needs = key_group_needs(group);
    bool has_gaps = group->has_gaps;
    slot_check_step(front);
    for (size_t i = 0; i < group->stem_count; i++) {
        const struct slice stem = stem_slice(&group->stems[i]);
        if (needs != 0 || stem_is_namespace(stem)) {
            has_gaps |= !note_stem(table, stem, needs);
        }
    }
    if (has_gaps && needs != 0) {
        (void)note_stem(table, slice_of(NULL, 0), needs | STEM_HAS_GAPS);
    }
}

/* ---- native requests ---- */

static void add_keys(struct key_group *group, const struct command *command,
                     const struct pins *pins)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one; command_next(&commands, &one);) {
        struct command_slots slots;
        command_slots_begin(&slots, &one, pins);
        for (unsigned slot; command_slots_next(&slots, &slot);) {
            if (slots.is_key) {
                key_group_add_key(group, pins, slots.key);
            } else {
                key_group_add_first_shard(group);
            }
        }
    }
}

void slot_check_native(const struct client_connection *connection, const struct command *command)
{
    static const uint8_t one_owner[SLOTS + 1];
    const struct pins *pins = &connection->front->shards->pins;
    struct key_group group = {.is_strict = true};
    add_keys(&group, command, pins);
    slot_check_note_keys(connection->front, &group);
    const bool spans = group.placed.spans;
    if (spans || command_shard(command, one_owner, pins) == SHARD_EACH) {
        struct slot_source source = slot_source_of(connection);
        slot_source_set(&source, SLOT_LIBRARY, slice_of_string("native"));
        const char *name =
            operation_is_batch(command->operation) ? "batch" : command_row(command)->name;
        CHECK(name != NULL);
        slot_source_set(&source, SLOT_COMMAND, slice_of_string(name));
        slot_check_count(connection->front,
                         slot_problem_bit(spans ? SLOT_CROSS_BATCH : SLOT_NATIVE_RANGE), &source);
    }
}
