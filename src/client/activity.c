/*
 * Collects client activity from all members. Each member is queried by a separate client that knows
 * only that server. These clients share the loop, so an unresponsive server does not delay the
 * others.
 */
#include "client/client.h"

#include "base/memory.h"

#include <stdlib.h>

enum {
    MEMBERS_AGE_MAX = 10, /* looks after which the view asks for the members again */
};

/* One member. */
struct viewed {
    struct kvapp_client *client;
    char address[ADDRESS_SIZE_MAX];
    bool is_waiting;
    int status; /* of the last request */
    struct buf payload;
};

struct kvapp_activity_view {
    struct kvapp_client *client;
    struct viewed at[MEMBERS_MAX];
    size_t count;
    uint32_t witnesses;
    unsigned age; /* looks since the view has learned the members */
};

struct kvapp_activity_view *kvapp_activity_new(struct kvapp_client *client)
{
    struct kvapp_activity_view *view = memory_new(1, sizeof *view);
    view->client = client;
    view->age = MEMBERS_AGE_MAX;
    return view;
}

static void drop_members(struct kvapp_activity_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        kvapp_client_free(view->at[i].client);
        buf_done(&view->at[i].payload);
        view->at[i] = (struct viewed){0};
    }
    view->count = 0;
}

void kvapp_activity_free(struct kvapp_activity_view *view)
{
    if (view != NULL) {
        drop_members(view);
        free(view);
    }
}

/* ---- the members ---- */

static bool has_members(const struct kvapp_activity_view *view, const struct kvapp_peers *peers)
{
    bool has_all = view->count == peers->count;
    for (size_t i = 0; has_all && i < peers->count; i++) {
        has_all = strcmp(view->at[i].address, peers->at[i].address) == 0;
    }
    return has_all;
}

/* Returns how many were removed. */
static uint32_t remove_witnesses(struct kvapp_peers *peers)
{
    const size_t count = peers->count;
    peers->count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct kvapp_peer peer = peers->at[i];
        if (!peer.witness) {
            peers->at[peers->count++] = peer;
        }
    }
    return (uint32_t)(count - peers->count);
}

/* Learns the members, now and then again. Keeps the known ones if that fails. */
static int update_members(struct kvapp_activity_view *view)
{
    struct kvapp_peers peers;
    if (view->age < MEMBERS_AGE_MAX) {
        view->age++;
        return 0;
    }
    int err = kvapp_members(view->client, &peers);
    if (err != 0) {
        return view->count > 0 ? 0 : err;
    }
    view->age = 0;
    view->witnesses = remove_witnesses(&peers);
    if (has_members(view, &peers)) {
        return 0;
    }
    drop_members(view);
    for (size_t i = 0; err == 0 && i < peers.count; i++) {
        struct viewed *viewed = &view->at[view->count];
        err = client_new_for_server(view->client, peers.at[i].address, &viewed->client);
        if (err == 0) {
            viewed->client->no_session = true;
            text_copy(viewed->address, sizeof viewed->address,
                      slice_of_string(peers.at[i].address));
            view->count++;
        }
    }
    return err;
}

/* ---- requests ---- */

int activity_received(struct endpoint *endpoint, struct slice payload)
{
    struct kvapp_client *client = endpoint->client;
    struct activity_response response;
    int err = activity_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    endpoint->id = response.id;
    struct pending_request *pending = requests_find(&client->requests, response.request_id);
    if (pending != NULL && pending->sent_to == endpoint && pending->asks_activity) {
        const struct kvapp_reply reply = {.data = payload.data, .size = payload.size};
        client_finish(client, pending, &reply);
    }
    return 0;
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct viewed *viewed = context;
    viewed->is_waiting = false;
    viewed->status = reply->status;
    buf_set(&viewed->payload, slice_of(reply->data, reply->size));
}

/* Asks all members that do not owe an answer to the last look. */
static void ask(struct kvapp_activity_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        struct viewed *viewed = &view->at[i];
        if (!viewed->is_waiting) {
            viewed->is_waiting = true;
            client_submit_request(viewed->client, on_reply, viewed)->asks_activity = true;
        }
    }
}

static bool is_waiting(const struct kvapp_activity_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        if (view->at[i].is_waiting) {
            return true;
        }
    }
    return false;
}

static int wait_for_replies(struct kvapp_activity_view *view, uint32_t wait_ms)
{
    struct loop *loop = view->client->loop;
    int err = loop_turn(loop, 0); /* updates io_now_us */
    const uint64_t until_us = io_now_us(loop->io) + (uint64_t)wait_ms * 1000;
    while (err == 0 && is_waiting(view) && io_now_us(loop->io) < until_us) {
        err = loop_turn(loop, (uint32_t)((until_us - io_now_us(loop->io)) / 1000) + 1);
    }
    if (err != 0) {
        client_explain_loop(view->client);
    }
    return err;
}

/* ---- replies ---- */

/* Returns the response's entries, which the caller frees. */
static struct kvapp_activity_entry *read_entries(const struct activity_response *response)
{
    struct kvapp_activity_entry *entries = memory_new(response->count + 1, sizeof *entries);
    struct reader reader = reader_of(response->entries);
    struct activity_entry entry;
    for (size_t i = 0; activity_entry_next(&reader, &entry); i++) {
        entries[i] = (struct kvapp_activity_entry){
            .kind = (enum kvapp_activity_kind)entry.kind,
            .database = entry.database,
            .numbers = {entry.numbers[0], entry.numbers[1]},
            .name = entry.name.data,
            .name_size = entry.name.size,
        };
    }
    return entries;
}

static void tell_error(const struct viewed *viewed, kvapp_activity_fn each, void *context)
{
    const struct kvapp_activity activity = {
        .address = viewed->address,
        .status = viewed->is_waiting ? KV_ERR_TIMEOUT : viewed->status,
        .error = viewed->is_waiting ? "no reply yet" : kvapp_client_error(viewed->client),
    };
    each(context, &activity);
}

static void tell(const struct viewed *viewed, uint32_t witnesses, kvapp_activity_fn each,
                 void *context)
{
    struct activity_response response;
    if (viewed->is_waiting || viewed->status != 0 ||
        activity_response_decode(buf_slice(&viewed->payload), &response) != 0) {
        tell_error(viewed, each, context);
        return;
    }
    struct kvapp_activity_entry *entries = read_entries(&response);
    const struct kvapp_activity activity = {
        .address = viewed->address,
        .witnesses = witnesses,
        .error = "",
        .id = response.id,
        .time_us = response.time_us,
        .window_us = response.window_us,
        .reads = response.reads,
        .writes = response.writes,
        .keys = response.keys,
        .visited = response.visited,
        .count = response.count,
        .entries = entries,
    };
    each(context, &activity);
    free(entries);
}

int kvapp_activity_look(struct kvapp_activity_view *view, uint32_t wait_ms, kvapp_activity_fn each,
                        void *context)
{
    CHECK(!view->client->loop->in_callback);
    int err = update_members(view);
    if (err == 0) {
        ask(view);
        err = wait_for_replies(view, wait_ms);
    }
    for (size_t i = 0; err == 0 && i < view->count; i++) {
        tell(&view->at[i], view->witnesses, each, context);
    }
    return err;
}
