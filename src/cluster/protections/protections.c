/* The table of protections, and this server's values in a canonical form. */
#include "cluster/protections/protections.h"

#include "base/hash.h"
#include "base/memory.h"
#include "cluster/node.h"
#include "cluster/tls.h"
#include "io/address.h"
#include "wire/peer_frames/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    SHOWN_SIZE_MAX = 120,  /* A sentence must have room for several values. */
    NAMES_SIZE_MAX = 4096, /* A certificate with more names is not compared. */
};

/* ---- lists ---- */

static int compare_strings(const void *one, const void *other)
{
    return strcmp(*(const char *const *)one, *(const char *const *)other);
}

static bool is_duplicate(const char *item, const char *previous)
{
    return strcmp(item, previous) == 0;
}

static bool has_prefix(const char *item, const char *previous)
{
    return strncmp(item, previous, strlen(previous)) == 0;
}

/* Appends the NUL-terminated strings in `items`, sorted and separated by commas. Omits each one
 * that the previous one makes redundant. */
static void put_sorted(const struct buf *items, bool (*is_redundant)(const char *, const char *),
                       struct buf *out)
{
    const char **sorted = memory_new(items->size + 1, sizeof *sorted);
    size_t count = 0;
    for (size_t at = 0; at < items->size; at += strlen((const char *)items->data + at) + 1) {
        sorted[count++] = (const char *)items->data + at;
    }
    qsort(sorted, count, sizeof *sorted, compare_strings);
    const char *previous = NULL;
    for (size_t i = 0; i < count; i++) {
        if (previous == NULL || !is_redundant(sorted[i], previous)) {
            buf_print(out, "%s%s", previous == NULL ? "" : ",", sorted[i]);
            previous = sorted[i];
        }
    }
    free(sorted);
}

/* Makes a value fit into a line of text. A hash keeps different values apart. */
static void abbreviate(struct buf *value)
{
    size_t kept = 0;
    while (kept < value->size && kept < SHOWN_SIZE_MAX && value->data[kept] >= ' ') {
        kept++;
    }
    if (kept == value->size) {
        return;
    }
    while (kept > 0 && (value->data[kept] & 0xc0) == 0x80) {
        kept--; /* Do not split a UTF-8 character. */
    }
    const uint64_t hash = hash_bytes(value->data, value->size);
    value->size = kept;
    buf_print(value, "... (hash %08" PRIx32 ")", (uint32_t)hash);
}

/* ---- TLS ---- */

static void describe_tls(const struct kvapp_node *node, struct buf *out)
{
    static const char *const names[] = {
        [KVAPP_TLS_OFF] = "off", [KVAPP_TLS_ALLOW] = "allow", [KVAPP_TLS_REQUIRE] = "require"};
    buf_print(out, "%s", names[node->tls->mode]);
}

static void describe_tls_clients(const struct kvapp_node *node, struct buf *out)
{
    static const char *const names[] = {[IO_TLS_CLIENTS_IGNORED] = "ignored",
                                        [IO_TLS_CLIENTS_OPTIONAL] = "optional",
                                        [IO_TLS_CLIENTS_REQUIRED] = "required"};
    if (node->tls->tls != NULL) {
        buf_print(out, "%s", names[node->tls->clients]);
    }
}

static void describe_tls_ca(const struct kvapp_node *node, struct buf *out)
{
    if (node->tls->tls == NULL) {
        return;
    }
    if (node->tls->authorities == NULL) {
        buf_print(out, "the system's trust store");
        return;
    }
    struct buf authorities = {0};
    io_tls_list_authorities(node->tls->tls, &authorities);
    put_sorted(&authorities, is_duplicate, out);
    buf_done(&authorities);
    abbreviate(out);
}

static void describe_tls_cert(const struct kvapp_node *node, struct buf *out)
{
    struct buf names = {0};
    if (node->tls->tls != NULL) {
        io_tls_list_names(node->tls->tls, &names);
    }
    if (names.size <= NAMES_SIZE_MAX) {
        put_sorted(&names, is_duplicate, out);
    }
    buf_done(&names);
}

/* ---- the audit log ---- */

static void describe_audit(const struct kvapp_node *node, struct buf *out)
{
    buf_print(out, "%s", node->options.audit != NULL ? "enabled" : "disabled");
}

/* Lists that select the same keys get the same text, such as "b,a*,ab" and "a,b". */
static void describe_audit_keys(const struct kvapp_node *node, struct buf *out)
{
    if (node->options.audit == NULL) {
        return;
    }
    struct buf prefixes = {0};
    for (const char *at = node->config.audit_keys; *at != '\0';) {
        const size_t size = strcspn(at, ",");
        if (size > 0) {
            buf_append(&prefixes, at, at[size - 1] == '*' ? size - 1 : size);
            buf_put_u8(&prefixes, '\0');
        }
        at += size + (at[size] == ',');
    }
    put_sorted(&prefixes, has_prefix, out);
    if (out->size == 0) {
        buf_print(out, "%s", prefixes.size == 0 ? "(none)" : "*");
    }
    buf_done(&prefixes);
    abbreviate(out);
}

/* ---- commands and ports ---- */

