#include "tools/migrate/target.h"

#include "base/amounts.h"
#include "base/number.h"

#include <stdlib.h>

enum { RETRY_MS = 50 };

bool target_init(struct target *target, struct io *io, const struct cli_connection *connection)
{
    const struct kvapp_client_options *options = &connection->options;
    const struct io_tls_options files = {
        .certificate = options->tls_cert, .key = options->tls_key, .authorities = options->tls_ca};
    struct channel *channel = &target->channel;
    *target = (struct target){.channel = {.io = io,
                                          .user = options->user,
                                          .password = options->password,
                                          .timeout_ms = options->timeout_ms}};
    if (address_list_parse(options->cluster, &target->servers, channel->error,
                           sizeof channel->error) != 0 ||
        (options->tls &&
         io_tls_new(io, &files, channel->error, sizeof channel->error, &target->tls) != 0)) {
        return false;
    }
    channel->tls = target->tls;
    for (size_t i = 0; i < target->servers.count; i++) {
        char *address = target->servers.at[i].address;
        memcpy(channel->address, address, ADDRESS_SIZE_MAX);
        if (address_add_port(channel->address, options->client_port_offset, address) != 0) {
            return channel_fail(channel, "the client port is above 65535");
        }
    }
    return true;
}

void target_done(struct target *target)
{
    channel_close(&target->channel);
    io_tls_free(target->tls);
}

/* ---- connecting ---- */

/* Any server works, but the leader saves a network hop. */
static bool move_to_leader(struct target *target)
{
    struct channel *channel = &target->channel;
    struct response reply;
    char leader[ADDRESS_SIZE_MAX];
    if (!channel_call(channel, WORDS("SENTINEL", "get-master-addr-by-name", "mymaster"), &reply)) {
        return false;
    }
    const struct slice host = response_next(&reply).text;
    const struct slice port = response_next(&reply).text;
    (void)snprintf(leader, sizeof leader, "%.*s:%.*s", SHOWN(host), SHOWN(port));
    return strcmp(leader, channel->address) == 0 ||
           address_list_find_address(&target->servers, leader) == NULL ||
           channel_open(channel, leader);
}

bool target_connect(struct target *target)
{
    for (size_t i = 0; i < target->servers.count; i++) {
        const char *address = target->servers.at[target->next++ % target->servers.count].address;
        if (channel_open(&target->channel, address) && move_to_leader(target)) {
            return true;
        }
        if (target->channel.is_refused) {
            break;
        }
    }
    return false;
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
    target->lacks_link = false;
    if (!target_call(target, words, ret_reply)) {
        return false;
    }
    target->channel.is_refused = ret_reply->type == '-';
    target->lacks_link = response_is_error(ret_reply, "NOLINK");
    return ret_reply->type != '-' ||
           channel_fail(&target->channel, "%s failed: %.*s", words[0], SHOWN(ret_reply->text));
}

bool target_read_abilities(struct target *target, struct target_abilities *ret_abilities)
{
    struct response info;
    if (!target_demand(target, WORDS("INFO", "memory", "migration"), &info)) {
        return false;
    }
    const uint64_t level = response_info_number(info.text, "migration_feature_level");
    const uint64_t limit = response_info_number(info.text, "maxmemory");
    ret_abilities->level = level;
    ret_abilities->has_level_9 = level >= 9;
    ret_abilities->has_level_10 = level >= 10;
    /* Version 0.5 reports neither its level nor its free memory. */
    ret_abilities->free_memory =
        level != 0   ? response_info_number(info.text, "migration_free_memory")
        : limit != 0 ? minus(limit, response_info_number(info.text, "used_memory"))
                     : INT64_MAX;
    return true;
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

bool target_count_keys(struct target *target, bool is_etcd, uint64_t *ret_count)
{
    if (is_etcd) {
        struct target_keyspace keyspace = {0};
        const bool is_read = target_read_etcd(target, &keyspace);
        *ret_count = keyspace.keys;
        return is_read;
    }
    struct response reply;
    struct buf name = {0};
    /* INFO is local to a server. A read makes that server catch up first. */
    const bool is_read = target_demand(target, WORDS("KV.FOLLOWING"), &reply) &&
                         channel_find_change_stream(&target->channel, &name) &&
                         channel_demand(&target->channel, WORDS("INFO", "keyspace"), &reply);
    if (is_read) {
        *ret_count = minus(key_count_in_info(reply.text), name.size > 0);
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

bool target_start(struct target *target, struct source_link *link, bool resets)
{
    struct response reply;
    if (!target_demand(target,
                       WORDS("KV.FOLLOW", "START", link->name,
                             link->keyspace == FOLLOWED_ETCD ? "ETCD" : "REDIS", link->source,
                             resets ? "RESET" : NULL),
                       &reply)) {
        return false;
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

bool target_record(struct target *target, const char *link, const char *name, uint64_t number,
                   bool *ret_is_stored)
{
    struct target_abilities abilities;
    struct response reply;
    if (!target_read_abilities(target, &abilities)) {
        return false;
    }
    *ret_is_stored = abilities.has_level_9;
    return !abilities.has_level_9 ||
           target_demand(target, WORDS("KV.FOLLOW", "RECORD", link, name, decimal(number).text),
                         &reply);
}

bool target_stop(struct target *target, const char *name)
{
    struct response reply;
    return target_demand(target, WORDS("KV.FOLLOW", "STOP", name), &reply);
}
