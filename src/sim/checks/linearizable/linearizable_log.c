/*
 * The first linearizability check, which uses the commit order. Because it has access to the log,
 * it is exact and fast.
 *
 * A reply must match the state at some index between two bounds. The lower bound (`index_min`) is
 * the highest index that was known to be committed when the request was sent: every reply that
 * names an index raises it for later requests. The upper bound is the highest committed index when
 * the reply arrives.
 *
 * A stale read may return an older state. Its reply gives the age of that state, and the lower
 * bound is the index that was committed that long before the request.
 */
#include "sim/checks/reference_log.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>

static void fail(struct simulation *simulation, const struct operation_note *note, const char *why)
{
    simulation_fail(simulation, "linearizability",
                    "operation %" PRIu64
                    " of client %zu, %s of key %zu, returned %s, revision %" PRIu64
                    ", count %" PRIu64 "; sent at %" PRIu64 ", committed up to %" PRIu64 ": %s",
                    note->number, note->actor + 1, operation_name(note->operation), note->key,
                    kvapp_err_name(note->status), note->revision, note->count, note->index_min,
                    simulation->reference_log->committed_count, why);
}

void linearizable_log_note_committed(struct simulation *simulation, uint64_t index)
{
    simulation->workload->known_committed = larger(simulation->workload->known_committed, index);
}

/* Checks that the index in a reply is between the two bounds. */
static bool index_fits(struct simulation *simulation, const struct operation_note *note,
                       uint64_t index)
{
    bool is_write = operation_is_write(note->operation);
    if (index < note->index_min + is_write || index > simulation->reference_log->committed_count) {
        fail(simulation, note, "the reply comes from an index that is too old or not committed");
        return false;
    }
    return true;
}

/* Checks that a key which a read found had not expired yet. */
static void check_expiry(struct simulation *simulation, const struct operation_note *note,
                         struct slice key, const struct version *version)
{
    bool by_default = note->reads == KVAPP_READS_DEFAULT;
    enum kvapp_reads reads = by_default ? simulation->cluster->reads : note->reads;
    if (reads != KVAPP_READS_STALE) {
        clocks_check_read(simulation->clocks, &note->sent_at, key, version,
                          reads == KVAPP_READS_LINEARIZABLE);
    }
}

static bool is_present(const struct version *version)
{
    return version != NULL && version->present;
}

/* ---- reads ---- */

static void check_get(struct simulation *simulation, const struct operation_note *note)
{
    struct slice key = workload_key(simulation->workload, note->key);
    uint64_t until;
    const struct version *version =
        model_at(simulation->reference_log->model, workload_database(note->key), key,
                 note->revision, &until);
    if (note->status == KV_ERR_NOT_FOUND) {
        if (index_fits(simulation, note, note->revision)) {
            if (is_present(version)) {
                fail(simulation, note, "the key existed at that index");
            } else if (version != NULL && version->expired) {
                simulation_reached(simulation, REACHED_EXPIRED_READ);
            }
            linearizable_log_note_committed(simulation, note->revision);
        }
        return;
    }
    if (!is_present(version) || version->index != note->revision ||
        !slice_equal(version->value, note->data)) {
        fail(simulation, note, "the key never had that value at that revision");
    } else if (until < note->index_min) {
        fail(simulation, note, "the value had been overwritten before the request was sent");
    } else {
        check_expiry(simulation, note, key, version);
    }
    linearizable_log_note_committed(simulation, note->revision);
}

/* Compares the next item of a page with the next key in the model. */
static bool item_fits(const struct operation_note *note, struct reader *reader, struct slice key,
                      const struct version *version)
{
    if (!slice_equal(reader_sized(reader), key)) {
        return false;
    }
    if (note->operation == OPERATION_LIST) {
        return !reader->failed;
    }
    return slice_equal(reader_sized(reader), version->value) &&
           reader_u64(reader) == version->index && !reader->failed;
}

static void check_page(struct simulation *simulation, const struct operation_note *note)
{
    if (!index_fits(simulation, note, note->revision)) {
        return;
    }
    struct reader reader = reader_of(note->data);
    uint64_t count = 0;
    bool more = false;
    size_t next_size = 0;
    bool fits = true;
    for (size_t i = note->key; i < note->range_end && fits; i++) {
        struct slice key = workload_key(simulation->workload, i);
        uint64_t until;
        const struct version *version =
            model_at(simulation->reference_log->model, 0, key, note->revision, &until);
        if (!is_present(version)) {
            continue;
        }
        if (count == note->count) {
            more = true;
            next_size = key.size + (note->operation == OPERATION_SCAN ? version->value.size : 0);
            break;
        }
        fits = item_fits(note, &reader, key, version);
        check_expiry(simulation, note, key, version);
        count++;
    }
    const bool is_full =
        count == LIST_LIMIT_MAX || note->data.size + next_size > REPLY_SIZE_MAX / 2;
    const bool cut_rightly = !more || count == note->limit || is_full;
    if (!fits || count != note->count || more != note->more || !cut_rightly ||
        !reader_finished(&reader)) {
        fail(simulation, note, "the page does not match the keys at that index");
    }
    linearizable_log_note_committed(simulation, note->revision);
}

