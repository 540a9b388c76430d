/*
 * A machine's agent. It polls the leader of each shard, on a connection to its peer port that stays
 * open, and saves what it learns. It is a process of its own, because it waits for the network,
 * and the supervisor must stay without threads.
 *
 * It trusts a server that has a valid certificate, or the recorded key of a machine. So a machine
 * that was away while the CA was rotated still gets the new one.
 */
#include "tools/machine/machine.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "server/option_checks/server_check.h"
#include "server/process/server.h"
#include "tools/connection/channel.h"
#include "tools/setup/option_set.h"
#include "wire/native_frames/frame.h"
#include "wire/peer_frames/assignment.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>

enum {
    REPLY_MS = 1500,
    /* The pause between two rounds grows with the time since the last change. */
    PAUSE_MS_MIN = 40,
    PAUSE_MS_MAX = 500,
    QUIET_PER_PAUSE = 10,
    COMPLAINT_US = 10 * 1000 * 1000, /* without any response, before the log says so */
    REPEAT_US = 300 * 1000 * 1000,
};

struct shard_poll {
    struct channel channel;
    char hint[ADDRESS_SIZE_MAX]; /* the server to ask next, or "" */
    size_t turn;                 /* counts the other servers that were tried */
    uint64_t foreign_id;         /* of the cluster about which the log has last complained */
};

struct agent {
    struct machine *machine;
    int socket;
    struct io *io;
    struct io_tls *tls;
    struct stat file_version;
    struct buf options; /* for the report */
    struct buf saved;   /* the encoded state */
    bool cannot_save;
    struct shard_poll shards[SHARDS_MAX];
    uint64_t changed_us;
    uint64_t complaint_us;
    char problem[OPTIONS_ERROR_SIZE];
};

/* ---- the machine's files ---- */

/* Connections that were made with the old certificate would keep reporting its key. */
static bool load_certificates(struct agent *agent)
{
    const struct machine *machine = agent->machine;
    const bool is_embedded = machine_has_embedded_certificate(machine);
    const struct io_tls_options files = {
        .certificate =
            is_embedded ? machine->bundle_path : options_string(machine->options, OPTION_TLS_CERT),
        .key = is_embedded ? machine_key_path(machine)
                           : options_string(machine->options, OPTION_TLS_KEY),
        .authorities =
            is_embedded ? machine->bundle_path : options_string(machine->options, OPTION_TLS_CA),
    };
    struct io_tls *tls = NULL;
    if (io_tls_new(agent->io, &files, agent->problem, sizeof agent->problem, &tls) != 0) {
        return false;
    }
    io_tls_free(agent->tls);
    agent->tls = tls;
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        struct shard_poll *poll = &agent->shards[shard];
        if (channel_is_up(&poll->channel)) {
            memcpy(poll->hint, poll->channel.address, sizeof poll->hint);
        }
        channel_close(&poll->channel);
        poll->channel = (struct channel){
            .io = agent->io, .tls = tls, .pins_keys = true, .timeout_ms = REPLY_MS};
    }
    return true;
}

/* A restore gives these options to new machines. */
static void describe_options(struct agent *agent)
{
    static const enum option_id ports[] = {OPTION_LISTEN, OPTION_HTTP_PORT, OPTION_ETCD_PORT};
    struct option_set options = {0};
    option_set_inherit(&options, agent->machine->file);
    for (size_t i = 0; i < sizeof ports / sizeof ports[0]; i++) {
        option_set_put(&options, ports[i], machine_first_port(agent->machine, ports[i]));
    }
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (option_is_secret(id)) {
            option_set_put(&options, id, NULL);
        }
    }
    buf_clear(&agent->options);
    if (option_set_find_unwritable(&options) == NULL) {
        option_set_write_lines(&options, &agent->options);
    }
    agent->options.size =
        agent->options.size <= DESCRIPTION_TEXT_SIZE_MAX ? agent->options.size : 0;
    option_set_done(&options);
}

