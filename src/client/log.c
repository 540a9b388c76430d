/*
 * A fetch asks one server after another, each through a client of its own. The attempt at a server
 * is independent of earlier ones, and continues wherever the cursor is:
 *
 *     mark ──► same history? ──► read the cursor's entry again ──► read, read, ... up to the mark
 *
 * If every attempt fails, the caller gets the most significant error.
 */
#include "client/log.h"

#include "client/client.h"

#include <inttypes.h>
#include <stdio.h>

struct attempt {
    struct kvapp_client *client; /* knows only one server, and explains the attempt's errors */
    struct log_fetch *fetch;
    const char *address;
    struct log_response marked; /* the response with the mark; mark.index 0: there is none */
};

/* ---- requests and responses ---- */

int log_received(struct endpoint *endpoint, struct slice payload)
{
    struct reader reader = reader_of(payload);
    struct pending_request *pending =
        requests_find(&endpoint->client->requests, reader_u64(&reader));
    if (pending == NULL || pending->sent_to != endpoint) {
        return 0;
    }
    if (pending->log == NULL) {
        return KV_ERR_MALFORMED;
    }
    client_finish(endpoint->client, pending,
                  &(struct kvapp_reply){.data = payload.data, .size = payload.size});
    return 0;
}

static int fail_malformed(const struct attempt *attempt)
{
    return CLIENT_EXPLAINED(KV_ERR_MALFORMED, attempt->client,
                            "%s sent a malformed response to a request for its log",
                            attempt->address);
}

/* The response borrows from the attempt until the next request. */
static int ask(struct attempt *attempt, const struct log_request *request,
               struct log_response *ret_response)
{
    struct blocking_call call = {.client = attempt->client};
    client_submit_request(call.client, blocking_call_done, &call)->log = request;
    if (blocking_call_await(&call) != 0) {
        return call.reply.status;
    }
    const struct slice payload = slice_of(call.reply.data, call.reply.size);
    if (log_response_is_too_new(payload)) {
        return CLIENT_EXPLAINED(
            KV_ERR_MALFORMED, attempt->client,
            "the log of %s has a newer feature level than this program supports: "
            "upgrade kvapp on this machine",
            attempt->address);
    }
    if (log_response_decode(payload, ret_response) != 0 ||
        ret_response->action != request->action) {
        return fail_malformed(attempt);
    }
    return 0;
}

/* Reads a chunk of the entries after the cursor, and moves the cursor to its end. */
static int read_chunk(struct attempt *attempt, struct log_cursor *cursor, uint64_t last,
                      struct slice *ret_entries)
{
    const struct log_request request = {.action = LOG_READ,
                                        .first = cursor->index + 1,
                                        .last = last,
                                        .incarnation = attempt->marked.incarnation};
    struct log_response response;
    const int err = ask(attempt, &request, &response);
    if (err != 0) {
        /* An entry that the server's disk cannot return is as good as gone. */
        return err == KV_ERR_DAMAGED || err == KV_ERR_IO ? KV_ERR_NOT_FOUND : err;
    }
    if (log_cursor_advance(cursor, response.entries, last) != 0) {
        return fail_malformed(attempt);
    }
    *ret_entries = response.entries;
    return 0;
}

/* ---- one server ---- */

static bool differs(uint64_t one, uint64_t other)
{
    return one != 0 && other != 0 && one != other;
}

static int fail_mismatch(const struct attempt *attempt)
{
    return CLIENT_EXPLAINED(KV_ERR_MISMATCH, attempt->client,
                            "the log of %s does not continue the archived entry %" PRIu64
                            ": the cluster was restored or recreated",
                            attempt->address, attempt->fetch->after.index);
}

/* Checks that the server's log continues the cursor's history, and completes the cursor. */
static int check_history(struct attempt *attempt)
{
    const struct log_response *marked = &attempt->marked;
    struct log_cursor *after = &attempt->fetch->after;
    if (differs(after->cluster_id, marked->mark.cluster_id) || after->index > marked->mark.index ||
        differs(after->term, marked->previous_term)) {
        return fail_mismatch(attempt);
    }
    if (after->index < marked->base_index) {
        return CLIENT_EXPLAINED(KV_ERR_NOT_FOUND, attempt->client,
                                "entry %" PRIu64
                                " is no longer in the log, which begins at %" PRIu64 " on %s",
                                after->index + 1, marked->base_index + 1, attempt->address);
    }
    if (after->index > marked->base_index) {
        struct log_cursor own = {.index = after->index - 1};
        struct slice entry;
        const int err = read_chunk(attempt, &own, after->index, &entry);
        if (err != 0) {
            return err;
        }
        if (differs(after->checksum, own.checksum)) {
            return fail_mismatch(attempt);
        }
        after->checksum = own.checksum;
    }
    after->cluster_id = marked->mark.cluster_id;
    after->term = marked->previous_term;
    return 0;
}

static void report_mark(const struct attempt *attempt)
{
    attempt->fetch->mark = attempt->marked.mark;
    attempt->fetch->note = attempt->marked.note;
}

static int copy_entries(struct attempt *attempt)
{
    struct log_fetch *fetch = attempt->fetch;
    const uint64_t voided = attempt->marked.voided_index;
    report_mark(attempt);
    if (voided != 0 && (fetch->voided_index == 0 || voided < fetch->voided_index)) {
        fetch->voided_index = voided;
    }
    while (fetch->after.index < fetch->mark.index) {
        struct log_cursor last = fetch->after;
        struct slice entries;
        const int err = read_chunk(attempt, &last, fetch->mark.index, &entries);
        if (err != 0) {
            return err;
        }
        if (!fetch->on_entries(fetch, entries, &last)) {
            return CLIENT_EXPLAINED(KV_ERR_STOPPED, attempt->client,
                                    "the fetch of the log was cancelled");
        }
        fetch->after = last;
    }
    return 0;
}

