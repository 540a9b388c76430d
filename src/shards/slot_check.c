/* The tables are small enough for a linear search, which only requests with a problem need. */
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

static void free_findings(struct slot_check *check)
{
    for (size_t i = 0; i < SLOT_PROBLEMS; i++) {
        buf_done(&check->findings[i]);
    }
}

void slot_check_reset(struct front *front)
{
    free_findings(front->slot_check);
    front->slot_check->period++;
    front->slot_check->since_ms = front_now_ms(front);
}

void slot_check_done(struct slot_check *check)
{
    free_findings(check);
    buf_done(&check->askers);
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
            check->failure_count += slot_problem_rows[problem].severity == SLOT_FAILS;
        }
    }
}

static struct slot_finding *oldest_of(const struct buf *table)
{
    struct slot_finding *findings = (struct slot_finding *)table->data;
    struct slot_finding *oldest = findings;
    for (size_t i = 1; i < count_of(table); i++) {
        oldest = findings[i].last_ms < oldest->last_ms ? &findings[i] : oldest;
    }
    return oldest;
}

void slot_check_add_asker(struct front *front, const struct slot_source *source)
{
    struct buf *askers = &front->slot_check->askers;
    struct slot_finding *asker = find(askers, source);
    if (asker == NULL) {
        asker = count_of(askers) < SLOT_ASKERS_MAX ? fill(buf_extend(askers, sizeof *asker), source)
                                                   : fill(oldest_of(askers), source);
    }
    asker->count++;
    asker->last_ms = front_now_ms(front);
}

bool slot_check_has_asker(const struct front *front, const struct slot_source *source)
{
    return find(&front->slot_check->askers, source) != NULL;
}

/* ---- native requests ---- */

/* Any two slots may end up in different shards, and so may a slot and what only shard 0 has. */
static bool spans_slots(const struct command *command)
{
    struct command_iterator commands = command_iterator_of(command);
    unsigned first = 0;
    bool has_slot = false;
    for (struct command one; command_next(&commands, &one);) {
        struct command_slots slots;
        command_slots_begin(&slots, &one);
        for (unsigned slot; command_slots_next(&slots, &slot); has_slot = true) {
            if (has_slot && slot != first) {
                return true;
            }
            first = slot;
        }
    }
    return false;
}

void slot_check_native(const struct client_connection *connection, const struct command *command)
{
    static const uint8_t one_owner[SLOTS + 1];
    const bool spans = spans_slots(command);
    if (spans || command_shard(command, one_owner) == SHARD_EACH) {
        struct slot_source source = slot_source_of(connection);
        slot_source_set(&source, SLOT_LIBRARY, slice_of_string("native"));
        const char *name =
            operation_is_batch(command->operation) ? "batch" : command_row(command)->name;
        CHECK(name != NULL);
        slot_source_set(&source, SLOT_COMMAND, slice_of_string(name));
        slot_check_count(connection->front,
                         slot_problem_bit(spans ? SLOT_CROSS_BATCH : SLOT_PER_SHARD), &source);
    }
}