/* Notices `kvapp cert --install`, and options that were saved. */
static void watch_file(struct agent *agent)
{
    struct machine *machine = agent->machine;
    struct stat now;
    if (stat(machine->file->path, &now) != 0 ||
        (now.st_ino == agent->file_version.st_ino &&
         memcmp(&now.st_ctim, &agent->file_version.st_ctim, sizeof now.st_ctim) == 0)) {
        return;
    }
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    agent->file_version = now;
    if (config_file_read_first(machine->file->path, error, sizeof error, &file) > 0) {
        config_file_free(file);
        return;
    }
    config_file_free(machine->file);
    machine->file = file;
    machine_take_installed(machine);
    describe_options(agent);
}

/* The state is on the disk before the supervisor acts on it. */
static void save_changes(struct agent *agent)
{
    struct buf state = {0};
    machine_encode(agent->machine, &state);
    const bool is_same = slice_equal(buf_slice(&state), buf_slice(&agent->saved));
    const bool had_failed = agent->cannot_save;
    agent->cannot_save =
        !is_same && !machine_save(agent->machine, agent->problem, sizeof agent->problem);
    if (agent->cannot_save && !had_failed) {
        machine_log(agent->machine, SHARDS_MAX, KVAPP_LOG_ERROR,
                    "this machine gets no new members or certificates until it can save them: %s",
                    agent->problem);
    }
    if (is_same || agent->cannot_save) {
        buf_done(&state);
        return;
    }
    buf_done(&agent->saved);
    agent->saved = state;
    agent->changed_us = io_clock_us(agent->io);
    (void)send(agent->socket, "", 1, MSG_NOSIGNAL);
}

/* ---- one request ---- */

static bool trusts(const struct agent *agent, const struct io_stream *stream)
{
    const struct machine *machine = agent->machine;
    const struct key_hash key = io_tls_peer_key(stream);
    return !key_set_has(buf_slice(&machine->revoked), key_hash_slice(&key)) &&
           (io_tls_peer_identity(stream) != NULL ||
            key_set_has(buf_slice(&machine->machine_keys), key_hash_slice(&key)));
}

static bool connect_to(const struct agent *agent, struct channel *channel, const char *address)
{
    const uint64_t since_us = io_clock_us(agent->io);
    bool is_up = channel_connect(channel, address);
    while (is_up && !io_tls_is_ready(channel->stream)) {
        is_up = channel_wait(channel, since_us);
    }
    return is_up && (trusts(agent, channel->stream) ||
                     channel_fail(channel, "%s",
                                  io_tls_peer_identity(channel->stream) != NULL
                                      ? "its certificate has been revoked"
                                      : io_tls_error(channel->stream)));
}

static void put_request(const struct agent *agent, struct buf *out)
{
    const struct machine *machine = agent->machine;
    struct assignment_request request = {
        .certificate_version = machine->certificate_version,
        .authorities_version = machine->authorities_version,
        .revoked_count = machine->revoked.size / KEY_HASH_SIZE,
        .options = buf_slice(&agent->options),
    };
    if (machine_has_embedded_certificate(machine) &&
        machine->certificate.size <= DESCRIPTION_TEXT_SIZE_MAX) {
        request.certificate = buf_slice(&machine->certificate);
    }
    memcpy(request.machine, machine->name, sizeof request.machine);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (machine_runs(machine, shard)) {
            request.converted |= (uint32_t)machine->members[shard].is_converted << shard;
            request.members[request.member_count++] = machine->members[shard].placement;
        }
    }
    assignment_request_encode(&request, out);
}

/* The response is valid until the next use of the channel. */
static bool ask(const struct agent *agent, struct channel *channel,
                struct assignment_response *ret_response)
{
    const uint64_t since_us = io_clock_us(agent->io);
    struct frame frame;
    size_t size;
    int err = KV_ERR_INCOMPLETE;
    buf_clear(&channel->in);
    put_request(agent, &channel->out);
    while (err == KV_ERR_INCOMPLETE && channel_wait(channel, since_us)) {
        err = frame_decode(buf_slice(&channel->in), &frame, &size);
    }
    return (err == 0 && frame.type == FRAME_ASSIGNMENT_RESPONSE &&
            assignment_response_decode(frame.payload, ret_response) == 0 &&
            trusts(agent, channel->stream)) ||
           channel_fail(channel, "sent an invalid response");
}

