#include "sim/etcd/history.h"

#include "base/memory.h"
#include "etcd/state/calls.h"
#include "sim/checks/reference_log.h"
#include "sim/etcd/grpc_link.h"

#include <inttypes.h>
#include <stdlib.h>

#define TEXT(buf) (int)(buf).size, (const char *)(buf).data

struct etcd_note *etcd_history_add(struct etcd_history *history, struct etcd_request request)
{
    struct etcd_note *note = arena_new(&history->simulation->arena, 1, sizeof *note);
    history->notes = memory_make_room(history->notes, history->note_count, &history->note_capacity,
                                      sizeof *history->notes);
    history->notes[history->note_count++] = note;
    *note = (struct etcd_note){
        .number = history->note_count, .request = request, .known = history->known};
    protobuf_put_number(&note->request.bytes, API_REQUEST_NUMBER, note->number);
    history->simulation->result->operations++;
    return note;
}

void etcd_history_note_revision(struct etcd_history *history, int64_t revision)
{
    while (history->model.moments[history->known].revision < revision) {
        history->known++;
    }
}

/* ---- the log ---- */

static void end_leases(struct etcd_history *history, const struct record *record)
{
    struct simulation *simulation = history->simulation;
    struct etcd_model *model = &history->model;
    for (int64_t id; (id = etcd_model_overdue_lease(model, record->stamp.time_ms)) != 0;) {
        const struct model_lease lease = etcd_model_now(model)->leases[id];
        const struct model_expired expired = {.key = slice_of_string("a lease"),
                                              .before.expires_ms = lease.end_ms};
        clocks_check_expired(simulation->clocks, record, lease.renewed, &expired);
        if (etcd_model_end_lease(model, id) > 1) {
            simulation_reached(simulation, REACHED_ETCD_LEASE_KEYS);
        }
        if (lease.renewed->term != record->term) {
            simulation_reached(simulation, REACHED_ETCD_LEASE_INHERITED);
        }
        SIMULATION_TRACE(simulation, "etcd", "entry %" PRIu64 " expires lease %" PRId64,
                         record->index, id);
    }
}

static void apply_request(struct etcd_history *history, const struct record *record,
                          struct slice request)
{
    struct simulation *simulation = history->simulation;
    const uint64_t number = protobuf_number(request, API_REQUEST_NUMBER);
    struct etcd_note *note = number - 1 < history->note_count ? history->notes[number - 1] : NULL;
    if (note == NULL || !slice_equal(request, buf_slice(&note->request.bytes))) {
        simulation_fail(simulation, "integrity",
                        "entry %" PRIu64 " has a request that no etcd client sent", record->index);
        return;
    }
    if (note->applied != 0 || note->is_refused) {
        simulation_fail(simulation, "exactly-once",
                        "entry %" PRIu64 " has etcd request %" PRIu64 ", which was %s before",
                        record->index, number, note->is_refused ? "refused" : "applied");
        return;
    }
    etcd_model_write(&history->model, note->request.call, request, record, &note->answer);
    note->applied = history->model.moment_count - 1;
    SIMULATION_TRACE(simulation, "etcd", "entry %" PRIu64 " has request %" PRIu64 ": %.*s",
                     record->index, number, TEXT(note->answer));
}

/* Keepalives have no request number, because servers repeat them and make their own. The leader
 * also compacts the history that a jump of the clock has made old. */
static void apply_duty(struct etcd_history *history, const struct record *record,
                       enum api_call call, struct slice request)
{
    buf_clear(&history->expected);
    etcd_model_write(&history->model, call, request, record, &history->expected);
    SIMULATION_TRACE(history->simulation, "etcd", "entry %" PRIu64 " has a server's %s: %.*s",
                     record->index, api_path(call), TEXT(history->expected));
}

void etcd_history_apply(struct etcd_history *history, const struct record *record,
                        const struct command *command)
{
    struct reader arguments = reader_of(command->arguments);
    const struct slice request = reader_sized(&arguments);
    const bool has_client = arguments.left > 0;
    if (command->number == ETCD_CALL_END_LEASES) {
        end_leases(history, record);
    } else if (command->number == ETCD_CALL_LEASE_KEEP_ALIVE) {
        apply_duty(history, record, API_KEEP_ALIVE, request);
    } else if (command->number == ETCD_CALL_COMPACT && !has_client) {
        apply_duty(history, record, API_COMPACT, request);
    } else if (command->number != ETCD_CALL_SWEEP) {
        apply_request(history, record, request);
    }
}

/* ---- answers ---- */

static void check_write(struct etcd_history *history, const struct etcd_note *note)
{
    if (note->applied == 0 || !slice_equal(buf_slice(&history->found), buf_slice(&note->answer))) {
        simulation_fail(history->simulation, "etcd", "request %" PRIu64 ", %s, gets %.*s; %s%.*s",
                        note->number, api_path(note->request.call), TEXT(history->found),
                        note->applied == 0 ? "it has no committed entry" : "the model expects ",
                        TEXT(note->answer));
    }
    history->known = note->applied > history->known ? note->applied : history->known;
}

static void answer_at(struct etcd_history *history, const struct etcd_note *note, size_t moment)
{
    buf_clear(&history->expected);
    etcd_model_read(&history->model, moment, note->request.call, buf_slice(&note->request.bytes),
                    &history->expected);
}

