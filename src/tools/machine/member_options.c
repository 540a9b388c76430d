/*
 * The options of a machine's servers: those of its file, with each member's identity on top.
 *
 * Shard N keeps its data in shard-N below the data directory, unless its section names another one.
 * In a file without sections, shard 0 uses the data directory itself, so a first split moves no
 * data. The ports for listening and for HTTP keep their distance from the member's address.
 */
#include "tools/machine/machine.h"

#include "base/assert.h"
#include "cluster/memory/account.h"
#include "tools/setup/host_list.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* Without a format, the option is not set. */
__attribute__((format(printf, 3, 4))) static void assign(struct options *options, enum option_id id,
                                                         const char *format, ...)
{
    const struct option *option = &option_table[id];
    struct option_value *value = &options->values[id];
    options->is_assigned[id] = true;
    *value = (struct option_value){0};
    if (format != NULL) {
        struct buf text = {0};
        va_list arguments;
        va_start(arguments, format);
        buf_vprint(&text, format, arguments);
        va_end(arguments);
        value->source = OPTION_FROM_FILE;
        value->text = option_texts_keep(&options->texts, buf_slice(&text));
        (void)option_parse(option, value->text, &value->number);
        buf_done(&text);
    }
}

static void select_directory(struct options *options, unsigned shard)
{
    char error[OPTIONS_ERROR_SIZE];
    const struct config_file *file = options->file;
    if (file->has_selection) {
        return;
    }
    if (file->sections[shard] != NULL) {
        CHECK(options_select_shard(options, shard, error, sizeof error) == 0);
    } else if (shard != 0 || config_file_has_sections(file)) {
        const enum option_source source = options->values[OPTION_DATA_DIR].source;
        const char *root = options_string(options, OPTION_DATA_DIR);
        assign(options, OPTION_DATA_DIR, "%s/shard-%u",
               root != NULL ? root : option_table[OPTION_DATA_DIR].initial, shard);
        options->values[OPTION_DATA_DIR].source = source;
    }
}

void machine_data_dir(const struct machine *machine, unsigned shard, char ret_path[PATH_MAX])
{
    struct options options;
    options_copy(machine->options, &options);
    select_directory(&options, shard);
    const char *path = options_string(&options, OPTION_DATA_DIR);
    (void)snprintf(ret_path, PATH_MAX, "%s", path == NULL ? "" : path);
    options_done(&options);
}

/* A member that has run lists its peers. If it has lost its data, it then waits instead of joining
 * under the same id. */
static void assign_identity(struct options *options, const struct machine_member *member)
{
    const struct placement *own = &member->placement;
    const struct listed_member *contact = NULL;
    for (size_t i = member->peers.count; i > 0; i--) {
        contact = member->peers.at[i - 1].id != own->id ? &member->peers.at[i - 1] : contact;
    }
    assign(options, OPTION_NODE_ID, "%" PRIu64, own->id);
    assign(options, OPTION_BIND, "%s", own->address);
    if (options->file->has_selection || !options_given(options, OPTION_SHARD)) {
        assign(options, OPTION_SHARD, member->is_of_shard ? "%" PRIu32 : NULL, own->shard);
    }
    if (contact != NULL && (!member->has_run || member->owner != own->shard)) {
        assign(options, OPTION_JOIN, "%s", contact->address);
        assign(options, OPTION_CLUSTER, NULL);
        return;
    }
    struct buf list = {0};
    address_list_write(&member->peers, &list);
    assign(options, OPTION_JOIN, NULL);
    assign(options, OPTION_CLUSTER, "%s", (const char *)list.data);
    buf_done(&list);
}

const char *machine_first_port(const struct machine *machine, enum option_id id)
{
    const struct config_file *file = machine->file;
    return machine->options->values[id].source > OPTION_FROM_FILE
               ? options_string(machine->options, id)
               : config_file_text(file, config_file_next_shard(file, 0), id);
}

static void assign_ports(const struct machine *machine, const struct placement *own,
                         struct options *options)
{
    const long distance = (long)host_port(own->address) - (long)host_port(machine->name);
    const char *listen = machine_first_port(machine, OPTION_LISTEN);
    static const enum option_id moving[] = {OPTION_HTTP_PORT, OPTION_ANNOUNCE_PORT,
                                            OPTION_ANNOUNCE_DIRECT_PORT};
    uint64_t port = 0;
    if (listen != NULL) {
        assign(options, OPTION_LISTEN, "%.*s:%ld", (int)(strrchr(listen, ':') - listen), listen,
               (long)host_port(listen) + distance);
    }
    for (size_t i = 0; i < sizeof moving / sizeof moving[0]; i++) {
        const char *text = machine_first_port(machine, moving[i]);
        if (text != NULL && option_parse(&option_table[moving[i]], slice_of_string(text), &port)) {
            assign(options, moving[i], "%ld", port == 0 ? 0 : (long)port + distance);
        }
    }
    if (own->shard != 0) {
        assign(options, OPTION_ETCD_PORT, "0");
    } else if (!options_given(options, OPTION_ETCD_PORT)) {
        assign(options, OPTION_ETCD_PORT, "%" PRIu32, own->etcd_port);
    }
}

