#include "sim/etcd/watcher.h"

#include <inttypes.h>

enum { ALL_WATCHES = -1, NO_FILTER = -1 };

/* A place among the changes of the model. */
struct place {
    int64_t revision;
    size_t change;
};

/* Moves to the watch's next event, up to the revision `last`. Returns false if there is none. */
static bool find_event(const struct etcd_model *model, const struct sim_watch *watch, int64_t last,
                       struct place *place)
{
    const struct slice request = buf_slice(&watch->request);
    for (; place->revision <= last; *place = (struct place){.revision = place->revision + 1}) {
        const struct model_revision *keys = &model->revisions[place->revision];
        for (; place->change < keys->changed_count; place->change++) {
            const size_t key = keys->changed[place->change];
            const int64_t kind = keys->pairs[key].version > 0 ? FILTER_PUTS : FILTER_DELETES;
            if (kind != watch->filter && api_key_is_in(key, protobuf_bytes(request, API_KEY),
                                                       protobuf_bytes(request, API_RANGE_END))) {
                return true;
            }
        }
    }
    return false;
}

bool watcher_is_up_to_date(const struct watcher *watcher)
{
    const struct etcd_model *model = &watcher->history->model;
    for (size_t i = 0; i < WATCHER_WATCHES; i++) {
        const struct sim_watch *watch = &watcher->watches[i];
        struct place place = {.revision = watch->next};
        if (watch->state != SIM_WATCH_CREATED ||
            find_event(model, watch, etcd_model_now(model)->revision, &place)) {
            return false;
        }
    }
    return true;
}

/* ---- messages ---- */

/* Describes the event that the model has at this place. The previous pair may be missing once it is
 * compacted. */
static void expect_event(struct etcd_history *history, const struct sim_watch *watch,
                         struct place place, struct slice found)
{
    const struct etcd_model *model = &history->model;
    const bool with_previous = api_number(buf_slice(&watch->request), CREATE_WANTS_PREVIOUS) != 0 &&
                               (place.revision > etcd_model_now(model)->compacted ||
                                protobuf_bytes(found, EVENT_PREVIOUS).size > 0);
    struct buf event = {0};
    etcd_model_put_event(model, place.revision,
                         model->revisions[place.revision].changed[place.change], with_previous,
                         &event);
    api_describe_event(buf_slice(&event), &history->expected);
    buf_done(&event);
}

static void check_events(struct watcher *watcher, struct sim_watch *watch, struct slice message)
{
    struct etcd_history *history = watcher->history;
    struct simulation *simulation = history->simulation;
    const int64_t revision = api_revision(message);
    struct place place = {.revision = watch->next};
    struct reader events = reader_of(message);
    buf_clear(&history->found);
    buf_clear(&history->expected);
    for (bool has_event = true; has_event; place.change++) {
        struct slice event = {0};
        has_event = api_next(&events, WATCHED_EVENT, &event);
        api_describe_event(event, &history->found);
        if (find_event(&history->model, watch, revision, &place)) {
            expect_event(history, watch, place, event);
        }
    }
    SIMULATION_TRACE(simulation, "etcd", "watch %" PRId64 " gets revision %" PRId64 ": %.*s",
                     watch->id, revision, (int)history->found.size, history->found.data);
    if (revision < watch->next - 1 ||
        !slice_equal(buf_slice(&history->found), buf_slice(&history->expected))) {
        simulation_fail(simulation, "watch",
                        "watch %" PRId64 " has seen revision %" PRId64
                        ", and gets revision %" PRId64
                        " with the events \"%.*s\"; the model begins with \"%.*s\"",
                        watch->id, watch->next - 1, revision, (int)history->found.size,
                        history->found.data, (int)history->expected.size, history->expected.data);
    }
    watch->next = revision + 1;
    const struct server *server = watcher->link->link.server;
    if (history->found.size == 0) {
        simulation_reached(simulation, REACHED_ETCD_PROGRESS);
        return;
    }
    if (watch->where != NULL && watch->where != server) {
        simulation_reached(simulation, REACHED_ETCD_RESUMED);
    }
    watch->where = server;
}

static bool was_compacted_to(const struct etcd_model *model, int64_t revision)
{
    size_t moment = model->moment_count - 1;
    while (moment > 0 && model->moments[moment].compacted > revision) {
        moment--;
    }
    return model->moments[moment].compacted == revision;
}

/* After a compaction, the watch begins again at the compacted revision, as Patroni's does. */
static void check_canceled(struct watcher *watcher, struct sim_watch *watch, struct slice message)
{
    struct simulation *simulation = watcher->history->simulation;
    const int64_t compacted = api_number(message, WATCHED_COMPACTED);
    const bool is_right =
        compacted == 0
            ? watch->state == SIM_WATCH_CANCELING
            : watch->next < compacted && was_compacted_to(&watcher->history->model, compacted);
    if (!is_right) {
        simulation_fail(simulation, "watch",
                        "watch %" PRId64 " has seen revision %" PRId64
                        ", and is canceled with the compacted revision %" PRId64,
                        watch->id, watch->next - 1, compacted);
    }
    if (compacted == 0) {
        buf_clear(&watch->request);
    } else {
        simulation_reached(simulation, REACHED_ETCD_WATCH_COMPACTED);
    }
    watch->state = SIM_WATCH_NONE;
    watch->next = compacted;
}

