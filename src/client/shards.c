#include "client/shards.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "client/client.h"
#include "store/commands/check.h"
#include "store/encoding/reply_value.h"
#include "store/slots/records.h"
#include "store/slots/scope.h"

#include <stdlib.h>

enum { REFRESH_US = 1000 * 1000 };

/* ---- the clients of the shards ---- */

static void create_shards(struct kvapp_client *client)
{
    client->shards = memory_new(1, sizeof *client->shards);
    client->shards->directory = memory_new(1, sizeof *client->shards->directory);
}

void client_shards_init(struct kvapp_client *client, const char *lists)
{
    create_shards(client);
    struct client_shards *shards = client->shards;
    shards->lists = memory_copy_string(lists);
    shards->directory->count = address_list_count_shards(lists);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        shards->directory->owners[slot] = (uint8_t)slot_even_owner(slot, shards->directory->count);
    }
}

void client_shards_free(struct kvapp_client *client)
{
    struct client_shards *shards = client->shards;
    if (shards == NULL) {
        return;
    }
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        struct kvapp_client *of_shard = shards->clients[i];
        shards->clients[i] = NULL;
        kvapp_client_free(of_shard);
    }
    free(shards->lists);
    free(shards->directory);
    free(shards);
    client->shards = NULL;
}

/* The application's addresses come first, since a restored shard is not in the directory yet. */
static int open_shard(struct kvapp_client *client, unsigned shard)
{
    struct client_shards *shards = client->shards;
    const struct shard_row *row = &shards->directory->rows[shard];
    const bool is_listed =
        shards->lists != NULL && shard < address_list_count_shards(shards->lists);
    char reason[256] = "";
    struct buf members = {0};
    shard_row_put_cluster(row, &members);
    const struct kvapp_client_options options = {
        .cluster = is_listed ? shards->lists : (const char *)members.data,
        .timeout_ms = (uint32_t)(client->timeout_us / 1000),
        .retries = client->routes[ROUTE_LEADER].retries,
        .backoff_ms = client->routes[ROUTE_LEADER].backoff_ms,
        .reads = client->reads,
        .client_port_offset = is_listed ? client->port_offset : row->client_port_offset,
        .no_session = client->no_session,
        .share_loop_with = client,
        .reason = reason,
        .reason_size = sizeof reason,
        .has_shard = true,
        .shard = shard,
    };
    const int err = kvapp_client_new(&options, &shards->clients[shard]);
    buf_done(&members);
    if (err != 0) {
        return CLIENT_EXPLAINED(err, client, "shard %u: %s", shard, reason);
    }
    shards->clients[shard]->parent = client;
    return 0;
}

static int client_of_shard(struct kvapp_client *client, unsigned shard,
                           struct kvapp_client **ret_client)
{
    CHECK(client->shards != NULL);
    const int err = client->shards->clients[shard] != NULL ? 0 : open_shard(client, shard);
    if (err == 0) {
        struct kvapp_client *of_shard = *ret_client = client->shards->clients[shard];
        kvapp_client_interrupt_when(of_shard, client->interrupted, client->interrupted_context);
        of_shard->database = client->database;
        if (of_shard->on_step != client->on_step) {
            kvapp_client_trace(of_shard, client->on_step, client->step_context);
        }
    }
    return err;
}

/* ---- routing ---- */

/* Returns the shard whose session a question about a write is for. Below LEVEL_SESSION_IDS, ids
 * repeat between shards, so this is SHARD_EACH if the answer is not certain. */
static int shard_of_session(const struct kvapp_client *client, uint64_t session)
{
    const struct client_shards *shards = client->shards;
    int found[2] = {SHARD_ANY, SHARD_ANY}; /* among all sessions, and those with an open question */
    for (unsigned i = 0; i <= SHARDS_MAX; i++) {
        const struct kvapp_client *one = i == SHARDS_MAX ? client : shards->clients[i];
        if (one != NULL && one->session.id == session) {
            int *place = &found[one->session.has_unknown_outcome];
            *place = *place == SHARD_ANY ? (int)(one == client ? shards->home : i) : SHARD_EACH;
        }
    }
    return found[1] != SHARD_ANY ? found[1] : found[0];
}

static struct kvapp_client *root_of(struct kvapp_client *client)
{
    return client->parent != NULL ? client->parent : client;
}

