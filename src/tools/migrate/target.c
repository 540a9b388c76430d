#include "tools/migrate/target.h"

#include "base/amounts.h"
#include "base/number.h"

#include <inttypes.h>
#include <stdlib.h>

enum { RETRY_MS = 50 };

static bool lists_shards(const struct target *target)
{
    return address_list_count_shards(target->options->cluster) > 1;
}

/* `text` has peer addresses, as --cluster does. */
static bool set_servers(struct target *target, const char *text, uint32_t client_port_offset)
{
    struct channel *channel = &target->channel;
    if (address_list_parse_shard(text, target->shard, &target->servers, channel->error,
                                 sizeof channel->error) != 0) {
        return false;
    }
    for (size_t i = 0; i < target->servers.count; i++) {
        char *address = target->servers.at[i].address;
        char peer[ADDRESS_SIZE_MAX];
        memcpy(peer, address, sizeof peer);
        if (address_add_port(peer, client_port_offset, address) != 0) {
            memcpy(channel->address, peer, sizeof peer);
            return channel_fail(channel, "the client port is above 65535");
        }
    }
    return true;
}

bool target_init(struct target *target, struct io *io, const struct cli_connection *connection)
{
    const struct kvapp_client_options *options = &connection->options;
    const struct io_tls_options files = {
        .certificate = options->tls_cert, .key = options->tls_key, .authorities = options->tls_ca};
    struct channel *channel = &target->channel;
    *target = (struct target){.channel = {.io = io,
                                          .user = options->user,
                                          .password = options->password,
                                          .timeout_ms = options->timeout_ms},
                              .options = options};
    if (!set_servers(target, options->cluster, options->client_port_offset) ||
        (options->tls &&
         io_tls_new(io, &files, channel->error, sizeof channel->error, &target->tls) != 0)) {
        return false;
    }
    channel->tls = target->tls;
    target->shard_count = lists_shards(target) ? address_list_count_shards(options->cluster) : 0;
    return true;
}

void target_done(struct target *target)
{
    channel_close(&target->channel);
    io_tls_free(target->tls);
    free(target->directory);
}

/* ---- shards ---- */

bool target_choose_shard(struct target *target, unsigned shard,
                         const struct shard_directory *directory)
{
    target->shard = shard;
    if (lists_shards(target) && shard < address_list_count_shards(target->options->cluster)) {
        return set_servers(target, target->options->cluster, target->options->client_port_offset);
    }
    struct buf members = {0};
    shard_row_put_cluster(&directory->rows[shard], &members);
    target->shard_count = directory->count;
    const bool is_set =
        set_servers(target, (const char *)members.data, directory->rows[shard].client_port_offset);
    buf_done(&members);
    return is_set;
}

struct target_name target_name(const struct target *target)
{
    struct target_name name = {"the cluster"};
    if (target->shard_count > 0) {
        (void)snprintf(name.text, sizeof name.text, "shard %u", target->shard);
    }
    return name;
}

/* A follower of the right shard may also reply MOVED, to its leader. */
bool target_is_wrong_shard(const struct target *target, const struct response *reply)
{
    struct slice words = reply->text;
    uint64_t slot = 0;
    (void)text_split(&words, ' ');
    return target->directory != NULL && response_is_error(reply, "MOVED") &&
           number_parse_digits(text_split(&words, ' '), &slot) && slot < SLOTS &&
           target->directory->owners[slot] != target->shard;
}

/* Waiting does not help if the shards have not been assembled. */
static bool fail_with(struct channel *channel, const struct response *error)
{
    channel->is_refused =
        slice_contains(error->text, "shard assemble") || !error_is_transient(error);
    return channel_fail(channel, "%.*s", SHOWN(error->text));
}

static bool take_report(struct channel *channel, struct response report, unsigned *ret_shard,
                        struct shard_directory **ret_directory)
{
    if (report.type == '-') {
        return fail_with(channel, &report);
    }
    *ret_shard = (unsigned)response_next(&report).number;
    for (int i = 0; i < 3; i++) {
        (void)response_next(&report);
    }
    *ret_directory =
        report.type == '*' ? shard_directory_decode(response_next(&report).text) : NULL;
    for (int i = 0; i < 4; i++) { /* the state of a split */
        (void)response_next(&report);
    }
    if (*ret_directory != NULL) {
        (void)pins_decode(response_next(&report).text, &(*ret_directory)->pins);
    }
    return true;
}

bool channel_read_directory(struct channel *channel, unsigned *ret_shard,
                            struct shard_directory **ret_directory)
{
    struct response report;
    return channel_call(channel, WORDS("KV.SHARDS"), &report) &&
           take_report(channel, report, ret_shard, ret_directory);
}