/* ---- writes ---- */

static bool same_command(const struct simulation *simulation, const struct operation_note *note,
                         const struct record *record)
{
    struct command command;
    const struct workload *workload = simulation->workload;
    return record_command(record, &command) && command.operation == note->operation &&
           slice_equal(command.key, workload_key(workload, note->key)) &&
           command.has_expected == note->has_expected &&
           command.expected_revision == note->expected_revision &&
           command.expiry.kind == note->expiry.kind && command.expiry.ms == note->expiry.ms &&
           (note->operation != OPERATION_PUT ||
            workload_writer(workload, command.value) == note->number);
}

/* Checks a reply which says that the write is entry `index`: the entry must contain this write, and
 * no other request may have got its reply. */
static void check_write_at(struct simulation *simulation, const struct operation_note *note,
                           uint64_t index)
{
    if (!index_fits(simulation, note, index)) {
        return;
    }
    struct committed *committed = &simulation->reference_log->committed[index];
    if (!same_command(simulation, note, committed->record)) {
        fail(simulation, note, "the entry at that index is a different command");
    } else if (committed->claimed) {
        fail(simulation, note, "another request already got the reply of that entry");
    } else if (committed->reply.repeated) {
        fail(simulation, note, "the entry at that index repeats an earlier write");
    } else if (committed->reply.status != note->status ||
               committed->reply.revision != note->revision ||
               committed->reply.count != note->count) {
        fail(simulation, note, "the reply is not the result of applying the entry");
    }
    committed->claimed = true;
    linearizable_log_note_committed(simulation, index);
}

/* The reply to a delete whose condition was not met does not name the entry. Checks that the key
 * had the revision in the reply at any allowed index. */
static void check_refused_delete(struct simulation *simulation, const struct operation_note *note)
{
    struct slice key = workload_key(simulation->workload, note->key);
    uint64_t index = note->index_min;
    for (;;) {
        uint64_t until;
        const struct version *version =
            model_at(simulation->reference_log->model, 0, key, index, &until);
        uint64_t revision = is_present(version) ? version->index : 0;
        if (revision == note->revision && revision != note->expected_revision) {
            linearizable_log_note_committed(simulation, revision);
            return;
        }
        if (until >= simulation->reference_log->committed_count) {
            fail(simulation, note, "the key did not have that revision");
            return;
        }
        index = until + 1;
    }
}

static void check_write(struct simulation *simulation, const struct operation_note *note)
{
    if (note->status != KV_ERR_CONDITION) {
        check_write_at(simulation, note, note->revision);
    } else if (note->operation == OPERATION_PUT) {
        check_write_at(simulation, note, note->applied);
    } else {
        check_refused_delete(simulation, note);
    }
}

/*
 * Lowers the bound for a stale read by the age in the reply. The server's clock may run up to a
 * quarter too slowly and rounds to milliseconds, so the real age may be greater. If clocks may
 * stand still, the age means nothing.
 */
static void allow_older_state(struct simulation *simulation, struct operation_note *note)
{
    const struct reference_log *log = simulation->reference_log;
    uint64_t age_us = note->age_ms < UINT64_MAX / 2000 ? (note->age_ms + 1) * 1250 : UINT64_MAX;
    bool known = simulation->cluster->steady && age_us <= note->began_us;
    uint64_t floor = known ? reference_log_committed_at(log, note->began_us - age_us) : 0;
    note->index_min = floor < note->index_min ? floor : note->index_min;
    bool names_index = note->operation != OPERATION_GET || note->status == KV_ERR_NOT_FOUND;
    if (names_index && note->revision < reference_log_committed_at(log, note->began_us)) {
        simulation_reached(simulation, REACHED_OLD_ANSWER);
    }
}

void linearizable_log_check_reply(struct simulation *simulation, struct operation_note *note)
{
    if (note->outcome == OUTCOME_NOT && note->applied != 0) {
        fail(simulation, note, "the client was told that it failed, but it was applied");
    }
    if (note->outcome != OUTCOME_OK) {
        return;
    }
    if (note->reads == KVAPP_READS_STALE) {
        allow_older_state(simulation, note);
    }
    switch (note->operation) {
    case OPERATION_GET:
        check_get(simulation, note);
        break;
    case OPERATION_LIST:
    case OPERATION_SCAN:
        check_page(simulation, note);
        break;
    default:
        check_write(simulation, note);
        break;
    }
}