static unsigned shard_of_client(const struct kvapp_client *root, const struct kvapp_client *client)
{
    return client == root ? root->shards->home : client->addressed - 1U;
}

static int shard_of_command(const struct kvapp_client *root, const struct command *command)
{
    const struct shard_directory *directory = root->shards->directory;
    return command_shard(command, directory->owners, &directory->pins);
}

/* Returns a shard, or a negative number if the command stays where it is. */
static int find_owner(const struct kvapp_client *root, const struct command *command)
{
    if (root->shards == NULL || root->addressed != 0 || root->stopping ||
        command_check_large(command) != 0) {
        return SHARD_ANY;
    }
    return command->session != 0 ? shard_of_session(root, command->session)
                                 : shard_of_command(root, command);
}

/* Whether the shard of `from` may have, or have had, keys that the directory gives to `shard`. A
 * directory that does not know that shard may come from a server that has missed its split. */
static bool may_have_owned(const struct kvapp_client *root, const struct kvapp_client *from,
                           int shard)
{
    const struct shard_directory *directory = root->shards->directory;
    const unsigned own = shard_of_client(root, from);
    return shard >= 0 &&
           (own >= directory->count ||
            shard_directory_may_have_moved(directory, &directory->pins, own, (unsigned)shard));
}

struct kvapp_client *client_route(struct kvapp_client *client, const struct command *command)
{
    const int shard = find_owner(client, command);
    struct kvapp_client *target = client;
    for (size_t i = 0; shard >= 0 && command->session == 0 && i <= SHARDS_MAX; i++) {
        struct kvapp_client *former = i == SHARDS_MAX ? client : client->shards->clients[i];
        if (former != NULL && former->has_stranded_write && may_have_owned(client, former, shard)) {
            return former;
        }
    }
    if (shard >= 0 && (shard != (int)client->shards->home || command->session != 0)) {
        (void)client_of_shard(client, (unsigned)shard, &target);
    }
    return target;
}

/* ---- moving requests ---- */

/* If the shard's client cannot be opened, a moved request would be redirected forever. */
static bool can_route_to(struct kvapp_client *root, unsigned shard)
{
    struct kvapp_client *unused;
    return shard == root->shards->home || client_of_shard(root, shard, &unused) == 0;
}

static bool has_moved(struct kvapp_client *from, const struct pending_request *pending)
{
    struct kvapp_client *root = root_of(from);
    const int owner = pending->is_routed ? find_owner(root, &pending->command) : SHARD_ANY;
    return owner >= 0 && owner != (int)shard_of_client(root, from) &&
           client_check_request(from, pending) == 0 && can_route_to(root, (unsigned)owner);
}

static bool is_stranded(struct kvapp_client *from, const struct pending_request *pending)
{
    const struct kvapp_client *root = root_of(from);
    return request_is_write(pending) && (pending->request_id != 0 || pending->maybe_applied) &&
           may_have_owned(root, from, find_owner(root, &pending->command));
}

static void park(struct kvapp_client *from, struct pending_request *pending)
{
    if (pending->request_id != 0) {
        requests_requeue(&from->requests, pending);
    }
    session_release(&pending->write);
    pending->maybe_applied = false;
    requests_sort_into(&from->parked, pending);
}

void client_park_if_moved(struct kvapp_client *client, struct pending_request *pending)
{
    if (has_moved(client, pending)) {
        park(client, pending);
    }
}

void client_move_parked(struct kvapp_client *client)
{
    const struct list *all = &client->requests.all;
    client->has_stranded_write = false;
    for (struct list *at = all->next; at != all; at = at->next) {
        struct pending_request *pending = CONTAINER_OF(at, struct pending_request, all_link);
        if (has_moved(client, pending) && is_stranded(client, pending)) {
            client->has_stranded_write = true;
        } else {
            client_park_if_moved(client, pending);
        }
    }
    while (!client->has_stranded_write && !list_empty(&client->parked)) {
        struct pending_request *pending =
            CONTAINER_OF(client->parked.next, struct pending_request, queue_link);
        (void)client_submit_read(root_of(client), &pending->command, pending->reads, pending->done,
                                 pending->context);
        requests_remove(&client->requests, pending);
    }
}