/* Takes the reply to KV.SHARDS, and checks that the server belongs to the target's shard. */
static bool check_shard(struct target *target, struct response report)
{
    struct channel *channel = &target->channel;
    struct shard_directory *directory = NULL;
    const bool is_first_contact = target->shard_count == 0;
    unsigned number = 0;
    if (!take_report(channel, report, &number, &directory)) {
        return false;
    }
    if (directory == NULL) {
        channel->is_refused = true;
        return channel_fail(channel, "it is not a shard; check --cluster");
    }
    free(target->directory);
    target->directory = directory;
    /* The shard may not know of the latest split yet, and --cluster may be from before it. */
    if (target->shard_count < directory->count && !is_first_contact &&
        !directory->rows[target->shard_count].has_parent) {
        channel->is_refused = true;
        return channel_fail(channel, "its cluster has %zu shards; list them all in --cluster",
                            directory->count);
    }
    if (is_first_contact && directory->count > 1 && !target_choose_shard(target, 0, directory)) {
        return false;
    }
    target->shard_count = larger(target->shard_count, directory->count);
    if (number != target->shard) {
        /* The servers of a new shard report their parent until they have taken over. */
        channel->is_refused = !is_first_contact &&
                              target->shard < address_list_count_shards(target->options->cluster);
        return channel_fail(channel, "it belongs to shard %u; check --cluster", number);
    }
    return true;
}

/* ---- connecting ---- */

bool channel_catch_up(struct channel *channel)
{
    struct response reply;
    return channel_call(channel, WORDS("KV.FOLLOWING"), &reply) &&
           (!error_is_transient(&reply) || fail_with(channel, &reply));
}

bool channel_read_level(struct channel *channel, uint64_t *ret_level)
{
    struct response info;
    if (!channel_catch_up(channel) || !channel_call(channel, WORDS("INFO", "migration"), &info)) {
        return false;
    }
    *ret_level = response_info_number(info.text, "migration_feature_level");
    return true;
}

