#include "tools/connection/found.h"

#include "base/address_list.h"
#include "base/amounts.h"
#include "base/fixed_text.h"
#include "client/access.h"
#include "config/config_file.h"
#include "config/program/clock.h"
#include "config/program/config_save.h"
#include "tools/connection/channel.h"
#include "wire/native_frames/admin.h"
#include "wire/native_frames/native.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    REPLY_MS = 2000, /* for one server */
    POLL_MS = 20,
    PATIENCE_MS = 1000, /* before the user is told what the tool waits for */
    NS_PER_MS = 1000 * 1000,
};

static const char ticket_header[] =
    "# The permission to found this cluster, once. The first command uses and deletes it.\n";

struct founder {
    const struct kvapp_client_options *options;
    const char *ticket; /* its path; NULL: the operator has asked for the founding */
    uint64_t ids[SHARDS_MAX];
    bool is_done[SHARDS_MAX];
    bool has_founded;
    bool has_failed; /* Waiting would not help. */
    struct access *access;
    struct channel channel;
};

/* ---- the ticket ---- */

static void find_ticket(const char *admin_path, char ret_path[PATH_MAX])
{
    const char *slash = strrchr(admin_path, '/');
    (void)snprintf(ret_path, PATH_MAX, "%.*sfounding.ticket",
                   slash == NULL ? 0 : (int)(slash + 1 - admin_path), admin_path);
}

static int write_ticket(const char *path, const uint64_t ids[SHARDS_MAX], char *error,
                        size_t error_size)
{
    struct buf text = {0};
    buf_print(&text, "%s", ticket_header);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (ids[shard] != 0) {
            buf_print(&text, "%u %016" PRIx64 "\n", shard, ids[shard]);
        }
    }
    const int err = config_save_text(path, buf_slice(&text), error, error_size);
    buf_done(&text);
    return err;
}

/* Returns false if there is none. */
static bool read_ticket(const char *path, uint64_t ret_ids[SHARDS_MAX])
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    for (char line[256]; fgets(line, sizeof line, file) != NULL;) {
        char *rest = line;
        const unsigned long shard = strtoul(line, &rest, 10);
        if (rest != line && shard < SHARDS_MAX) {
            ret_ids[shard] = strtoull(rest, NULL, 16);
        }
    }
    (void)fclose(file);
    return true;
}

int found_ticket_create(const char *admin_path, char *error, size_t error_size)
{
    static const uint64_t none[SHARDS_MAX];
    char path[PATH_MAX];
    find_ticket(admin_path, path);
    return write_ticket(path, none, error, error_size);
}

void found_ticket_delete(const char *admin_path)
{
    char path[PATH_MAX];
    find_ticket(admin_path, path);
    (void)unlink(path);
}

/* ---- asking the servers ---- */

__attribute__((format(printf, 2, 3))) static void explain(const struct founder *founder,
                                                          const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&text, format, arguments);
    va_end(arguments);
    text_copy(founder->options->reason, founder->options->reason_size, buf_slice(&text));
    buf_done(&text);
}

static bool receive_response(struct channel *channel, struct found_response *ret_response)
{
    const uint64_t since_us = io_clock_us(channel->io);
    struct frame frame;
    size_t size;
    int err = KV_ERR_INCOMPLETE;
    for (bool is_up = true; err == KV_ERR_INCOMPLETE && is_up;) {
        is_up = channel_wait(channel, since_us);
        err = frame_decode(buf_slice(&channel->in), &frame, &size);
    }
    struct client_response refusal;
    if (err == 0 && frame.type == FRAME_CLIENT_RESPONSE &&
        client_response_decode(frame.payload, &refusal) == 0) {
        const bool is_older = refusal.reply.status != KV_ERR_REFUSED; /* 0.8 has always founded. */
        *ret_response = (struct found_response){.state = is_older ? FOUND_DONE : FOUND_REFUSED,
                                                .text = refusal.error};
        return true;
    }
    return (err == 0 && frame.type == FRAME_FOUND_RESPONSE &&
            found_response_decode(frame.payload, ret_response) == 0) ||
           channel_fail(channel, "sent an invalid reply");
}

/* The response is valid until the next call. */
static bool ask(struct founder *founder, const char *member, uint64_t cluster_id,
                struct found_response *ret_response)
{
    struct channel *channel = &founder->channel;
    char address[ADDRESS_SIZE_MAX];
    if (address_add_port(member, founder->options->client_port_offset, address) != 0) {
        explain(founder, "%s has no client port", member);
        return false;
    }
    const struct found_request request = {
        .request_id = 1,
        .cluster_id = cluster_id,
        .shard_count = (uint32_t)address_list_count_shards(founder->options->cluster),
        .user = slice_of_string(founder->access->user),
        .password = slice_of_string(founder->access->password),
    };
    if (channel_connect(channel, address)) {
        found_request_encode(&request, &channel->out);
        if (receive_response(channel, ret_response)) {
            return true;
        }
    }
    explain(founder, "a new cluster needs all its servers, but %s", channel->error);
    founder->has_failed |= channel->is_refused || channel->failure == CHANNEL_INTERRUPTED;
    return false;
}

/* The ticket names the cluster before any server may vote in it. */
static void adopt_id(struct founder *founder, unsigned shard, uint64_t id)
{
    founder->ids[shard] = id;
    if (founder->ticket != NULL &&
        write_ticket(founder->ticket, founder->ids, founder->options->reason,
                     founder->options->reason_size) != 0) {
        founder->has_failed = true;
    }
}