static void check_message(struct watcher *watcher, struct sim_watch *watch, struct slice message)
{
    const int64_t revision = api_revision(message);
    const bool is_created = api_number(message, WATCHED_CREATED) != 0;
    if (is_created != (watch->state == SIM_WATCH_ASKED) ||
        (is_created && revision < watch->known_revision)) {
        simulation_fail(watcher->history->simulation, "watch",
                        "watch %" PRId64 " was requested at revision %" PRId64
                        ", and gets %s at revision %" PRId64,
                        watch->id, watch->known_revision,
                        is_created ? "`created`" : "a message before `created`", revision);
    } else if (is_created) {
        watch->state = SIM_WATCH_CREATED;
        watch->next = watch->next == 0 ? revision + 1 : watch->next;
    } else if (api_number(message, WATCHED_CANCELED) != 0) {
        check_canceled(watcher, watch, message);
    } else {
        check_events(watcher, watch, message);
    }
}

static void on_message(struct grpc_call *call, struct slice message)
{
    struct watcher *watcher = CONTAINER_OF(call, struct watcher, call);
    struct etcd_history *history = watcher->history;
    const int64_t id = api_number(message, WATCHED_ID);
    const bool is_committed = api_revision(message) <= etcd_model_now(&history->model)->revision;
    bool is_for_a_watch = false;
    for (size_t i = 0; i < WATCHER_WATCHES && is_committed; i++) {
        struct sim_watch *watch = &watcher->watches[i];
        if (id == ALL_WATCHES ? watch->state >= SIM_WATCH_CREATED
                              : watch->state != SIM_WATCH_NONE && watch->id == id) {
            is_for_a_watch = true;
            check_message(watcher, watch, message);
        }
    }
    if (is_for_a_watch) {
        etcd_history_note_revision(history, api_revision(message));
    } else {
        simulation_fail(history->simulation, "watch",
                        "a message has the id %" PRId64 " and the revision %" PRId64
                        ", one of which does not exist",
                        id, api_revision(message));
    }
}

static void on_end(struct grpc_call *call)
{
    struct watcher *watcher = CONTAINER_OF(call, struct watcher, call);
    for (size_t i = 0; i < WATCHER_WATCHES; i++) {
        watcher->watches[i].state = SIM_WATCH_NONE;
    }
}

/* ---- requests ---- */

static void send_request(struct watcher *watcher, uint32_t kind, struct buf *fields)
{
    struct buf request = {0};
    protobuf_put_message(&request, kind, buf_slice(fields));
    if (!watcher->call.is_open) {
        grpc_call_start(watcher->link, &watcher->call, "/etcdserverpb.Watch/Watch");
    }
    grpc_call_send(watcher->link, &watcher->call, buf_slice(&request), false);
    buf_done(&request);
    buf_done(fields);
}

static void draw_watch(struct etcd_history *history, struct sim_watch *watch)
{
    struct simulation *simulation = history->simulation;
    etcd_request_draw_keys(simulation, &watch->request);
    api_put_number(&watch->request, CREATE_WANTS_PROGRESS, simulation_chance(simulation, 50));
    api_put_number(&watch->request, CREATE_WANTS_PREVIOUS, simulation_chance(simulation, 50));
    watch->filter = NO_FILTER;
    if (simulation_chance(simulation, 25)) {
        const uint8_t packed = (uint8_t)simulation_draw(simulation, FILTER_PUTS, FILTER_DELETES);
        protobuf_put_bytes(&watch->request, CREATE_FILTER, slice_of(&packed, 1));
        watch->filter = packed;
    }
    watch->where = NULL;
    watch->next = simulation_chance(simulation, 30)
                      ? 0
                      : etcd_request_draw_revision(simulation, &history->model);
}

static void ask_for_watch(struct watcher *watcher, struct sim_watch *watch)
{
    struct etcd_history *history = watcher->history;
    struct buf fields = {0};
    if (watch->request.size == 0) {
        draw_watch(history, watch);
    }
    watch->state = SIM_WATCH_ASKED;
    watch->id = ++watcher->last_id;
    watch->known_revision = history->model.moments[history->known].revision;
    buf_append_slice(&fields, buf_slice(&watch->request));
    api_put_number(&fields, CREATE_START, watch->next);
    api_put_number(&fields, CREATE_ID, watch->id);
    send_request(watcher, WATCH_CREATE, &fields);
}

void watcher_step(struct watcher *watcher, bool may_change)
{
    struct simulation *simulation = watcher->history->simulation;
    struct buf fields = {0};
    for (size_t i = 0; i < WATCHER_WATCHES; i++) {
        struct sim_watch *watch = &watcher->watches[i];
        if (watch->state == SIM_WATCH_NONE) {
            ask_for_watch(watcher, watch);
        } else if (may_change && watch->state == SIM_WATCH_CREATED &&
                   simulation_chance(simulation, 3)) {
            watch->state = SIM_WATCH_CANCELING;
            api_put_number(&fields, CANCEL_ID, watch->id);
            send_request(watcher, WATCH_CANCEL, &fields);
        }
    }
    if (may_change && simulation_chance(simulation, 15)) {
        send_request(watcher, WATCH_PROGRESS, &fields);
    }
}

void watcher_init(struct watcher *watcher, struct etcd_history *history, struct grpc_link *link)
{
    *watcher = (struct watcher){
        .history = history, .link = link, .call = {.on_message = on_message, .on_end = on_end}};
}

void watcher_done(struct watcher *watcher)
{
    for (size_t i = 0; i < WATCHER_WATCHES; i++) {
        buf_done(&watcher->watches[i].request);
    }
}
