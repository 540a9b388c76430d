#include "tools/setup/running_options.h"

#include "base/escape.h"
#include "cluster/protections/protections.h"
#include "config/config_file.h"
#include "io/address.h"
#include "kvapp/node.h"
#include "tools/setup/host_list.h"

#include <inttypes.h>

/* ---- one server ---- */

static void add_option(void *context, const struct kvapp_option *reported)
{
    const struct option *option = option_find(slice_of_string(reported->name));
    if (option != NULL && config_file_has(option) && reported->value[0] != '\0' &&
        !option_identifies_server((enum option_id)(option - option_table))) {
        option_set_put(context, (enum option_id)(option - option_table), reported->value);
    }
}

/* `usual` has the defaults of the server's timing mode. */
static bool is_default(const struct option *option, const char *value,
                       const struct kvapp_node_options *usual)
{
    uint64_t number = 0;
    const bool is_number = option->type != OPTION_TEXT && option->type != OPTION_PATH &&
                           option->type != OPTION_ADDRESS &&
                           option_parse(option, slice_of_string(value), &number);
    if (option->initial != NULL) {
        return strcmp(value, option->initial) == 0;
    }
    if (option->group == GROUP_TIMING) {
        return is_number && number == option_field_get(option, usual);
    }
    return is_number && number == 0 && option != &option_table[OPTION_HTTP_PORT] &&
           option != &option_table[OPTION_SHARD];
}

int running_options_read(struct kvapp_client *client, const char *address,
                         struct option_set *ret_options)
{
    struct option_set options = {0};
    const int status = kvapp_config_list(client, address, add_option, &options);
    if (status != 0) {
        option_set_done(&options);
        return status;
    }
    struct kvapp_node_options usual = {0};
    const char *mode = options.at[OPTION_TIMING_MODE];
    (void)kvapp_timing_mode(mode != NULL ? mode : option_table[OPTION_TIMING_MODE].initial,
                            &usual.timing);
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (options.at[id] != NULL && is_default(&option_table[id], options.at[id], &usual)) {
            option_set_put(&options, id, NULL);
        }
    }
    *ret_options = options;
    return 0;
}

/* ---- a new member ---- */

enum { OTHER_MEMBER_WAIT_MS = 3000 };

struct survey {
    size_t count;
    const struct kvapp_peer *peers[MEMBERS_MAX]; /* that have replied */
    struct option_set options[MEMBERS_MAX];
};

/* Rewrites the options that contain the address of `member` for the new member at `address`. */
static void translate(struct option_set *options, const char *member, const char *address)
{
    char host[ADDRESS_SIZE_MAX];
    char text[ADDRESS_SIZE_MAX];
    address_host(member, host);
    if (options->at[OPTION_HTTP_HOST] != NULL && strcmp(options->at[OPTION_HTTP_HOST], host) == 0) {
        address_host(address, text);
        option_set_put(options, OPTION_HTTP_HOST, text);
    }
    const char *listen = options->at[OPTION_LISTEN];
    const char *port = listen == NULL ? NULL : strrchr(listen, ':');
    if (port == NULL) {
        return;
    }
    address_host(listen, host);
    (void)snprintf(text, sizeof text, "%.*s%s", (int)(port - listen), listen,
                   strcmp(port, strrchr(member, ':')) == 0 ? strrchr(address, ':') : port);
    option_set_put(options, OPTION_LISTEN, address_host_is_wildcard(host) ? text : NULL);
}