static bool find_shard_leader(struct target *target, struct response report,
                              char ret_leader[ADDRESS_SIZE_MAX])
{
    struct response info;
    if (!check_shard(target, report) ||
        !channel_call(&target->channel, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    address_join(info_field(info.text, "master_host"),
                 (int64_t)response_info_number(info.text, "master_port"), ret_leader);
    return true;
}

/* Shards refuse SENTINEL, so a cluster without shards needs no further request. */
static bool find_leader(struct target *target, char ret_leader[ADDRESS_SIZE_MAX])
{
    struct channel *channel = &target->channel;
    struct response reply;
    if (target->shard_count == 1) { /* Its first split may have been cancelled. */
        target->shard_count = 0;
        free(target->directory);
        target->directory = NULL;
    }
    if (!channel_call(channel, WORDS("SENTINEL", "get-master-addr-by-name", "mymaster"), &reply)) {
        return false;
    }
    const bool is_forbidden = response_is_error(&reply, "NOPERM");
    if (target->shard_count == 0 &&
        (reply.type != '-' || response_is_error(&reply, "CLUSTERDOWN"))) {
        const struct slice host = response_next(&reply).text;
        const struct slice port = response_next(&reply).text;
        (void)snprintf(ret_leader, ADDRESS_SIZE_MAX, "%.*s:%.*s", SHOWN(host), SHOWN(port));
        return true;
    }
    if (!channel_call(channel, WORDS("KV.SHARDS"), &reply)) {
        return false;
    }
    const bool is_plain = (reply.type != '*' && reply.type != '-') ||
                          (is_forbidden && response_is_error(&reply, "NOPERM"));
    return (is_plain && target->shard_count == 0) || find_shard_leader(target, reply, ret_leader);
}

/* Makes the server treat the connection as one for its own shard, at any port. Without shards, only
 * check-slots needs KV.SPANSLOTS, so a user may lack the permission for it. */
static bool open_for_shard(struct target *target, const char *address)
{
    struct response reply = {0};
    return channel_open(&target->channel, address) &&
           (target->shard_count == 0 ? channel_call : channel_demand)(
               &target->channel, WORDS("KV.SPANSLOTS"), &reply) &&
           channel_catch_up(&target->channel);
}

/* Any server works, but the leader saves a network hop. */
static bool open_server(struct target *target, const char *address)
{
    char leader[ADDRESS_SIZE_MAX] = "";
    return open_for_shard(target, address) && find_leader(target, leader) &&
           (strcmp(leader, target->channel.address) == 0 ||
            address_list_find_address(&target->servers, leader) == NULL ||
            open_for_shard(target, leader));
}

static bool try_servers(struct target *target)
{
    for (size_t i = 0; i < target->servers.count; i++) {
        if (open_server(target,
                        target->servers.at[target->next++ % target->servers.count].address)) {
            return true;
        }
        if (target->channel.is_refused) {
            break;
        }
    }
    return false;
}

bool target_connect(struct target *target)
{
    const size_t shard_count = target->shard_count;
    /* The first server may only have revealed the servers of the right shard. */
    return try_servers(target) || (target->shard_count != shard_count &&
                                   !target->channel.is_refused && try_servers(target));
}

bool target_refresh_directory(struct target *target)
{
    char leader[ADDRESS_SIZE_MAX];
    return find_leader(target, leader);
}

bool target_call(struct target *target, const char *const *words, struct response *ret_reply)
{
    struct channel *channel = &target->channel;
    const uint64_t until_us = io_clock_us(channel->io) + channel->timeout_ms * 1000ULL;
    do {
        if ((channel_is_up(channel) || target_connect(target)) &&
            channel_call(channel, words, ret_reply)) {
            if (!error_is_transient(ret_reply)) {
                return true;
            }
            (void)channel_fail(channel, "%.*s", SHOWN(ret_reply->text));
        }
    } while (!channel->is_refused && io_clock_us(channel->io) < until_us &&
             channel_sleep(channel->io, RETRY_MS));
    return false;
}

bool target_demand(struct target *target, const char *const *words, struct response *ret_reply)
{
    target->lacks_link = target->is_fenced = false;
    if (!target_call(target, words, ret_reply)) {
        return false;
    }
    target->channel.is_refused = ret_reply->type == '-';
    target->lacks_link = response_is_error(ret_reply, "NOLINK");
    target->is_fenced = response_is_error(ret_reply, "FENCED");
    return ret_reply->type != '-' ||
           channel_fail(&target->channel, "%s failed: %.*s", words[0], SHOWN(ret_reply->text));
}

bool target_read_level(struct target *target, uint64_t *ret_level)
{
    struct response info;
    if (!target_demand(target, WORDS("INFO", "migration"), &info)) {
        return false;
    }
    *ret_level = response_info_number(info.text, "migration_feature_level");
    return true;
}

bool target_read_current_info(struct target *target, const char *section,
                              struct response *ret_reply)
{
    /* Unlike channel_catch_up, target_demand retries at other servers. */
    return target_demand(target, WORDS("KV.FOLLOWING"), ret_reply) &&
           target_demand(target, WORDS("INFO", section), ret_reply);
}

bool channel_find_change_stream(struct channel *channel, struct buf *name)
{
    struct response reply;
    bool is_read = channel_call(channel, WORDS("KV.CHANGES"), &reply);
    if (is_read && reply.type == '$' && reply.text.size > 0) {
        buf_append_slice(name, reply.text);
        is_read = channel_demand(channel, WORDS("SELECT", "0"), &reply);
        request_put_key(&channel->out, WORDS("TYPE"), buf_slice(name));
        is_read = is_read && channel_read(channel, &reply);
        if (!is_read || !slice_is_word(reply.text, "stream")) {
            buf_clear(name);
        }
    }
    return is_read;
}

bool target_read_etcd(struct target *target, struct target_keyspace *ret_keyspace)
{
    struct response reply;
    if (!target_demand(target, WORDS("KV.ETCDINFO"), &reply)) {
        return false;
    }
    ret_keyspace->revision = response_next(&reply).number;
    ret_keyspace->keys = (uint64_t)response_next(&reply).number;
    ret_keyspace->users_and_roles = (uint64_t)response_next(&reply).number;
    ret_keyspace->is_auth_enabled = response_next(&reply).number != 0;
    struct reader receipt = reader_of(response_next(&reply).text);
    ret_keyspace->receipt.cluster_id = reader_u64(&receipt);
    ret_keyspace->receipt.revision = (int64_t)reader_u64(&receipt);
    ret_keyspace->receipt.fence = reader_u64(&receipt);
    return true;
}

bool target_count_keys(struct target *target, uint64_t *ret_count)
{
    struct response reply;
    struct buf name = {0};
    if (!target_read_current_info(target, "keyspace", &reply)) {
        return false;
    }
    const uint64_t count = key_count_in_info(reply.text);
    const bool is_read = channel_find_change_stream(&target->channel, &name);
    if (is_read) {
        *ret_count = minus(count, name.size > 0);
    }
    buf_done(&name);
    return is_read;
}

uint64_t first_number_in_info(struct slice line)
{
    uint64_t number = 0;
    (void)text_split(&line, '=');
    return number_parse_digits(text_split(&line, ','), &number) ? number : 0;
}

uint64_t key_count_in_info(struct slice info)
{
    uint64_t total = 0;
    while (info.size > 0) {
        total += first_number_in_info(text_split(&info, '\n'));
    }
    return total;
}

uint64_t cluster_id_in_info(struct slice info)
{
    char first_digits[2 * sizeof(uint64_t) + 1];
    text_copy(first_digits, sizeof first_digits, info_field(info, "run_id"));
    return strtoull(first_digits, NULL, 16);
}

/* ---- links ---- */

static void copy_field(struct response map, const char *name, char text[LINK_TEXT_SIZE])
{
    text_copy(text, LINK_TEXT_SIZE, response_field(map, name).text);
}

static struct source_link link_of(struct response map)
{
    const bool is_etcd = slice_is_word(response_field(map, "keyspace").text, "etcd");
    struct source_link link = {
        .keyspace = is_etcd ? FOLLOWED_ETCD : FOLLOWED_REDIS,
        .epoch = (uint64_t)response_field(map, "epoch").number,
        .lag = (uint64_t)response_field(map, "lag").number,
        .noted_ms = (uint64_t)response_field(map, "noted-at").number,
    };
    copy_field(map, "link", link.name);
    copy_field(map, "source", link.source);
    copy_field(map, "position", link.position);
    copy_field(map, "phase", link.phase);
    copy_field(map, "error", link.error);
    return link;
}

bool target_list(struct target *target, bool is_etcd, struct source_link **ret_links,
                 size_t *ret_count)
{
    struct response reply;
    if (!target_demand(target, WORDS("KV.FOLLOWING"), &reply)) {
        return false;
    }
    struct buf links = {0};
    for (struct response map = response_next(&reply); map.type != 0; map = response_next(&reply)) {
        const struct source_link link = link_of(map);
        if ((link.keyspace == FOLLOWED_ETCD) == is_etcd) {
            buf_append(&links, &link, sizeof link);
        }
    }
    *ret_count = links.size / sizeof **ret_links;
    *ret_links = (void *)links.data;
    return true;
}

bool target_find(struct target *target, struct source_link *link)
{
    struct source_link *links;
    size_t count;
    if (!target_list(target, link->keyspace == FOLLOWED_ETCD, &links, &count)) {
        return false;
    }
    link->epoch = 0;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(links[i].name, link->name) == 0) {
            *link = links[i];
        }
    }
    free(links);
    return true;
}