/* Returns whether keys have moved, as far as the client knew. */
static bool take_directory(struct kvapp_client *client, struct shard_directory *directory,
                           unsigned source)
{
    if (client->shards == NULL) {
        create_shards(client);
    }
    struct client_shards *shards = client->shards;
    shards->home = shards->directory->count == 0 ? source : shards->home;
    const size_t count = shards->is_confirmed ? shards->directory->count : 0;
    const struct pin_rules rules = shards->directory->pins.rules;
    /* A lagging server may have the directory of a cancelled first split. Shards never merge. */
    const bool is_outdated = count > 1 && directory->count == 1;
    if (shards->is_confirmed && shard_directory_is_related(shards->directory, directory)) {
        (void)shard_directory_merge(shards->directory, directory);
        if (directory->pins.generation >= shards->directory->pins.generation) {
            pins_copy(&shards->directory->pins, &directory->pins);
        }
    } else if (!is_outdated) {
        *shards->directory = *directory;
    }
    free(directory);
    shards->is_confirmed = true;
    return shards->directory->count != count ||
           pin_rules_differ_in_placement(&rules, &shards->directory->pins.rules);
}

static void move_all_requests(struct kvapp_client *root)
{
    for (size_t i = 0; i <= SHARDS_MAX; i++) {
        struct kvapp_client *from = i == SHARDS_MAX ? root : root->shards->clients[i];
        if (from != NULL) {
            client_move_parked(from);
        }
    }
}

void client_learn_shards(struct kvapp_client *client, struct shard_directory *directory,
                         unsigned source)
{
    if (take_directory(client, directory, source)) {
        move_all_requests(client);
    }
}

void client_forget_only_shard(struct kvapp_client *client)
{
    if (client->shards != NULL && client->shards->directory->count == 1) {
        client->shards->directory->count = 0; /* The application may still have its client. */
        client->shards->is_confirmed = false;
    }
}

bool client_follow_shard(struct kvapp_client *client, struct pending_request *pending,
                         const struct reply *refusal)
{
    struct kvapp_client *root = root_of(client);
    struct shard_directory *directory =
        root->addressed == 0 ? shard_directory_decode_with_pins(refusal->data) : NULL;
    if (directory == NULL) {
        return false;
    }
    const uint64_t request_id = pending->request_id;
    const bool have_slots_moved = take_directory(root, directory, (unsigned)refusal->revision);
    /* The refusal of the right server also covers earlier attempts: src/shards/admission.c. */
    if (refusal->revision == shard_of_client(root, client) && has_moved(client, pending)) {
        park(client, pending);
        client->has_stranded_write = true; /* The end of the turn checks that. */
        loop_mark(client->loop, &client->user);
    }
    if (have_slots_moved) {
        move_all_requests(root);
    }
    return requests_find(&client->requests, request_id) == NULL;
}

/* ---- asking ---- */

bool shard_report_decode(struct slice bytes, struct shard_report *ret_report)
{
    enum { VALUES = 11 };
    struct reader reader = reader_of(bytes);
    struct reply_value values[VALUES] = {0};
    size_t count = 0;
    while (count < VALUES && reader.left > 0 && reply_value_next(&reader, &values[count])) {
        count++;
    }
    struct shard_report *report = ret_report;
    *report = (struct shard_report){
        .number = (unsigned)values[1].integer,
        .identity = (uint64_t)values[2].integer,
        .users_complete = (uint64_t)values[3].integer,
        .users_newest = (uint64_t)values[4].integer,
        .directory = shard_directory_decode(values[5].bytes),
        .ticket = (uint64_t)values[6].integer,
        .is_sweeping = values[7].integer != 0,
    };
    struct shard_directory *after = shard_directory_decode(values[9].bytes);
    if (after != NULL) {
        report->phase = (enum split_phase)((uint64_t)values[8].integer % SPLIT_PHASES);
        report->child = (unsigned)after->count - 1;
        report->child_slot_count = shard_directory_count_slots(after, report->child);
        report->child_row = after->rows[report->child];
        free(after);
    }
    if (report->directory != NULL && (report->number >= report->directory->count ||
                                      !pins_decode(values[10].bytes, &report->directory->pins))) {
        free(report->directory);
        report->directory = NULL;
    }
    return report->directory != NULL || (count == 1 && values[0].kind == VALUE_NULL);
}