static bool is_same(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* Returns how well a value protects the data. All values of other options rank 0. */
static int strictness(enum option_id id, const char *value)
{
    const struct option *option = &option_table[id];
    if (id == OPTION_AUDIT || id == OPTION_AUDIT_KEYS || id == OPTION_INITIAL_ADMIN) {
        return value != NULL;
    }
    const char *choice = value != NULL ? value : option->initial;
    for (size_t i = 0; i < PROTECTION_COUNT; i++) {
        const struct protection *protection = &protection_table[i];
        for (int place = 0; place < PROTECTION_CHOICES_MAX && choice != NULL; place++) {
            if (is_same(protection->option, option->name) &&
                is_same(protection->by_strictness[place], choice)) {
                return PROTECTION_CHOICES_MAX - place;
            }
        }
    }
    return 0;
}

/* Returns the value for the new member, or NULL for the default. Sets whether members differ. */
static const char *choose(const struct survey *survey, enum option_id id, bool *ret_differ)
{
    const char *best = NULL;
    int best_rank = -1;
    size_t best_votes = 0;
    for (size_t i = 0; i < survey->count; i++) {
        const char *value = survey->options[i].at[id];
        const int rank = strictness(id, value);
        size_t votes = 0;
        for (size_t j = 0; j < survey->count; j++) {
            votes += is_same(value, survey->options[j].at[id]);
        }
        if (rank > best_rank || (rank == best_rank && votes > best_votes)) {
            best = value;
            best_rank = rank;
            best_votes = votes;
        }
    }
    *ret_differ = best_votes < survey->count;
    return best_rank > 0 || 2 * best_votes > survey->count ? best : NULL;
}

static void write_value(const char *value, struct buf *out)
{
    escape_text(slice_of_string(value == NULL ? "the default" : value), out);
}

static void note_difference(const struct survey *survey, enum option_id id, const char *chosen,
                            struct buf *notes)
{
    buf_print(notes, "Note: the members differ in %s (", option_table[id].name);
    for (size_t i = 0; i < survey->count; i++) {
        buf_print(notes, "%snode %" PRIu64 ": ", i == 0 ? "" : ", ", survey->peers[i]->id);
        write_value(survey->options[i].at[id], notes);
    }
    buf_print(notes, "); the new server gets ");
    write_value(chosen, notes);
    buf_put_u8(notes, '\n');
}

/* Whether the new member would compete for a port or directory with a server on its machine. */
static bool collides(const struct survey *survey, enum option_id id, const char *address)
{
    const bool is_port = id == OPTION_ETCD_PORT || id == OPTION_HTTP_PORT;
    for (size_t i = 0; i < survey->count && (is_port || id == OPTION_DATA_DIR); i++) {
        const char *member = survey->peers[i]->address;
        const char *value = survey->options[i].at[id];
        if (value != NULL && strcmp(value, "0") != 0 && strcmp(member, address) != 0 &&
            (host_is_same(member, address) || (!is_port && address_is_loopback(address)))) {
            return true;
        }
    }
    return false;
}

static void inherit(const struct survey *survey, enum option_id id, const char *address,
                    struct option_set *options, struct buf *notes)
{
    /* A server that joins founds nothing, and replace-lost is not inherited either. */
    if (id == OPTION_AWAIT_SPLIT || id == OPTION_ADDED_SHARDS || id == OPTION_FOUNDING) {
        return;
    }
    bool differ;
    const char *value = choose(survey, id, &differ);
    if (id == OPTION_DATA_DIR) { /* Only an absolute path says on which disk the data belongs. */
        const bool is_disk = value != NULL && value[0] == '/' && !collides(survey, id, address);
        option_set_put(options, id, is_disk ? value : NULL);
    } else if (id == OPTION_REPLACE_LOST) {
        if (value != NULL) {
            buf_print(notes,
                      "Note: the members use replace-lost; for the new server to use it too, "
                      "replace its `join` with that option and their `cluster` list\n");
        }
    } else if (collides(survey, id, address)) {
        buf_print(notes, "Note: another server on this host uses its %s; choose a free one\n",
                  option_table[id].name);
    } else if (value != NULL && !config_edit_can_write(slice_of_string(value))) {
        buf_print(notes, "Note: a file cannot store the members' %s; pass it on the command line\n",
                  option_table[id].name);
    } else {
        option_set_put(options, id, value);
        /* One member of each shard has a higher priority on purpose. */
        if (differ && (id != OPTION_PRIORITY || survey->options[0].at[OPTION_SHARD] == NULL)) {
            note_difference(survey, id, value, notes);
        }
    }
}

/* Asks through a client of its own, so that a frozen member does not cost a whole timeout. */
static int read_briefly(struct kvapp_client *client, uint32_t client_port_offset,
                        const char *address, struct option_set *ret_options)
{
    const struct kvapp_client_options options = {.cluster = address,
                                                 .timeout_ms = OTHER_MEMBER_WAIT_MS,
                                                 .client_port_offset = client_port_offset,
                                                 .share_loop_with = client};
    struct kvapp_client *other = NULL;
    int status = kvapp_client_new(&options, &other);
    if (status == 0) {
        status = running_options_read(other, address, ret_options);
        kvapp_client_free(other);
    }
    return status;
}

int running_options_inherit(struct kvapp_client *client, uint32_t client_port_offset,
                            const struct kvapp_peers *peers, const char *address,
                            struct option_set *ret_options, struct buf *notes)
{
    struct survey survey = {0};
    int status = KV_ERR_CONNECTION;
    for (size_t i = 0; i < peers->count; i++) {
        const struct kvapp_peer *peer = &peers->at[i];
        struct option_set *options = &survey.options[survey.count];
        bool is_read = false;
        if (peer->id == peers->answered) {
            status = running_options_read(client, peer->address, options);
            is_read = status == 0;
        } else if (peer->connected && !peer->witness && strcmp(peer->address, address) != 0) {
            is_read = read_briefly(client, client_port_offset, peer->address, options) == 0;
            if (!is_read) {
                buf_print(notes, "Note: node %" PRIu64 " did not report its options\n", peer->id);
            }
        }
        if (is_read) {
            translate(options, peer->address, address);
            survey.peers[survey.count++] = peer;
        }
    }
    *ret_options = (struct option_set){0};
    for (enum option_id id = 0; id < OPTION_COUNT && status == 0; id++) {
        inherit(&survey, id, address, ret_options, notes);
    }
    for (size_t i = 0; i < survey.count; i++) {
        option_set_done(&survey.options[i]);
    }
    return status;
}