/* A START that has timed out can still be executed later. With AFTER, it then fails instead of
 * taking the link away from its own retry. */
static bool send_start(struct target *target, const struct source_link *link, enum link_start how,
                       struct response *ret_reply)
{
    enum { AFTER_LEVEL = 12 };
    struct source_link seen = *link;
    uint64_t level = 0;
    if (!target_read_level(target, &level) || !target_find(target, &seen)) {
        return false;
    }
    const struct decimal epoch = decimal(seen.epoch);
    const char *words[9] = {"KV.FOLLOW", "START", link->name,
                            link->keyspace == FOLLOWED_ETCD ? "ETCD" : "REDIS", link->source};
    size_t count = 5;
    if (how != LINK_CONTINUES) {
        words[count++] = how == LINK_RESETS ? "RESET" : "EXISTING";
    }
    if (level >= AFTER_LEVEL) {
        words[count++] = "AFTER";
        words[count] = epoch.text;
    }
    return target_demand(target, words, ret_reply);
}

bool target_start(struct target *target, struct source_link *link, enum link_start how)
{
    enum { ATTEMPTS_MAX = 10 };
    struct response reply;
    for (unsigned attempts = 1; !send_start(target, link, how, &reply); attempts++) {
        if (!target->is_fenced || attempts == ATTEMPTS_MAX) {
            return false;
        }
        target->channel.is_refused = false;
    }
    const uint64_t epoch = (uint64_t)reply.number;
    if (!target_find(target, link)) {
        return false;
    }
    link->epoch = epoch; /* A later takeover must fence this program off. */
    return true;
}

bool target_note(struct target *target, const struct source_link *link, const char *phase,
                 uint64_t lag, struct response *ret_reply)
{
    return target_call(
        target,
        WORDS("KV.FOLLOW", "NOTE", link->name, decimal(link->epoch).text, phase, decimal(lag).text),
        ret_reply);
}

bool target_record(struct target *target, const char *link, const char *name, const char *value)
{
    struct response reply;
    return target_demand(target, WORDS("KV.FOLLOW", "RECORD", link, name, value), &reply);
}

bool target_read_record(struct target *target, const char *link, const char *name,
                        char ret_value[LINK_TEXT_SIZE])
{
    struct response records;
    if (!target_call(target, WORDS("KV.FOLLOWING", link), &records)) {
        return false;
    }
    ret_value[0] = '\0';
    if (records.type != '-') {
        copy_field(records, name, ret_value);
    }
    return true;
}

bool target_stop(struct target *target, const char *name)
{
    struct response reply;
    /* ABANDON needs feature level 12. */
    return target_call(target, WORDS("KV.FOLLOW", "ABANDON", name), &reply) &&
           (reply.type != '-' || target_demand(target, WORDS("KV.FOLLOW", "STOP", name), &reply));
}