int client_shard_report(struct kvapp_client *client, bool is_for_assembly,
                        struct shard_report *ret_report)
{
    static const char stored[] = "\6\0\0\0stored"; /* the argument, with its size */
    const struct command call = command_call(
        call_row(SHARDS_NUMBER), 0, slice_of(stored, is_for_assembly ? sizeof stored - 1 : 0));
    const enum kvapp_reads usual = client->reads;
    struct kvapp_reply reply;
    client->reads = is_for_assembly ? KVAPP_READS_DEFAULT : KVAPP_READS_STALE;
    const int status = client_call(client, &call, NULL, &reply);
    client->reads = usual;
    if (status == 0 && !shard_report_decode(slice_of(reply.data, reply.size), ret_report)) {
        return CLIENT_EXPLAINED(KV_ERR_MALFORMED, client,
                                "the directory of the shards is malformed");
    }
    return status;
}

static bool has_routed_request(struct kvapp_client *client)
{
    const struct list *all = &client->requests.all;
    for (const struct list *at = all->next; at != all; at = at->next) {
        const struct pending_request *pending = CONTAINER_OF(at, struct pending_request, all_link);
        if (pending->is_routed && command_check_large(&pending->command) == 0 &&
            shard_of_command(root_of(client), &pending->command) >= 0) {
            return true;
        }
    }
    return false;
}

static void add_data_members(struct kvapp_client *client, const struct shard_row *row)
{
    for (size_t i = 0; i < row->member_count; i++) {
        const struct shard_member *member = &row->members[i];
        char address[ADDRESS_SIZE_MAX];
        if (!member->is_witness &&
            address_add_port(member->address, client->port_offset, address) == 0) {
            (void)endpoint_at(client, address, member->id);
        }
    }
}

/* Whether all known servers refuse connections. The client then gives up after a few rounds. */
static bool is_refused_by_all(const struct kvapp_client *client)
{
    return client->routes[ROUTE_LEADER].failed_rounds + client->routes[ROUTE_ANY].failed_rounds > 0;
}

static void add_members_where_refused(struct kvapp_client *root)
{
    const struct client_shards *shards = root->shards;
    for (size_t i = 0; i <= SHARDS_MAX; i++) {
        struct kvapp_client *one = i == SHARDS_MAX ? root : shards->clients[i];
        if (one != NULL && is_refused_by_all(one) && has_routed_request(one)) {
            add_data_members(one, &shards->directory->rows[shard_of_client(root, one)]);
        }
    }
}

static void on_directory(void *context, const struct kvapp_reply *reply)
{
    struct kvapp_client *asked = context;
    struct kvapp_client *root = root_of(asked);
    struct client_shards *shards = root->shards;
    struct shard_report report = {0};
    shards->is_asked[asked == root ? SHARDS_MAX : asked->addressed - 1] = false;
    const bool is_decoded =
        reply->status == 0 && shard_report_decode(slice_of(reply->data, reply->size), &report);
    if (report.directory != NULL) {
        shards->report_count++;
        client_learn_shards(root, report.directory, report.number);
        add_members_where_refused(root);
    } else if (is_decoded || reply->status == KV_ERR_REFUSED ||
               reply->status == KV_ERR_COMMAND_UNKNOWN) {
        shards->refusal_count++;
    } else {
        shards->last_error = reply->status != 0 ? reply->status : KV_ERR_MALFORMED;
    }
}

/* Asks all known shards but one, in parallel. `skipped` may be SHARDS_MAX. */
static void ask_shards(struct kvapp_client *root, unsigned skipped)
{
    struct client_shards *shards = root->shards;
    const struct command call = command_call(call_row(SHARDS_NUMBER), 0, slice_of(NULL, 0));
    for (unsigned i = 0; i < larger(shards->directory->count, 1); i++) {
        /* The application's addresses may work where those of the directory do not. */
        const bool is_home = shards->lists == NULL && i == shards->home;
        struct kvapp_client *asked = root;
        bool *is_asked = &shards->is_asked[is_home ? SHARDS_MAX : i];
        if (i != skipped && !*is_asked && (is_home || client_of_shard(root, i, &asked) == 0)) {
            *is_asked = true;
            (void)client_submit_read(asked, &call, KVAPP_READS_STALE, on_directory, asked);
        }
    }
}

