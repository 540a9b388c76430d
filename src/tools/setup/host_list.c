#include "tools/setup/host_list.h"

#include "base/fixed_text.h"
#include "io/address.h"
#include "kvapp/err.h"
#include "tools/cert/signer.h"

#include <inttypes.h>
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

/* Whether two servers on one host would need the same port, for members or for clients. */
static bool share_port(const char *address, const char *other, uint32_t offset)
{
    char client[ADDRESS_SIZE_MAX];
    const char *port = strrchr(other, ':');
    return host_is_same(address, other) && (strcmp(strrchr(address, ':'), port) == 0 ||
                                            (address_add_port(address, offset, client) == 0 &&
                                             strcmp(strrchr(client, ':'), port) == 0));
}

int host_list_check(const struct address_list *members, uint32_t offset, char *error,
                    size_t error_size)
{
    for (size_t i = 0; i < members->count * members->count; i++) {
        const char *address = members->at[i / members->count].address;
        const char *other = members->at[i % members->count].address;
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

void host_list_of_peers(const struct kvapp_peers *peers, struct address_list *ret_members)
{
    ret_members->count = peers->count;
    for (size_t i = 0; i < peers->count; i++) {
        ret_members->at[i].id = peers->at[i].id;
        text_copy(ret_members->at[i].address, ADDRESS_SIZE_MAX,
                  slice_of_string(peers->at[i].address));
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

void host_list_write(const struct address_list *members, struct buf *out)
{
    for (size_t i = 0; i < members->count; i++) {
        buf_print(out, "%s%" PRIu64 "=%s", i == 0 ? "" : ",", members->at[i].id,
                  members->at[i].address);
    }
    buf_put_u8(out, 0);
}

bool host_is_same(const char *address, const char *other)
{
    char hosts[2][ADDRESS_SIZE_MAX];
    address_host(address, hosts[0]);
    address_host(other, hosts[1]);
    return strcasecmp(hosts[0], hosts[1]) == 0;
}
