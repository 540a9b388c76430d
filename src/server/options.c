#include "server/options.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "config/option_table.h"
#include "io/address.h"
#include "server/configured_settings.h"
#include "server/http_port/http_host.h"
#include "wire/peer_frames/contact.h"
#include "wire/peer_frames/membership.h"

#include <stdio.h>
#include <string.h>

static const struct kvapp_timing timing_modes[] = {
    {.name = "fast",
     .event_loop_ms = 10,
     .heartbeat_ms = 50,
     .election_min_ms = 150,
     .election_max_ms = 300},
    {.name = "debug",
     .event_loop_ms = 100,
     .heartbeat_ms = 500,
     .election_min_ms = 1500,
     .election_max_ms = 3000,
     .network_delay_ms = 50,
     .client_delay_ms = 25,
     .paced = true},
    {.name = "demo",
     .event_loop_ms = 1000,
     .heartbeat_ms = 2000,
     .election_min_ms = 5000,
     .election_max_ms = 10000,
     .network_delay_ms = 500,
     .client_delay_ms = 200,
     .paced = true},
};

int kvapp_timing_mode(const char *name, struct kvapp_timing *ret_timing)
{
    for (size_t i = 0; i < sizeof timing_modes / sizeof timing_modes[0]; i++) {
        if (strcmp(name, timing_modes[i].name) == 0) {
            *ret_timing = timing_modes[i];
            return 0;
        }
    }
    return KV_ERR_INVALID;
}

void kvapp_node_options_init(struct kvapp_node_options *ret_options)
{
    *ret_options = (struct kvapp_node_options){.timing = timing_modes[0]};
    for (const struct option *option = option_table; option < option_table + OPTION_COUNT;
         option++) {
        if (option->initial == NULL) {
            continue;
        }
        uint64_t number = 0;
        if (option_has_number_field(option)) {
            CHECK(option_parse(option, slice_of_string(option->initial), &number));
        }
        option_field_set(option, ret_options, number, option->initial);
    }
    /* For these, kvapp/node.h promises other defaults than `kvapp server` has. */
    ret_options->reads = KVAPP_READS_LEADER;
    ret_options->network_threads = 0;
}

/* Released versions accept values outside the row's range in these fields, or refuse them with
 * their own message. Embedders and the simulator rely on that. Do not add new options. */
static bool has_released_range(enum option_id id)
{
    static const enum option_id released[] = {
        OPTION_EVENT_LOOP_DELAY,
        OPTION_HEARTBEAT_INTERVAL,
        OPTION_ELECTION_TIMEOUT_MIN,
        OPTION_ELECTION_TIMEOUT_MAX,
        OPTION_NETWORK_DELAY,
        OPTION_CLIENT_DELAY,
        OPTION_CLIENT_PORT_OFFSET,
        OPTION_COMMAND_TIME_LIMIT,
        OPTION_WATCHDOG,
        OPTION_READS,
        OPTION_SCRIPT_TIME_LIMIT,
        OPTION_REDIS_MODE,
        OPTION_REDIS_ROLE,
        OPTION_ENABLE_DEBUG_COMMAND,
        OPTION_CLIENTS_MAX,
        OPTION_CLIENT_TIMEOUT,
        OPTION_SEGMENT_SIZE,
        OPTION_CACHE_SIZE,
        OPTION_MEMORY_MAX,
        OPTION_SNAPSHOT_ENTRIES,
        OPTION_SNAPSHOT_BYTES,
        OPTION_SNAPSHOT_RATE,
        OPTION_PRIORITY,
        OPTION_ETCD_PROGRESS_INTERVAL,
        OPTION_ETCD_HISTORY,
        OPTION_ETCD_TOKEN_TTL,
        OPTION_SLOWLOG_LOG_SLOWER_THAN,
        OPTION_SLOWLOG_MAX_LEN,
        OPTION_REPL_BACKLOG_SIZE,
        OPTION_LATENCY_MONITOR_THRESHOLD,
        OPTION_LOG_LEVEL,
    };
    for (size_t i = 0; i < sizeof released / sizeof released[0]; i++) {
        if (released[i] == id) {
            return true;
        }
    }
    return false;
}

