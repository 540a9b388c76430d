#include "tools/setup/host_list.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "io/address.h"
#include "kvapp/err.h"
#include "server/server.h"
#include "store/encoding/shard_directory.h"
#include "store/values/settings.h"
#include "tools/cert/signer.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

/* Appends one server, with the default port unless it has one. */
static void append_server(struct slice server, struct buf *out)
{
    const uint8_t *equals = memchr(server.data, '=', server.size);
    const size_t id_size = equals == NULL ? 0 : (size_t)(equals + 1 - server.data);
    const struct slice address = slice_of(server.data + id_size, server.size - id_size);
    size_t colons = 0;
    for (size_t i = 0; i < address.size; i++) {
        colons = address.data[i] == ']' ? 0 : colons + (address.data[i] == ':');
    }
    const bool is_bare_ipv6 = colons > 1 && memchr(address.data, '/', address.size) == NULL;
    buf_print(out, "%s%.*s%s%.*s%s%s", out->size == 0 ? "" : ",", (int)id_size,
              (const char *)server.data, is_bare_ipv6 ? "[" : "", (int)address.size,
              (const char *)address.data, is_bare_ipv6 ? "]" : "",
              colons == 0 || is_bare_ipv6 ? ADDRESS_DEFAULT_PORT : "");
}

static int check_host(const char *address, char *error, size_t error_size)
{
    char host[ADDRESS_SIZE_MAX];
    char sentence[ADDRESS_SENTENCE_SIZE];
    address_host(address, host);
    if (address_host_is_wildcard(host)) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "%s is a wildcard address; specify the name or address at which the "
                         "other servers reach this one",
                         host);
    }
    if (address_check_zeros(address, sentence) != ADDRESS_ZEROS_NONE) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "%s", sentence);
    }
    if (!signer_accepts_host(host) || host[strspn(host, "0123456789")] == '\0') {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "\"%s\" is not a host name or IP address", host);
    }
    return 0;
}

int host_list_parse(const struct slice *words, size_t count, struct address_list *ret_members,
                    char *error, size_t error_size)
{
    static const char separators[] = ", \t\r\n";
    struct buf list = {0};
    for (size_t i = 0; i < count; i++) {
        const char *at = (const char *)words[i].data;
        for (at += strspn(at, separators); *at != '\0'; at += strspn(at, separators)) {
            const size_t size = strcspn(at, separators);
            append_server(slice_of(at, size), &list);
            at += size;
        }
    }
    buf_put_u8(&list, 0);
    int err = address_list_parse((const char *)list.data, ret_members, error, error_size);
    buf_done(&list);
    for (size_t i = 0; err == 0 && i < ret_members->count; i++) {
        err = check_host(ret_members->at[i].address, error, error_size);
    }
    return err;
}

int host_list_parse_roles(const struct slice *words, size_t count, struct address_list *ret_members,
                          struct address_list *ret_witnesses, char *error, size_t error_size)
{
    struct slice *hosts = memory_new(2 * count, sizeof *hosts);
    struct slice *witnesses = hosts + count;
    size_t host_count = 0;
    size_t witness_count = 0;
    bool follows_flag = false;
    for (size_t i = 0; i < count; i++) {
        const bool is_flag = slice_is_word(words[i], "--witness");
        if (!is_flag) {
            hosts[host_count++] = witnesses[witness_count] = words[i];
            witness_count += follows_flag;
        }
        follows_flag = is_flag;
    }
    int err = follows_flag
                  ? EXPLAINED(KV_ERR_INVALID, error, error_size, HOST_LIST_WITNESS_NEEDS_HOST)
                  : host_list_parse(hosts, host_count, ret_members, error, error_size);
    if (err == 0 && witness_count > 0) {
        err = host_list_parse(witnesses, witness_count, ret_witnesses, error, error_size);
    }
    if (err == 0 && witness_count > 0 && 2 * ret_witnesses->count >= ret_members->count) {
        err = EXPLAINED(KV_ERR_INVALID, error, error_size,
                        "a majority of the servers must be data members: use at most one witness "
                        "among three servers, or two among five");
    }
    free(hosts);
    return err;
}

/* Whether two servers on one host would need the same port, for members or for clients. */
static bool share_port(const char *address, const char *other, uint32_t offset)
{
    char client[ADDRESS_SIZE_MAX];
    const char *port = strrchr(other, ':');
    return host_is_same(address, other) && (strcmp(strrchr(address, ':'), port) == 0 ||
                                            (address_add_port(address, offset, client) == 0 &&
                                             strcmp(strrchr(client, ':'), port) == 0));
}

int host_list_check(const struct listed_member *members, size_t count, uint32_t offset, char *error,
                    size_t error_size)
{
    for (size_t i = 0; i < count * count; i++) {
        const char *address = members[i / count].address;
        const char *other = members[i % count].address;
        if (address != other && share_port(address, other, offset)) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size,
                             "%s and %s would share a port; each server also uses its port plus "
                             "%u, for clients",
                             address, other, offset);
        }
        if (address_is_loopback(address) && !address_is_loopback(other)) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size,
                             "%s cannot reach the loopback address %s; use this machine's name",
                             other, address);
        }
    }
    return 0;
}