void client_refresh_directory(struct kvapp_client *client)
{
    if (client->shards == NULL) {
        create_shards(client);
    }
    ask_shards(client, SHARDS_MAX);
}

void client_doubt_directory(struct kvapp_client *client)
{
    struct kvapp_client *root = root_of(client);
    struct client_shards *shards = root->shards;
    if (shards == NULL || root->stopping || !has_routed_request(client)) {
        return;
    }
    const unsigned own = shard_of_client(root, client);
    const uint64_t now_us = io_now_us(root->loop->io);
    add_data_members(client, &shards->directory->rows[own]);
    if (shards->is_confirmed && now_us < shards->next_refresh_us && !is_refused_by_all(client)) {
        return;
    }
    shards->next_refresh_us = shards->is_confirmed ? now_us + REFRESH_US : 0;
    ask_shards(root, own);
}

/* Asks the listed shards in turn, so that any one of them is enough. */
static int ask_for_directory(struct kvapp_client *client)
{
    const size_t listed = client->shards == NULL ? 1 : larger(client->shards->directory->count, 1);
    int err = 0;
    for (unsigned i = 0; i < listed; i++) {
        struct kvapp_client *asked = client;
        struct shard_report report = {0};
        err = i == 0 ? 0 : client_of_shard(client, i, &asked);
        err = err != 0 ? err : client_shard_report(asked, false, &report);
        if (report.directory != NULL) {
            client_learn_shards(client, report.directory, report.number);
            return 0;
        }
        if (err == 0) {
            client_forget_only_shard(client);
        }
        if (err == KV_ERR_STOPPED || err == KV_ERR_LOGIN) {
            break;
        }
    }
    return err;
}

int client_shard_directory(struct kvapp_client *client,
                           const struct shard_directory **ret_directory)
{
    struct kvapp_client *root = root_of(client);
    const int err =
        root->shards != NULL && root->shards->is_confirmed ? 0 : ask_for_directory(root);
    if (err == 0) {
        const bool is_known = root->shards != NULL && root->shards->is_confirmed;
        *ret_directory = is_known ? root->shards->directory : NULL;
    }
    return err;
}

static bool is_any_asked(const struct client_shards *shards)
{
    return memchr(shards->is_asked, 1, sizeof shards->is_asked) != NULL;
}

/* Waits for the first directory. Once a shard has replied that it has none, the cluster is probably
 * not assembled, so the other shards get only a short time. */
static int await_directory(struct kvapp_client *root)
{
    struct client_shards *shards = root->shards;
    uint64_t until_us = UINT64_MAX;
    shards->report_count = shards->refusal_count = 0;
    shards->last_error = KV_ERR_ADDRESS;
    ask_shards(root, SHARDS_MAX);
    while (shards->report_count == 0 && is_any_asked(shards) &&
           io_clock_us(root->loop->io) < until_us) {
        client_wait(root);
        if (shards->refusal_count > 0) {
            until_us = least(until_us, io_clock_us(root->loop->io) + REFRESH_US);
        }
    }
    return shards->report_count + shards->refusal_count > 0 ? 0 : shards->last_error;
}

static size_t known_count(const struct kvapp_client *root)
{
    return root->shards == NULL ? 0 : root->shards->directory->count;
}

int kvapp_shard_count(struct kvapp_client *client, uint32_t *ret_count)
{
    struct kvapp_client *root = root_of(client);
    const int err = known_count(root) > 1 ? await_directory(root) : ask_for_directory(root);
    if (err == 0) {
        *ret_count = (uint32_t)known_count(root);
    }
    return err;
}

int kvapp_shard_client(struct kvapp_client *client, uint32_t shard,
                       struct kvapp_client **ret_client)
{
    struct kvapp_client *root = root_of(client);
    const char *lists = root->shards == NULL ? NULL : root->shards->lists;
    uint32_t count =
        (uint32_t)larger(known_count(root), lists == NULL ? 0 : address_list_count_shards(lists));
    const int err = shard < count ? 0 : kvapp_shard_count(root, &count); /* It may be a new one. */
    if (err == 0 && shard >= count) {
        return CLIENT_EXPLAINED(KV_ERR_INVALID, client,
                                "there is no shard %u: the cluster has %u shards", shard, count);
    }
    return err != 0 ? err : client_of_shard(root, shard, ret_client);
}