/* Checks the fields of the options that may change at run time, or those of the other options. */
static int check_ranges(const struct kvapp_node_options *options, bool at_run_time, char *error,
                        size_t error_size)
{
    int err = 0;
    for (enum option_id id = 0; id < OPTION_COUNT && err == 0; id++) {
        const struct option *option = &option_table[id];
        if (option->at_run_time == at_run_time && option_has_number_field(option) &&
            !has_released_range(id)) {
            err = option_field_check(option, options, error, error_size);
        }
    }
    return err;
}

static int check_timing(const struct kvapp_timing *timing, char *error, size_t error_size)
{
    if (timing->event_loop_ms == 0 || timing->heartbeat_ms == 0) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "event loop delay (%u ms) and heartbeat interval (%u ms) must be above 0",
                         timing->event_loop_ms, timing->heartbeat_ms);
    }
    if (timing->election_min_ms >= timing->election_max_ms) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "election timeout minimum (%u ms) must be less than its maximum (%u ms)",
                         timing->election_min_ms, timing->election_max_ms);
    }
    if (timing->heartbeat_ms >= timing->election_min_ms) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "heartbeat interval (%u ms) must be less than the election timeout minimum "
            "(%u ms)",
            timing->heartbeat_ms, timing->election_min_ms);
    }
    return 0;
}

/* Finds which member this server is: by id, by address, or by both, which must agree. */
static int find_self(const struct kvapp_node_options *options, const struct address_list *members,
                     const struct listed_member **ret_self, char *error, size_t error_size)
{
    const struct listed_member *by_id = address_list_find(members, options->node_id);
    const struct listed_member *by_address =
        options->bind == NULL ? NULL : address_list_find_address(members, options->bind);
    if (options->node_id != 0 && by_id == NULL) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "node id %llu is not one of the %zu members of the cluster",
                         (unsigned long long)options->node_id, members->count);
    }
    if (options->bind != NULL && by_address == NULL) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "the bind address %s is not in the list of members: spell it exactly as in the list",
            options->bind);
    }
    if (by_id != NULL && by_address != NULL && by_id != by_address) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "node id %llu is %s in the list of members, but the bind address is %s",
                         (unsigned long long)options->node_id, by_id->address, options->bind);
    }
    const struct listed_member *only = members->count == 1 ? &members->at[0] : NULL;
    *ret_self = by_id != NULL ? by_id : by_address != NULL ? by_address : only;
    if (*ret_self == NULL) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "cannot determine which member this server is: specify its node id or bind address");
    }
    return 0;
}

static int check_ports(const struct address_list *members, uint32_t offset, char *error,
                       size_t error_size)
{
    for (size_t i = 0; i < members->count; i++) {
        char client_address[ADDRESS_SIZE_MAX];
        if (address_add_port(members->at[i].address, offset, client_address) != 0) {
            return EXPLAINED(
                KV_ERR_ADDRESS, error, error_size,
                "the client port of %s would exceed 65535 with a client port offset of %u",
                members->at[i].address, offset);
        }
    }
    return 0;
}

static int check_reads(enum kvapp_reads reads, char *error, size_t error_size)
{
    if ((size_t)reads < KVAPP_READS_STALE) {
        return 0;
    }
    return EXPLAINED(KV_ERR_INVALID, error, error_size,
                     "a server's read mode must be leader, linearizable or lease; only a client "
                     "can ask for stale reads");
}

/* A server that is alone and ignores client certificates verifies nobody, so it needs no CA. */
static bool lacks_ca(const struct kvapp_node_options *options)
{
    const bool has_peers = options->join != NULL || options->has_shard ||
                           (options->cluster != NULL && strchr(options->cluster, ',') != NULL);
    return options->tls != KVAPP_TLS_OFF && options->tls_certificate != NULL &&
           options->tls_authorities == NULL &&
           (has_peers || options->tls_clients != KVAPP_TLS_CLIENTS_IGNORED);
}