/* ---- one shard ---- */

/* Tries the machine's own member, the shard's last known members, and the servers in the file. */
static void choose_server(struct agent *agent, unsigned shard, char ret_address[ADDRESS_SIZE_MAX])
{
    const struct machine *machine = agent->machine;
    const struct config_file *file = machine->file;
    const struct placement *own = &machine->members[shard].placement;
    struct shard_poll *poll = &agent->shards[shard];
    const char *addresses[2 + MEMBERS_MAX];
    size_t count = 0;
    if (machine_runs(machine, shard)) {
        addresses[count++] = own->address;
    }
    for (size_t i = 0; i < machine->contacts[shard].count; i++) {
        addresses[count++] = machine->contacts[shard].at[i].address;
    }
    if (machine_has_seeds(machine) && config_file_setting(file, shard, OPTION_JOIN)->line != 0) {
        addresses[count++] = config_file_text(file, shard, OPTION_JOIN);
    }
    const char *address = poll->turn < count ? addresses[poll->turn] : NULL;
    const char *seeds = config_file_text(file, shard, OPTION_CLUSTER);
    struct address_walk walk = {.text = seeds};
    for (size_t at = count; at <= poll->turn && seeds != NULL && machine_has_seeds(machine) &&
                            (shard == 0 || own->id != 0);
         at++) {
        address = address_walk_next(&walk);
    }
    poll->turn = address == NULL ? 0 : poll->turn + 1;
    text_copy(ret_address, ADDRESS_SIZE_MAX, slice_of_string(address == NULL ? "" : address));
}

static void take_contacts(struct agent *agent, const struct assignment_response *response)
{
    struct address_list *contacts = agent->machine->contacts;
    char error[OPTIONS_ERROR_SIZE];
    struct buf lists = {0};
    buf_append_slice(&lists, response->lists);
    buf_put_u8(&lists, '\0');
    const char *text = (const char *)lists.data;
    const size_t count = text[0] == '\0' ? 0 : address_list_count_shards(text);
    for (size_t shard = 0; shard < count && shard < SHARDS_MAX; shard++) {
        if (!channel_is_up(&agent->shards[shard].channel) &&
            address_list_parse_shard(text, shard, &contacts[shard], error, sizeof error) != 0) {
            contacts[shard].count = 0;
        }
    }
    contacts[response->shard].count = 0;
    for (size_t i = 0; i < response->member_count; i++) {
        const struct placement *member = &response->members[i].placement;
        if (member->shard == response->shard && !member->is_witness) {
            address_list_add(&contacts[response->shard], member->id, member->address);
        }
    }
    buf_done(&lists);
}

static void complain_of_data(struct agent *agent, const struct assignment_response *response)
{
    struct shard_poll *poll = &agent->shards[response->shard];
    for (size_t i = 0; i < response->member_count; i++) {
        const struct placement *member = &response->members[i].placement;
        if (strcmp(member->machine, agent->machine->name) == 0 &&
            poll->foreign_id != response->cluster_id) {
            char path[PATH_MAX];
            poll->foreign_id = response->cluster_id;
            machine_data_dir(agent->machine, response->shard, path);
            machine_log(agent->machine, response->shard, KVAPP_LOG_WARN,
                        "cluster %016" PRIx64 " assigns node %" PRIu64
                        " to this machine, but %.300s "
                        "has the data of another cluster: stop kvapp, and move that data away",
                        response->cluster_id, member->id, path);
        }
    }
}

/* Returns whether this server is the one to keep asking. */
static bool take_response(struct agent *agent, const struct assignment_response *response)
{
    struct machine *machine = agent->machine;
    const bool is_foreign = machine_is_foreign(machine, response);
    if (is_foreign) {
        complain_of_data(agent, response);
    } else {
        machine_take_certificates(machine, response);
    }
    if (!is_foreign && response->index != 0) {
        machine_take_members(machine, response);
        take_contacts(agent, response);
        return true;
    }
    for (size_t i = 0; i < response->member_count && response->index == 0; i++) {
        const struct placement *member = &response->members[i].placement;
        if (member->id == response->leader) {
            memcpy(agent->shards[response->shard].hint, member->address, ADDRESS_SIZE_MAX);
        }
    }
    return response->member_count == 0; /* The cluster's feature level is too low. */
}