static int run_attempt(struct kvapp_client *client, struct attempt *attempt, bool wants_entries)
{
    const struct log_fetch *fetch = attempt->fetch;
    const struct log_request request = {
        .action = LOG_MARK,
        .first = wants_entries ? fetch->after.index + 1 : 1,
        .place = slice_of_string(fetch->place == NULL ? "" : fetch->place),
    };
    int err = ask(attempt, &request, &attempt->marked);
    if (err != 0 || !wants_entries) {
        return err;
    }
    err = check_history(attempt);
    if (err != KV_ERR_MISMATCH) {
        endpoints_add_members(client, &attempt->marked.mark.membership);
    }
    return err != 0 ? err : copy_entries(attempt);
}

/* ---- all servers ---- */

/* What a server says about the log counts more than a refusal, and that more than a failure. */
static int significance(int err)
{
    switch (err) {
    case 0:
    case KV_ERR_STOPPED:
        return 5;
    case KV_ERR_NOT_FOUND:
        return 4;
    case KV_ERR_MISMATCH:
        return 3;
    case KV_ERR_LOGIN:
    case KV_ERR_FORBIDDEN:
        return 2;
    default:
        return 1;
    }
}

/* An endpoint's address already has the client port, to which client_new_for_server would add the
 * offset. So the new client is made for any member, and redirected before it connects. */
static int open_attempt(struct kvapp_client *client, struct attempt *attempt)
{
    const int err = client_new_for_server(client, client->members.at[0].address, &attempt->client);
    if (err == 0) {
        struct endpoint *endpoint = &attempt->client->endpoints[0];
        connection_done(&endpoint->connection);
        endpoint_init(endpoint, attempt->client, attempt->address, 0);
    }
    return err;
}

/* Returns the result of the call so far, given the earlier one. */
static int try_server(struct kvapp_client *client, struct log_fetch *fetch, const char *address,
                      bool wants_entries, int earlier, char error[static sizeof client->error])
{
    struct attempt attempt = {.fetch = fetch, .address = address};
    int err = open_attempt(client, &attempt);
    if (err == 0) {
        err = run_attempt(client, &attempt, wants_entries);
    }
    fetch->unreached_count += significance(err) < significance(KV_ERR_MISMATCH);
    if (significance(err) >= significance(earlier)) {
        const struct kvapp_client *explainer = attempt.client == NULL ? client : attempt.client;
        memcpy(error, explainer->error, sizeof explainer->error);
        if (attempt.marked.mark.index != 0) {
            report_mark(&attempt);
        }
        earlier = err;
    }
    kvapp_client_free(attempt.client);
    return earlier;
}

/* Starts with the server of the last call, or else with the one after the presumed leader. */
static size_t first_choice(const struct kvapp_client *client, const struct log_fetch *fetch)
{
    CHECK(client->endpoint_count > 0);
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (strcmp(client->endpoints[i].connection.address, fetch->server) == 0) {
            return i;
        }
    }
    return (client->routes[ROUTE_LEADER].target + 1) % client->endpoint_count;
}

static int try_servers(struct kvapp_client *client, struct log_fetch *fetch, bool wants_entries)
{
    CHECK(!client->loop->in_callback);
    char error[sizeof client->error] = "";
    bool is_tried[ENDPOINTS_MAX] = {false};
    int err = KV_ERR_CONNECTION;
    fetch->unreached_count = 0;
    /* An attempt may add endpoints. */
    size_t at = first_choice(client, fetch);
    for (size_t count = 0; count < client->endpoint_count; count++) {
        while (is_tried[at]) {
            at = (at + 1) % client->endpoint_count;
        }
        is_tried[at] = true;
        char address[ADDRESS_SIZE_MAX];
        memcpy(address, client->endpoints[at].connection.address, sizeof address);
        err = try_server(client, fetch, address, wants_entries, err, error);
        if (err == 0 || err == KV_ERR_STOPPED) {
            memcpy(fetch->server, address, sizeof fetch->server);
            break;
        }
    }
    if (err != 0) {
        client_explain(client, "%s", error);
    }
    return err;
}

int client_log_fetch(struct kvapp_client *client, struct log_fetch *fetch)
{
    CHECK(fetch->after.index < UINT64_MAX);
    fetch->voided_index = 0;
    return try_servers(client, fetch, true);
}

int client_log_mark(struct kvapp_client *client, struct log_fetch *fetch)
{
    return try_servers(client, fetch, false);
}

/* ---- the note ---- */

int client_note_archive(struct kvapp_client *client, const char *place,
                        const struct archive_note *note)
{
    enum { NUMBERS = 8, WORDS = 3 + NUMBERS };
    const uint64_t numbers[NUMBERS] = {note->chain,       note->every_ms,   note->position,
                                       note->first_index, note->first_ms,   note->last_index,
                                       note->last_ms,     note->complete_ms};
    char texts[NUMBERS][24];
    struct kvapp_word words[WORDS] = {
        KVAPP_WORD("kv.backup"), KVAPP_WORD("archive"), {place, strlen(place)}};
    for (size_t i = 0; i < NUMBERS; i++) {
        const int size = snprintf(texts[i], sizeof texts[i], "%" PRId64, (int64_t)numbers[i]);
        words[WORDS - NUMBERS + i] = (struct kvapp_word){texts[i], (size_t)size};
    }
    struct kvapp_reply reply;
    return kvapp_call(client, words, WORDS, &reply);
}