int node_check_run_time_options(const struct kvapp_node_options *options, char *error,
                                size_t error_size)
{
    if ((size_t)options->redis_writes > KVAPP_REDIS_REFUSE) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "redis_writes must be forward, moved or refuse, not %d",
                         (int)options->redis_writes);
    }
    if (options->redis_role != KVAPP_REDIS_ACTUAL && options->redis_writes != KVAPP_REDIS_FORWARD) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "a server that refuses writes cannot tell Redis clients that it is a master: "
            "--redis-role master needs --redis-writes forward");
    }
    if ((size_t)options->tls > KVAPP_TLS_REQUIRE ||
        (size_t)options->tls_clients > KVAPP_TLS_CLIENTS_REQUIRED) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "invalid TLS mode");
    }
    if (lacks_ca(options)) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--tls-cert needs --tls-ca %s, because the system's CAs are not trusted "
                         "to vouch for them: set it to the CA that has signed their certificates",
                         options->tls_clients != KVAPP_TLS_CLIENTS_IGNORED
                             ? "to verify clients (--tls-clients)"
                             : "to verify the other servers");
    }
    if (options->snapshot_entries == 0 || options->snapshot_rate == 0) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "the number of entries between snapshots and the snapshot rate must be above 0");
    }
    const int err = check_ranges(options, true, error, error_size);
    return err != 0 ? err : configured_settings_check(options, error, error_size);
}

static int copy_text(const char *what, const char *text, char *to, size_t to_size, char *error,
                     size_t error_size)
{
    if (strlen(text) >= to_size) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "the %s is longer than %zu bytes", what,
                         to_size - 1);
    }
    memcpy(to, text, strlen(text) + 1);
    return 0;
}

/* Rejects an empty path, which would create the files in the root directory. */
static int take_data_dir(const struct kvapp_node_options *options, struct node_config *config,
                         char *error, size_t error_size)
{
    if (options->data_dir == NULL || options->data_dir[0] == '\0') {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "a data directory is needed, such as ./data");
    }
    return copy_text("path of the data directory", options->data_dir, config->data_dir,
                     sizeof config->data_dir, error, error_size);
}

/* With --replace-lost, a server that is not in the list is a new one, such as a pod after `kubectl
 * scale`. It waits until it is added. It begins no cluster, since its list differs from the list of
 * the others. */
static void add_unlisted(const char *bind, struct address_list *members)
{
    struct listed_member self = {.id = 1};
    if (members->count == MEMBERS_MAX || address_add_port(bind, 0, self.address) != 0 ||
        address_list_find_address(members, bind) != NULL) {
        return;
    }
    while (address_list_find(members, self.id) != NULL) {
        self.id++;
    }
    members->at[members->count++] = self;
}

/* Reads the initial members, and finds out which of them this server is. */
static int take_list(const struct kvapp_node_options *options, struct node_config *config,
                     char *error, size_t error_size)
{
    const char *cluster = options->cluster;
    char alone[ADDRESS_SIZE_MAX + 32];
    if (cluster == NULL) {
        if (options->bind == NULL) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size,
                             "a bind address is needed, such as 127.0.0.1:8080");
        }
        (void)snprintf(alone, sizeof alone, "%llu=%s",
                       (unsigned long long)(options->node_id == 0 ? 1 : options->node_id),
                       options->bind);
        cluster = alone;
    }
    if (options->has_shard ? options->shard >= SHARDS_MAX
                           : address_list_count_shards(cluster) > 1) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "a server of a sharded cluster needs --shard with a number from 0 to %d",
                         SHARDS_MAX - 1);
    }
    int err =
        address_list_parse_shard(cluster, options->shard, &config->members, error, error_size);
    if (err != 0) {
        return err;
    }
    config->replace_lost = options->replace_lost;
    if (options->replace_lost && options->bind != NULL && options->node_id == 0) {
        add_unlisted(options->bind, &config->members);
    }
    const struct listed_member *self = NULL;
    err = find_self(options, &config->members, &self, error, error_size);
    if (err != 0) {
        return err;
    }
    config->id = self->id;
    memcpy(config->address, self->address, sizeof config->address);
    struct raft_membership initial;
    membership_of_list(&config->members, &initial);
    config->list_hash = membership_hash(&initial);
    return check_ports(&config->members, options->client_port_offset, error, error_size);
}