static void take_responses(struct founder *founder, unsigned shard, size_t count, size_t answered,
                           const uint64_t *prepared)
{
    uint64_t id = 0;
    for (size_t i = 0; i < count && (id == 0 || id != founder->ids[shard]); i++) {
        id = prepared[i] != 0 ? prepared[i] : id;
    }
    if (id != 0 && id != founder->ids[shard] &&
        (founder->ids[shard] == 0 || founder->ticket == NULL)) {
        adopt_id(founder, shard, id);
    } else if (founder->ids[shard] != id && answered == count && founder->ticket != NULL) {
        explain(founder,
                "%s was used for the cluster %016" PRIx64 ", whose data no server has. Mount their "
                "disks, or run `kvapp client found` to start an empty cluster",
                founder->ticket, founder->ids[shard]);
        founder->has_failed = true;
    }
}

/* Asks each server of a shard once. */
static void ask_shard(struct founder *founder, unsigned shard, const struct address_list *members)
{
    uint64_t prepared[MEMBERS_MAX] = {0};
    size_t answered = 0;
    for (size_t i = 0; i < members->count; i++) {
        struct found_response response;
        if (!ask(founder, members->at[i].address, founder->ids[shard], &response)) {
            continue;
        }
        if (response.state == FOUND_DONE) {
            founder->is_done[shard] = true;
            founder->has_founded |= founder->ids[shard] != 0;
            return;
        }
        if (response.state == FOUND_REFUSED) {
            explain(founder, "%s refuses: %.*s", members->at[i].address, SLICE_ARGS(response.text));
            founder->has_failed = true;
            return;
        }
        if (answered++ == i && response.text.size > 0) { /* A silent server explains more. */
            explain(founder, "%.*s", SLICE_ARGS(response.text));
        }
        prepared[i] = response.cluster_id;
    }
    take_responses(founder, shard, members->count, answered, prepared);
}

/* Returns whether all shards are done. */
static bool ask_shards(struct founder *founder)
{
    const struct kvapp_client_options *options = founder->options;
    const size_t count = address_list_count_shards(options->cluster);
    bool are_done = true;
    for (unsigned shard = 0; shard < count && shard < SHARDS_MAX && !founder->has_failed; shard++) {
        struct address_list members;
        if (count > 1 && options->has_shard && shard != options->shard) {
            continue;
        }
        if (address_list_parse_shard(options->cluster, shard, &members, options->reason,
                                     options->reason_size) != 0) {
            founder->has_failed = true;
        } else if (!founder->is_done[shard]) {
            ask_shard(founder, shard, &members);
        }
        are_done = are_done && founder->is_done[shard];
    }
    return are_done && !founder->has_failed;
}

static enum found_result poll_until_done(struct founder *founder)
{
    const uint64_t began_ns = clock_now_ns();
    explain(founder, "its servers have not elected a leader");
    for (bool has_told = false; !ask_shards(founder);) {
        const uint64_t waited_ms = (clock_now_ns() - began_ns) / NS_PER_MS;
        if (founder->has_failed || waited_ms >= founder->options->timeout_ms ||
            !channel_sleep(founder->channel.io, POLL_MS + (uint32_t)least(waited_ms / 10, 200))) {
            return FOUND_RESULT_FAILED;
        }
        if (!has_told && waited_ms >= PATIENCE_MS && isatty(STDERR_FILENO)) {
            has_told = true;
            (void)fprintf(stderr, "Founding the cluster: %s\n", founder->options->reason);
        }
    }
    return founder->has_founded ? FOUND_RESULT_NEW : FOUND_RESULT_EXISTS;
}

static enum found_result run(struct founder *founder)
{
    const struct kvapp_client_options *options = founder->options;
    struct io *io = NULL;
    if (io_new(IO_BACKEND_PORTABLE, options->reason, options->reason_size, &io) != 0) {
        return FOUND_RESULT_FAILED;
    }
    enum found_result result = FOUND_RESULT_FAILED;
    if (access_new(io, options, options->reason, options->reason_size, &founder->access) == 0) {
        founder->channel =
            (struct channel){.io = io, .tls = founder->access->tls, .timeout_ms = REPLY_MS};
        result = poll_until_done(founder);
        channel_close(&founder->channel);
        access_unref(founder->access);
    }
    io_free(io);
    return result;
}

enum found_result found_cluster(const struct kvapp_client_options *options)
{
    struct founder founder = {.options = options};
    return run(&founder);
}

bool found_with_ticket(const struct kvapp_client_options *options, const struct config_file *file)
{
    if (file == NULL || !file->is_for_client || file->settings[OPTION_CLUSTER].line == 0) {
        return false;
    }
    /* The ticket is for all servers in the file, whichever the command line names. */
    struct kvapp_client_options of_file = *options;
    of_file.cluster = (const char *)file->settings[OPTION_CLUSTER].text.data;
    char path[PATH_MAX];
    struct founder founder = {.options = &of_file, .ticket = path};
    find_ticket(file->path, path);
    if (!read_ticket(path, founder.ids)) {
        return false;
    }
    const enum found_result result = run(&founder);
    if (result == FOUND_RESULT_FAILED) {
        (void)fprintf(stderr, "Note: the cluster has not been founded: %s\n", options->reason);
    } else {
        (void)unlink(path);
    }
    options->reason[0] = '\0';
    return result == FOUND_RESULT_NEW;
}