static void describe_debug_command(const struct kvapp_node *node, struct buf *out)
{
    const enum kvapp_debug_command who = node->options.debug_command;
    buf_print(out, "%s",
              who == KVAPP_DEBUG_YES     ? "yes"
              : who == KVAPP_DEBUG_LOCAL ? "local"
                                         : "no");
}

static void describe_etcd_port(const struct kvapp_node *node, struct buf *out)
{
    buf_print(out, "%s", node->options.etcd_port != 0 ? "enabled" : "disabled");
}

static void describe_etcd_token_ttl(const struct kvapp_node *node, struct buf *out)
{
    buf_print(out, "%" PRIu64 " ms", (uint64_t)node->options.etcd_token_ttl_ms);
}

/* Only the configuration counts: servers on one machine may compete for the default port. */
static bool has_http(const struct kvapp_node *node)
{
    return node->config.monitoring_host[0] != '\0';
}

static void describe_http_port(const struct kvapp_node *node, struct buf *out)
{
    buf_print(out, "%s", has_http(node) ? "enabled" : "disabled");
}

static void describe_http_host(const struct kvapp_node *node, struct buf *out)
{
    if (has_http(node)) {
        buf_print(out, "%s",
                  address_host_is_loopback(node->config.monitoring_host) ? "loopback" : "exposed");
    }
}

static void describe_http_browse(const struct kvapp_node *node, struct buf *out)
{
    static const char *const names[] = {[KVAPP_BROWSE_AUTO] = "auto",
                                        [KVAPP_BROWSE_OFF] = "off",
                                        [KVAPP_BROWSE_ANYWHERE] = "anywhere"};
    if (has_http(node)) {
        buf_print(out, "%s", names[node->options.http_browse]);
    }
}

static void describe_http_edit(const struct kvapp_node *node, struct buf *out)
{
    if (has_http(node)) {
        buf_print(out, "%s", node->options.http_edit ? "yes" : "no");
    }
}

/* The names may differ, but "*" turns off the protection against DNS rebinding. */
static void describe_http_names(const struct kvapp_node *node, struct buf *out)
{
    bool allows_all = false;
    for (const char *at = node->config.http_names; *at != '\0';) {
        const size_t size = strcspn(at, ",");
        allows_all = allows_all || (size == 1 && *at == '*');
        at += size + (at[size] == ',');
    }
    if (has_http(node) || node->options.etcd_port != 0) {
        buf_print(out, "%s", allows_all ? "*" : "restricted");
    }
}

/* ---- the table ---- */

const struct protection protection_table[PROTECTION_COUNT] = {
    {"tls", describe_tls, .covers_witness = true, .by_strictness = {"require", "allow", "off"}},
    {"tls-clients", describe_tls_clients, .covers_witness = true,
     .by_strictness = {"required", "optional", "ignored"}},
    {"tls-ca", describe_tls_ca, .covers_witness = true,
     .remedy = "Give every member a tls-ca file with the same CAs"},
    {"tls-cert", describe_tls_cert, .is_name_list = true,
     .remedy = "Clients that use such a name cannot connect to that member: reissue its "
               "certificate with `kvapp cert --renew --names`, or with your own CA"},
    {"audit", describe_audit, .by_strictness = {"enabled", "disabled"},
     .remedy = "Each member records only its own clients, so set audit on all of them"},
    {"audit-keys", describe_audit_keys, .remedy = "Set the same audit-keys on every member"},
    {"enable-debug-command", describe_debug_command, .by_strictness = {"no", "local", "yes"}},
    {"etcd-port", describe_etcd_port, .remedy = "Set etcd-port on all members or on none"},
    {"etcd-token-ttl", describe_etcd_token_ttl,
     .remedy = "Set the same etcd-token-ttl on every member"},
    {"http-port", describe_http_port, .remedy = "Set http-port = 0 on all members or on none"},
    {"http-host", describe_http_host, .by_strictness = {"loopback", "exposed"},
     .remedy = "Set http-host to a loopback address on all members or on none"},
    {"http-browse", describe_http_browse, .by_strictness = {"off", "auto", "anywhere"}},
    {"http-edit", describe_http_edit, .by_strictness = {"no", "yes"}},
    {"http-names", describe_http_names, .by_strictness = {"restricted", "*"},
     .remedy = "Replace * in http-names with the names that clients use"},
};

const struct protection *protection_named(const char *option)
{
    size_t row = 0;
    while (strcmp(protection_table[row].option, option) != 0) {
        row++;
        CHECK(row < PROTECTION_COUNT);
    }
    return &protection_table[row];
}

void protections_encode(const struct kvapp_node *node, struct buf *out)
{
    STATIC_CHECK((int)PROTECTION_COUNT <= (int)PEER_PROTECTIONS_MAX, "a message holds them all");
    struct buf values[PROTECTION_COUNT] = {0};
    struct peer_protections message = {0};
    for (size_t i = 0; i < PROTECTION_COUNT; i++) {
        if (!node->config.is_witness || protection_table[i].covers_witness) {
            protection_table[i].describe(node, &values[i]);
        }
        if (values[i].size > 0) {
            message.at[message.count++] = (struct peer_protection){
                slice_of_string(protection_table[i].option), buf_slice(&values[i])};
        }
    }
    peer_protections_encode(&message, out);
    for (size_t i = 0; i < PROTECTION_COUNT; i++) {
        buf_done(&values[i]);
    }
}