/* Reads the options of a server that joins a running cluster, and need not know its members. */
static int take_join(const struct kvapp_node_options *options, struct node_config *config,
                     char *error, size_t error_size)
{
    if (options->cluster != NULL || options->node_id == 0 || options->bind == NULL) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "a server that joins needs its node id and its bind address, and no list "
                         "of members");
    }
    char same[ADDRESS_SIZE_MAX];
    if (address_add_port(options->join, 0, same) != 0) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "the address to join, \"%.200s\", is not a host:port such as 127.0.0.1:8080",
            options->join);
    }
    config->members.count = 1;
    config->members.at[0].id = options->node_id;
    config->id = options->node_id;
    int err = copy_text("address to join", options->join, config->join, sizeof config->join, error,
                        error_size);
    if (err == 0) {
        err = copy_text("bind address", options->bind, config->address, sizeof config->address,
                        error, error_size);
    }
    if (err == 0) {
        memcpy(config->members.at[0].address, config->address, sizeof config->address);
        err = check_ports(&config->members, options->client_port_offset, error, error_size);
    }
    return err;
}

/* Reads the address to listen at. It is the address that other servers know, unless they reach this
 * server through a proxy or a port mapping. */
static int take_listen(const struct kvapp_node_options *options, struct node_config *config,
                       char *error, size_t error_size)
{
    const char *listen = options->listen == NULL ? config->address : options->listen;
    if (address_add_port(listen, 0, config->listen) != 0 ||
        address_add_port(listen, options->client_port_offset, config->client_listen) != 0) {
        return EXPLAINED(KV_ERR_ADDRESS, error, error_size,
                         "the listen address \"%.200s\" is not a host:port such as 0.0.0.0:8080, "
                         "or its port plus the client port offset of %u exceeds 65535",
                         listen, options->client_port_offset);
    }
    return 0;
}

/* Writes the default address of the HTTP port: 127.0.0.1, or the server's own address if only this
 * machine reaches that. So several servers at 127.0.0.11, 127.0.0.12 and so on each have a port. */
static void default_http_host(const struct node_config *config, char ret_host[ADDRESS_SIZE_MAX])
{
    char port[PORT_TEXT_SIZE_MAX];
    CHECK(address_split(config->listen, ret_host, port));
    if (!address_is_loopback(config->listen)) {
        (void)snprintf(ret_host, ADDRESS_SIZE_MAX, "127.0.0.1");
    }
}

static int take_http(const struct kvapp_node_options *options, struct node_config *config,
                     char *error, size_t error_size)
{
    if (options->http_port > UINT16_MAX) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "the HTTP port %u is above 65535",
                         options->http_port);
    }
    if ((size_t)options->http_browse > KVAPP_BROWSE_ANYWHERE) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--http-browse takes auto, off or anywhere");
    }
    if (options->http_url != NULL && options->http_url[0] != '\0' &&
        !http_host_take_url(options->http_url, config)) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--http-url takes one address such as https://kvapp.example.com/ or "
                         "https://example.com/kvapp/, without a login, a query or a wildcard");
    }
    if (options->http_names != NULL && !http_host_take_names(options->http_names, config)) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--http-names takes host names without a scheme or a port, such as "
                         "db.example.com,*.lb.example.com, and at most %zu bytes of them",
                         sizeof config->http_names - 1);
    }
    const char *host = options->http_host == NULL ? "" : options->http_host;
    if (options->http_host != NULL && options->http_host[0] == '\0') {
        default_http_host(config, config->monitoring_host);
        return 0;
    }
    char bare[ADDRESS_SIZE_MAX];
    return copy_text("host of the HTTP port", address_without_brackets(host, bare),
                     config->monitoring_host, sizeof config->monitoring_host, error, error_size);
}