/* `revision` is that of the response's header, or 0 for an error. */
static void check_read(struct etcd_history *history, const struct etcd_note *note, int64_t revision)
{
    const struct etcd_model *model = &history->model;
    for (size_t moment = note->request.is_serializable ? 0 : note->known;
         moment < model->moment_count; moment++) {
        if (revision != 0 && model->moments[moment].revision != revision) {
            continue;
        }
        answer_at(history, note, moment);
        if (slice_equal(buf_slice(&history->found), buf_slice(&history->expected))) {
            history->known = moment > history->known ? moment : history->known;
            return;
        }
    }
    answer_at(history, note, note->known);
    simulation_fail(history->simulation, "etcd",
                    "request %" PRIu64 ", %s, gets %.*s, which was never correct while it was in "
                    "flight; when it was sent, the model expected %.*s",
                    note->number, api_path(note->request.call), TEXT(history->found),
                    TEXT(history->expected));
}

/* A keepalive may be acknowledged before it is logged, so it only has to agree with some moment
 * while it was in flight. lease_holders.c checks that its TTL is kept. */
static void check_keep_alive(struct etcd_history *history, const struct etcd_note *note,
                             struct slice response)
{
    const struct etcd_model *model = &history->model;
    const int64_t id = api_number(buf_slice(&note->request.bytes), LEASE_ASKED);
    const int64_t ttl = api_number(response, LEASE_TTL);
    history->simulation->result->answered++;
    for (size_t moment = note->known; moment < model->moment_count; moment++) {
        if (api_number(response, LEASE_ID) == id && model->moments[moment].leases[id].ttl == ttl) {
            return;
        }
    }
    simulation_fail(history->simulation, "etcd",
                    "request %" PRIu64 ", a keepalive, gets a TTL of %" PRId64
                    ", which lease %" PRId64 " never had while it was in flight",
                    note->number, ttl, id);
}

static void check_found(struct etcd_history *history, const struct etcd_note *note,
                        int64_t revision)
{
    SIMULATION_TRACE(history->simulation, "etcd", "request %" PRIu64 ", %s, gets %.*s",
                     note->number, api_path(note->request.call), TEXT(history->found));
    history->simulation->result->answered++;
    if (note->request.has_writes) {
        check_write(history, note);
    } else {
        check_read(history, note, revision);
    }
}

void etcd_history_check_response(struct etcd_history *history, const struct etcd_note *note,
                                 struct slice response)
{
    const enum api_call call = note->request.call;
    const int64_t revision = api_revision(response);
    if (call == API_KEEP_ALIVE) {
        check_keep_alive(history, note, response);
        return;
    }
    const int64_t asked =
        call == API_RANGE ? api_number(buf_slice(&note->request.bytes), RANGE_REVISION) : 0;
    if (asked != 0 && asked < revision) {
        simulation_reached(history->simulation, REACHED_ETCD_OLD_REVISION);
    }
    if (call == API_TXN && note->request.has_writes) {
        simulation_reached(history->simulation, REACHED_ETCD_TXN);
    }
    buf_clear(&history->found);
    api_describe(call, response, &history->found);
    check_found(history, note, revision);
}

/* Whether the cluster has certainly not logged the request: it has no leader, no room, or members
 * that are too old. */
static bool is_refusal(int status, const char *message)
{
    const bool is_of_etcd = strncmp(message, "etcdserver: ", strlen("etcdserver: ")) == 0;
    return status == GRPC_EXHAUSTED || (status == GRPC_PRECONDITION && !is_of_etcd) ||
           strcmp(message, "etcdserver: no leader") == 0 ||
           strcmp(message, "etcdserver: not capable") == 0;
}

void etcd_history_check_error(struct etcd_history *history, struct etcd_note *note, int status,
                              const char *message)
{
    struct simulation *simulation = history->simulation;
    note->is_refused = is_refusal(status, message);
    if (note->is_refused && note->applied != 0) {
        simulation_fail(simulation, "exactly-once",
                        "etcd request %" PRIu64 " was applied, but gets \"%s\"", note->number,
                        message);
    } else if (note->is_refused || status == GRPC_UNAVAILABLE) {
        SIMULATION_TRACE(simulation, "etcd", "request %" PRIu64 " ends with status %d: %s",
                         note->number, status, message);
    } else {
        if (strstr(message, "compacted") != NULL && !note->request.has_writes) {
            simulation_reached(simulation, REACHED_ETCD_COMPACTED);
        }
        buf_set(&history->found, slice_of_string(message));
        check_found(history, note, 0);
    }
}

/* ---- life ---- */

void etcd_history_init(struct etcd_history *history, struct simulation *simulation)
{
    *history = (struct etcd_history){.simulation = simulation};
    etcd_model_init(&history->model);
}

void etcd_history_done(struct etcd_history *history)
{
    for (size_t i = 0; i < history->note_count; i++) {
        buf_done(&history->notes[i]->request.bytes);
        buf_done(&history->notes[i]->answer);
    }
    free(history->notes);
    buf_done(&history->found);
    buf_done(&history->expected);
    etcd_model_done(&history->model);
}