static void poll_shard(struct agent *agent, unsigned shard)
{
    struct shard_poll *poll = &agent->shards[shard];
    struct channel *channel = &poll->channel;
    const struct machine_member *member = &agent->machine->members[shard];
    char address[ADDRESS_SIZE_MAX];
    memcpy(address, poll->hint, sizeof address);
    poll->hint[0] = '\0';
    if (!channel_is_up(channel)) {
        if (address[0] == '\0' && (member->placement.id == 0 || member->owner == shard)) {
            choose_server(agent, shard, address);
        }
        if (address[0] == '\0') {
            return;
        }
        (void)connect_to(agent, channel, address);
    }
    struct assignment_response response = {0};
    if (!channel_is_up(channel) || !ask(agent, channel, &response)) {
        (void)snprintf(agent->problem, sizeof agent->problem, "%s", channel->error);
        channel_close(channel);
        return;
    }
    agent->complaint_us = io_clock_us(agent->io) + COMPLAINT_US;
    const bool stays = take_response(agent, &response);
    if (stays && response.shard != shard) {
        memcpy(agent->shards[response.shard].hint, channel->address, ADDRESS_SIZE_MAX);
    }
    if (!stays || response.shard != shard) {
        channel_close(channel);
    }
}

/* ---- the loop ---- */

static bool has_hint(const struct agent *agent, unsigned shard)
{
    return agent->shards[shard].hint[0] != '\0';
}

/* Only for a machine without members: a server logs its own connection problems. */
static void complain_of_silence(struct agent *agent)
{
    bool has_members = false;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        has_members |= machine_runs(agent->machine, shard);
    }
    if (!has_members && io_clock_us(agent->io) >= agent->complaint_us) {
        agent->complaint_us = io_clock_us(agent->io) + REPEAT_US;
        machine_log(agent->machine, SHARDS_MAX, KVAPP_LOG_WARN,
                    "no server tells this machine what to run (%s). If the cluster is up, check "
                    "`cluster` in %.200s, and that its certificate is not revoked%s",
                    agent->problem, agent->machine->file->path,
                    agent->machine->onto_digest != 0 && machine_has_seeds(agent->machine)
                        ? ". To restore a backup, stop kvapp, and run `kvapp restore`"
                        : "");
    }
}

static void run_round(struct agent *agent)
{
    struct machine *machine = agent->machine;
    const uint64_t versions = machine->certificate_version + machine->authorities_version;
    watch_file(agent);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        poll_shard(agent, shard);
        if (has_hint(agent, shard)) {
            poll_shard(agent, shard);
        }
        save_changes(agent);
    }
    machine_delete_removed(machine);
    save_changes(agent);
    if (versions != machine->certificate_version + machine->authorities_version ||
        io_tls_has_changed(agent->tls)) {
        (void)load_certificates(agent);
    }
    complain_of_silence(agent);
}

int agent_run(struct machine *machine, int socket)
{
    struct agent *agent = memory_new(1, sizeof *agent);
    agent->machine = machine;
    agent->socket = socket;
    if (io_new(IO_BACKEND_PORTABLE, agent->problem, sizeof agent->problem, &agent->io) != 0 ||
        !load_certificates(agent)) {
        machine_log(machine, SHARDS_MAX, KVAPP_LOG_ERROR, "the agent cannot start: %s",
                    agent->problem);
        free(agent);
        return SERVER_FAILED;
    }
    machine_mark_running(machine);
    agent->changed_us = io_clock_us(agent->io);
    agent->complaint_us = agent->changed_us + COMPLAINT_US;
    for (;;) {
        run_round(agent);
        const uint64_t quiet_ms = (io_clock_us(agent->io) - agent->changed_us) / 1000;
        (void)channel_sleep(
            agent->io, (uint32_t)least(PAUSE_MS_MIN + quiet_ms / QUIET_PER_PAUSE, PAUSE_MS_MAX));
    }
}