static bool uses_bundle(const struct machine *machine)
{
    return machine_has_embedded_certificate(machine) && access(machine->bundle_path, F_OK) == 0;
}

void machine_member_options(const struct machine *machine, unsigned shard,
                            struct options *ret_options)
{
    const struct machine_member *member = &machine->members[shard];
    const struct placement *own = &member->placement;
    options_copy(machine->options, ret_options);
    select_directory(ret_options, shard);
    if (uses_bundle(machine)) {
        assign(ret_options, OPTION_TLS_CERT, "%s", machine->bundle_path);
        assign(ret_options, OPTION_TLS_CA, "%s", machine->bundle_path);
        if (machine_key_path(machine) != NULL) {
            assign(ret_options, OPTION_TLS_KEY, "%s", machine_key_path(machine));
        }
    }
    if (own->id != 0 && machine->is_enrolled) {
        assign(ret_options, OPTION_WITNESS, own->is_witness ? "yes" : NULL);
    }
    if (own->id == 0 || member->is_from_file) {
        return;
    }
    const char *bind = options_string(ret_options, OPTION_BIND);
    if (bind == NULL || strcmp(bind, own->address) != 0 ||
        (shard != 0 && !ret_options->file->has_selection)) {
        assign_ports(machine, own, ret_options);
    }
    if (!options_given(ret_options, OPTION_PRIORITY) && own->priority != 1) {
        assign(ret_options, OPTION_PRIORITY, "%" PRIu32, own->priority);
    }
    assign_identity(ret_options, member);
}

/*
 * The data members get equal parts of the memory. A witness gets only what it uses when idle. Its
 * buffers come from the reserves of the others, which also watch the limit that all of them share.
 */
struct io_share machine_share(const struct machine *machine, unsigned own)
{
    const struct config_file *file = machine->file;
    struct io_share share = {0};
    bool has_own_disk[SHARDS_MAX];
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        has_own_disk[shard] =
            file->sections[shard] != NULL && config_file_has_own_data_dir(file, shard);
        if (machine_runs(machine, shard)) {
            const bool is_witness = machine->members[shard].placement.is_witness;
            share.memory_parts += !is_witness;
            share.memory_set_aside += is_witness ? MEMORY_OVERHEAD : 0;
            share.disk_parts += !has_own_disk[shard];
        }
    }
    share.memory_parts = machine->members[own].placement.is_witness ? 0 : share.memory_parts;
    share.disk_parts = has_own_disk[own] ? 1 : share.disk_parts;
    return share;
}

/* ---- clients ---- */

bool machine_list_members(const struct machine *machine, struct buf *out)
{
    for (unsigned shard = 0; shard < SHARDS_MAX && machine->contacts[shard].count > 0; shard++) {
        const struct address_list *contacts = &machine->contacts[shard];
        struct address_list list = *contacts;
        for (size_t i = 0; i < contacts->count; i++) {
            if (contacts->at[i].id != machine->members[shard].placement.id) {
                host_list_move_last(&list, contacts->at[i].id);
            }
        }
        if (shard > 0) {
            out->data[out->size - 1] = '/';
        }
        address_list_write(&list, out);
    }
    return machine->contacts[0].count > 0;
}

static void replace_line(struct options *options, enum option_id id, const char *text)
{
    if (options->values[id].source <= OPTION_FROM_FILE) {
        assign(options, id, "%s", text);
    }
}

/* The client's own options, such as --node-id, say nothing about the machine. */
void machine_guide_client(struct options *options)
{
    if (options->file == NULL || options->file->is_for_client ||
        (options->subcommand->owner & OWNERS_CONNECTED) == 0) {
        return;
    }
    const struct slice word = slice_of_string("server");
    char error[OPTIONS_ERROR_SIZE];
    struct options server;
    CHECK(options_parse(&word, 1, NULL, NULL, &server, error, sizeof error) == 0);
    options_use_file(&server, options->file);
    server.file = options->file;
    struct machine *machine = machine_load(&server);
    struct buf list = {0};
    if (machine != NULL && machine_list_members(machine, &list)) {
        replace_line(options, OPTION_CLUSTER, (const char *)list.data);
    }
    if (machine != NULL && uses_bundle(machine)) {
        replace_line(options, OPTION_TLS_CA, machine->bundle_path);
    }
    buf_done(&list);
    machine_free(machine);
    server.file = NULL;
    options_done(&server);
}