const struct kvapp_peer *host_list_find_peer(const struct kvapp_peers *peers, uint64_t id)
{
    for (size_t i = 0; i < peers->count; i++) {
        if (peers->at[i].id == id) {
            return &peers->at[i];
        }
    }
    return NULL;
}

void host_list_of_peers(const struct kvapp_peers *peers, struct address_list *ret_members)
{
    ret_members->count = 0;
    for (size_t i = 0; i < peers->count; i++) {
        address_list_add(ret_members, peers->at[i].id, peers->at[i].address);
    }
}

void host_list_move_last(struct address_list *members, uint64_t id)
{
    for (size_t i = 0; i + 1 < members->count; i++) {
        if (members->at[i].id == id) {
            const struct listed_member moved = members->at[i];
            members->at[i] = members->at[i + 1];
            members->at[i + 1] = moved;
        }
    }
}

void host_list_write_shard(const char *lists, unsigned shard, const struct address_list *members,
                           struct buf *out)
{
    const size_t count = lists == NULL ? 1 : address_list_count_shards(lists);
    for (size_t i = 0; i < count; i++) {
        const size_t size = count == 1 ? 0 : strcspn(lists, "/");
        if (i == shard || count == 1) {
            address_list_write(members, out);
        } else {
            buf_append(out, lists, size);
            buf_put_u8(out, 0);
        }
        if (i + 1 < count) {
            out->data[out->size - 1] = '/';
            lists += size + 1;
        }
    }
}

void host_list_write_all_shards(const char *lists, const struct shard_directory *shards,
                                struct buf *out)
{
    const size_t count = shards == NULL || shards->count == 1 ? 0 : shards->count;
    size_t listed = address_list_count_shards(lists);
    if (listed == 1 && count > 0) {
        listed = 0;
    } else {
        buf_append(out, lists, strlen(lists) + 1);
    }
    for (size_t shard = listed; shard < count; shard++) {
        if (shard > 0) {
            out->data[out->size - 1] = '/';
        }
        shard_row_put_cluster(&shards->rows[shard], out);
    }
}

bool host_is_same(const char *address, const char *other)
{
    char hosts[2][ADDRESS_SIZE_MAX];
    address_host(address, hosts[0]);
    address_host(other, hosts[1]);
    return strcasecmp(hosts[0], hosts[1]) == 0;
}

bool machine_place_has(const struct machine_place *place, const char *address)
{
    return host_is_same(place->address, address) &&
           (!place->has_port || host_port(place->address) == host_port(address));
}

uint32_t host_port(const char *address)
{
    return (uint32_t)strtoul(strrchr(address, ':') + 1, NULL, 10);
}

/* ---- the servers of several shards ---- */

struct server_list server_list_of(const struct address_list *members)
{
    struct server_list servers = {.count = members->count};
    memcpy(servers.at, members->at, members->count * sizeof members->at[0]);
    return servers;
}

int server_list_add_shard(struct server_list *servers, const char *lists, size_t shard, char *error,
                          size_t error_size)
{
    struct address_list members;
    const int err = address_list_parse_shard(lists, shard, &members, error, error_size);
    if (err == 0) {
        memcpy(&servers->at[servers->count], members.at, members.count * sizeof members.at[0]);
        servers->count += members.count;
    }
    return err;
}

void server_list_add(struct server_list *servers, const struct listed_member *server)
{
    for (size_t i = 0; i < servers->count; i++) {
        if (servers->at[i].id == server->id) {
            return;
        }
    }
    if (servers->count < SERVER_LIST_MAX) {
        servers->at[servers->count++] = *server;
    }
}

int server_list_parse(struct server_list *servers, struct slice word, char *error,
                      size_t error_size)
{
    struct address_list parsed;
    const int err = host_list_parse(&word, 1, &parsed, error, error_size);
    for (size_t i = 0; err == 0 && i < parsed.count; i++) {
        const size_t count = servers->count;
        if (memchr(word.data, '=', word.size) == NULL) {
            parsed.at[i].id = count + 1;
        }
        server_list_add(servers, &parsed.at[i]);
        if (servers->count == count) {
            return count == SERVER_LIST_MAX
                       ? EXPLAINED(KV_ERR_INVALID, error, error_size, "there are too many hosts")
                       : EXPLAINED(KV_ERR_INVALID, error, error_size,
                                   "member id %" PRIu64 " is given twice", parsed.at[i].id);
        }
    }
    return err;
}

static bool share_any_port(const char *address, const char *other, uint32_t offset)
{
    const uint32_t offsets[] = {0, offset, HTTP_PORT_OFFSET, offset + DIRECT_PORT_OFFSET_DEFAULT};
    const size_t count = sizeof offsets / sizeof offsets[0];
    for (size_t i = 0; i < count * count; i++) {
        if (host_port(address) + offsets[i / count] == host_port(other) + offsets[i % count]) {
            return host_is_same(address, other);
        }
    }
    return false;
}

bool server_list_find_free_port(const struct server_list *others, uint32_t offset,
                                char address[ADDRESS_SIZE_MAX])
{
    char next[ADDRESS_SIZE_MAX];
    for (size_t i = 0; i < others->count;) {
        if (!share_any_port(address, others->at[i].address, offset)) {
            i++;
        } else if (address_add_port(address, 1, next) == 0) {
            memcpy(address, next, sizeof next);
            i = 0;
        } else {
            return false;
        }
    }
    return address_add_port(address, offset, next) == 0;
}