static int check_etcd(const struct kvapp_node_options *options, char *error, size_t error_size)
{
    if (options->etcd_port > UINT16_MAX) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "the etcd port %u is above 65535",
                         options->etcd_port);
    }
    if (options->etcd_history_percent > 100) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--etcd-history-percent must be at most 100, not %u",
                         options->etcd_history_percent);
    }
    if (options->etcd_progress_interval_ms < 100) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "etcd's progress interval must be at least 100 ms");
    }
    return 0;
}

static int take_announced_host(const char *text, struct node_config *config, char *error,
                               size_t error_size)
{
    struct slice host = slice_of_string(text != NULL ? text : "");
    if (host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']') {
        host = slice_of(host.data + 1, host.size - 2);
    }
    text_copy(config->announce_host, sizeof config->announce_host, host);
    const char *colon = strchr(config->announce_host, ':');
    const bool has_port = colon != NULL && colon == strrchr(config->announce_host, ':');
    if (!contact_host_is_valid(host) || has_port ||
        address_host_is_wildcard(config->announce_host)) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--announce-host takes the name or IP address that clients connect to; "
                         "give a port with --announce-port");
    }
    return 0;
}

/* Clients parse the version as three numbers. */
static int take_redis_version(const char *version, struct node_config *config, char *error,
                              size_t error_size)
{
    if (version == NULL) {
        return 0;
    }
    const char *at = version;
    for (size_t part = 0; part < 3; part++) {
        const size_t digits = strspn(at, "0123456789");
        if (digits == 0 || digits > 3 || at[digits] != (part < 2 ? '.' : '\0')) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size,
                             "--redis-version takes three numbers below 1000, such as 8.2.0");
        }
        at += digits + 1;
    }
    return copy_text("Redis version", version, config->redis_version, sizeof config->redis_version,
                     error, error_size);
}

int node_config_init(const struct kvapp_node_options *options, struct node_config *ret_config,
                     char *error, size_t error_size)
{
    struct node_config config = {
        .timing = options->timing,
        .client_port_offset = options->client_port_offset,
        .is_witness = options->witness,
        .founds_manually = options->founding == KVAPP_FOUNDING_MANUAL || options->await_split ||
                           (options->added_shards != NULL && !options->has_shard),
    };
    if (options->replace_lost && (options->cluster == NULL || options->join != NULL)) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "--replace-lost needs --cluster with all servers, and cannot be used with --join");
    }
    if (options->witness && options->cluster == NULL && options->join == NULL) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "a witness needs two data members: name all three servers with --cluster, "
                         "or use --join");
    }
    int err = options->join != NULL ? take_join(options, &config, error, error_size)
                                    : take_list(options, &config, error, error_size);
    if (err == 0) {
        err = take_listen(options, &config, error, error_size);
    }
    if (err == 0) {
        err = take_http(options, &config, error, error_size);
    }
    if (err == 0) {
        err = check_etcd(options, error, error_size);
    }
    if (err == 0) {
        err = check_ranges(options, false, error, error_size);
    }
    if (err == 0 && options->audit_keys != NULL) {
        err = copy_text("list of audited key prefixes", options->audit_keys, config.audit_keys,
                        sizeof config.audit_keys, error, error_size);
    }
    if (err == 0) {
        err = take_redis_version(options->redis_version, &config, error, error_size);
    }
    if (err == 0) {
        err = take_announced_host(options->announce_host, &config, error, error_size);
    }
    if (err == 0) {
        err = check_timing(&config.timing, error, error_size);
    }
    if (err == 0) {
        err = check_reads(options->reads, error, error_size);
    }
    if (err == 0) {
        err = take_data_dir(options, &config, error, error_size);
    }
    if (err != 0) {
        return err;
    }
    CHECK(address_add_port(config.address, options->client_port_offset, config.client_address) ==
          0);
    *ret_config = config;
    return 0;
}
