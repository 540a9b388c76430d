#include "tools/setup/machine_files.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/config_text.h"
#include "config/program/config_save.h"
#include "tools/setup/host_list.h"

#include <stdlib.h>

uint64_t machine_files_highest_id(const struct cluster_directory *directory, uint64_t limit)
{
    uint64_t highest = 0;
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        struct config_file *file = cluster_directory_read_server(directory, number);
        const uint64_t id = file == NULL ? 0 : file->settings[OPTION_NODE_ID].number;
        highest = id > highest && id <= limit ? id : highest;
        config_file_free(file);
    }
    return highest;
}

bool machine_files_find_port(const struct cluster_directory *directory, const char *lists,
                             uint32_t offset, char address[ADDRESS_SIZE_MAX])
{
    char error[OPTIONS_ERROR_SIZE];
    struct server_list *others = memory_new(1, sizeof *others);
    const size_t count = lists == NULL ? 1 : address_list_count_shards(lists);
    for (size_t shard = 0; shard < count && count > 1; shard++) {
        if (shard != directory->shard) {
            (void)server_list_add_shard(others, lists, shard, error, sizeof error);
        }
    }
    const bool is_found = server_list_find_free_port(others, offset, address);
    free(others);
    return is_found;
}

/* ---- finding the machine's file ---- */

#define RETIRED_LINE "# Retired: this machine's last member has moved away."

/* Returns NULL if the file is not that of a machine on the host of `address`. */
static struct config_file *read_machine(const struct cluster_directory *directory, uint64_t number,
                                        const char *address)
{
    char path[CLUSTER_FILE_SIZE];
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    (void)cluster_directory_server_path(directory, number, path);
    (void)config_file_read_first(path, error, sizeof error, &file);
    if (config_file_has_sections(file) && cluster_file_address(file).size > 0 &&
        host_is_same((const char *)cluster_file_address(file).data, address)) {
        return file;
    }
    config_file_free(file);
    return NULL;
}

static bool has_one_section(const struct config_file *file)
{
    return config_file_next_shard(file, config_file_next_shard(file, 0) + 1) == SHARDS_MAX;
}

static bool is_retired(const struct config_file *file)
{
    return has_one_section(file) && slice_contains(buf_slice(&file->text), RETIRED_LINE);
}

/* Returns the newest file of the member's host in which no other member has the shard's section,
 * or NULL. A file that already has the address comes first, because hosts may have several. */
static struct config_file *find_file(const struct cluster_directory *directory,
                                     const struct machine_change *change, uint64_t *ret_number)
{
    const char *address = change->options->at[OPTION_BIND];
    struct config_file *found = NULL;
    bool is_exact = false;
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        struct config_file *file = read_machine(directory, number, address);
        if (file != NULL) {
            const struct slice own = config_file_setting(file, directory->shard, OPTION_BIND)->text;
            const bool has_address = slice_equal(own, slice_of_string(address));
            const bool is_taken =
                own.size > 0 &&
                address_list_find_address(&change->staying, (const char *)own.data) != NULL;
            if (has_address || (!is_exact && !is_taken)) {
                config_file_free(found);
                found = file;
                file = NULL;
                is_exact = has_address;
                *ret_number = number;
            }
        }
        config_file_free(file);
    }
    return found;
}

/* ---- writing ---- */

/* Appends the text without a section, but with the PEM blocks in it, which are common. Comments
 * after its last option may be about what follows, so they stay. */
static void cut_section(struct slice text, unsigned shard, struct buf *out)
{
    struct config_text reader = config_text_of(text);
    struct config_line line;
    unsigned section = CONFIG_COMMON;
    size_t kept_size = 0; /* of `out`, without the comments since the section's latest option */
    while (config_text_next(&reader, &line)) {
        section = line.is_header ? line.shard : section;
        if (section == shard && !line.is_header && line.name.size > 0) {
            out->size = kept_size;
        } else if (section == shard && line.is_header) {
            const bool follows_gap =
                out->size > 1 && memcmp(out->data + out->size - 2, "\n\n", 2) == 0;
            kept_size = out->size -= follows_gap;
        } else if (!slice_equal(line.whole, slice_of_string(RETIRED_LINE))) {
            buf_append(out, line.whole.data, (size_t)(reader.rest.data - line.whole.data));
            kept_size = line.is_of_block ? out->size : kept_size;
        }
    }
}

/* Frees the text. */
static int save(struct cluster_directory *directory, const char *path, struct buf *text)
{
    struct certificate_directory *errors = &directory->signer.directory;
    const int err = config_save_text(path, buf_slice(text), errors->error, sizeof errors->error);
    buf_done(text);
    return err;
}

/* Replaces a retired section by the start of the member's, in one write. */
static int revive(struct cluster_directory *directory, const struct config_file *file,
                  const char *address)
{
    const struct config_change bind = {.option = &option_table[OPTION_BIND],
                                       .value = slice_of_string(address)};
    struct buf common = {0};
    struct buf text = {0};
    cut_section(buf_slice(&file->text), config_file_next_shard(file, 0), &common);
    config_edit_section(buf_slice(&common), directory->shard, &bind, 1, &text);
    buf_done(&common);
    return save(directory, file->path, &text);
}

/* Whether the option must not apply to the machine's other servers. */
static bool belongs_to_section(enum option_id id)
{
    return option_identifies_server(id) || id == OPTION_PRIORITY || id == OPTION_LISTEN ||
           id == OPTION_HTTP_PORT || id == OPTION_ETCD_PORT;
}

/* A new member inherits its ports from its own shard, where they belong to other machines. */
static bool is_port_taken(const struct config_file *file, unsigned own, enum option_id id,
                          struct slice value)
{
    const bool has_port = (id == OPTION_HTTP_PORT || id == OPTION_LISTEN) && value.size > 0 &&
                          !slice_is_word(value, "0");
    for (unsigned shard = 0; has_port && (shard = config_file_next_shard(file, shard)) < SHARDS_MAX;
         shard++) {
        if (shard != own && slice_equal(config_file_setting(file, shard, id)->text, value)) {
            return true;
        }
    }
    return false;
}

/* The section gets the options in which the member differs from the common lines. If the member
 * has the section already, the user may have edited it, so only its addresses and role change. */
static int update_file(struct cluster_directory *directory, const struct config_file *file,
                       const struct option_set *options, struct buf *notes)
{
    const bool is_same =
        slice_equal(config_file_setting(file, directory->shard, OPTION_NODE_ID)->text,
                    slice_of_string(options->at[OPTION_NODE_ID]));
    struct config_change changes[OPTION_COUNT];
    size_t count = 0;
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        const struct slice value = slice_of_string(options->at[id] == NULL ? "" : options->at[id]);
        const bool is_kept = is_same ? id != OPTION_BIND && id != OPTION_JOIN &&
                                           (id != OPTION_WITNESS || value.size == 0)
                                     : id == OPTION_DATA_DIR || id == OPTION_SHARD;
        const bool is_taken = !is_kept && is_port_taken(file, directory->shard, id, value);
        if (is_taken) {
            buf_print(notes,
                      "Note: another shard on this host already has %s = %.*s, so the new member "
                      "gets the default. To choose another port, set %s in [shard %u]\n",
                      option_table[id].name, SLICE_ARGS(value), option_table[id].name,
                      directory->shard);
        }
        if (!is_kept) {
            changes[count++] =
                (struct config_change){.option = &option_table[id],
                                       .value = value,
                                       .removes = value.size == 0 || is_taken ||
                                                  slice_equal(value, file->settings[id].text)};
        }
    }
    struct certificate_directory *errors = &directory->signer.directory;
    const int err = config_save_section(file->path, directory->shard, changes, count, errors->error,
                                        sizeof errors->error);
    return err != 0 ? err : cluster_directory_edit(directory, file->path, NULL, 0);
}

/* The running members report their own directories, which are usually below the common one. */
static void put_data_dir(const char *inherited, unsigned shard, struct option_set *common,
                         struct option_set *section)
{
    char suffix[24];
    (void)snprintf(suffix, sizeof suffix, "/shard-%u", shard);
    option_set_put(common, OPTION_DATA_DIR, CONFIG_AUTO_DATA_DIR);
    const char *last = inherited == NULL ? NULL : strrchr(inherited, '/');
    if (last != NULL && last > inherited && strcmp(last, suffix) == 0) {
        option_set_put(common, OPTION_DATA_DIR, inherited);
        common->at[OPTION_DATA_DIR][last - inherited] = '\0';
    } else if (last != NULL) {
        option_set_put(section, OPTION_DATA_DIR, inherited);
    }
}

static int create_file(struct cluster_directory *directory, const struct machine_change *change,
                       uint64_t number)
{
    struct option_set common = {0};
    struct option_set section = {0};
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (id != OPTION_SHARD && id != OPTION_DATA_DIR) {
            option_set_put(belongs_to_section(id) ? &section : &common, id,
                           change->options->at[id]);
        }
    }
    put_data_dir(change->options->at[OPTION_DATA_DIR], directory->shard, &common, &section);
    option_set_put(&common, OPTION_CLUSTER, change->lists); /* for the tools on that machine */
    struct listed_member machine = {.id = number};
    struct buf text = {0};
    (void)snprintf(machine.address, sizeof machine.address, "%s", section.at[OPTION_BIND]);
    buf_print(&text, "\n[shard %u]\n", directory->shard);
    option_set_write_lines(&section, &text);
    const int err = cluster_directory_write_machine(directory, &machine, &common, buf_slice(&text));
    buf_done(&text);
    option_set_done(&common);
    option_set_done(&section);
    return err;
}

int machine_files_put(struct cluster_directory *directory, const struct machine_change *change,
                      uint64_t *ret_number, bool *ret_is_new)
{
    struct config_file *file = find_file(directory, change, ret_number);
    *ret_is_new = file == NULL;
    if (file != NULL && is_retired(file)) {
        const int err = revive(directory, file, change->options->at[OPTION_BIND]);
        config_file_free(file);
        if (err != 0) {
            return err;
        }
        file = find_file(directory, change, ret_number);
    }
    if (file != NULL) {
        const int err = update_file(directory, file, change->options, change->notes);
        config_file_free(file);
        return err;
    }
    uint64_t highest = 0;
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        highest = number;
    }
    *ret_number = highest + 1;
    return create_file(directory, change, *ret_number);
}

/* ---- sections that exist ---- */

bool machine_place_has(const struct machine_place *place, const char *address)
{
    return host_is_same(place->address, address) &&
           (!place->has_port || host_port(place->address) == host_port(address));
}

static struct machine_section describe(struct config_file *file, unsigned shard, uint64_t number)
{
    struct machine_section section = {.number = number, .is_last = has_one_section(file)};
    const bool has_path = config_file_has_own_data_dir(file, shard) ||
                          (file->settings[OPTION_DATA_DIR].line != 0 && !file->has_auto_data_dir);
    (void)config_file_select_shard(file, shard);
    text_copy(section.address, sizeof section.address, file->settings[OPTION_BIND].text);
    section.is_witness = file->settings[OPTION_WITNESS].number != 0;
    if (has_path && !file->has_auto_data_dir) {
        text_copy(section.data_dir, sizeof section.data_dir, file->settings[OPTION_DATA_DIR].text);
    }
    return section;
}

bool machine_files_find(const struct cluster_directory *directory,
                        const struct machine_place *place, struct machine_section *ret_section)
{
    bool is_found = false;
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        struct config_file *file = read_machine(directory, number, place->address);
        if (file != NULL && file->sections[directory->shard] != NULL) {
            const struct machine_section section = describe(file, directory->shard, number);
            if (section.address[0] != '\0' && machine_place_has(place, section.address)) {
                *ret_section = section;
                is_found = true;
            }
        }
        config_file_free(file);
    }
    return is_found;
}

void machine_files_list(const struct cluster_directory *directory, const char *address,
                        struct server_list *servers)
{
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        struct config_file *file = read_machine(directory, number, address);
        for (unsigned shard = 0; file != NULL && !is_retired(file) && shard < SHARDS_MAX; shard++) {
            if (file->sections[shard] != NULL && servers->count < SERVER_LIST_MAX &&
                config_file_setting(file, shard, OPTION_BIND)->text.size > 0) {
                text_copy(servers->at[servers->count++].address, ADDRESS_SIZE_MAX,
                          config_file_setting(file, shard, OPTION_BIND)->text);
            }
        }
        config_file_free(file);
    }
}

/* The section of the same shard counts too, unless it is that of the member at `address`. */
static bool host_has_http_port(const struct cluster_directory *directory, const char *address,
                               uint64_t port)
{
    bool has_port = false;
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        struct config_file *file = read_machine(directory, number, address);
        for (unsigned shard = 0; file != NULL && !is_retired(file) && shard < SHARDS_MAX; shard++) {
            has_port |= file->sections[shard] != NULL &&
                        config_file_setting(file, shard, OPTION_HTTP_PORT)->number == port &&
                        !slice_equal(config_file_setting(file, shard, OPTION_BIND)->text,
                                     slice_of_string(address));
        }
        config_file_free(file);
    }
    return has_port;
}

void machine_files_inherit(const struct cluster_directory *directory,
                           const struct machine_section *section, const char *address,
                           struct option_set *options)
{
    struct config_file *file = cluster_directory_read_server(directory, section->number);
    if (file == NULL) {
        return;
    }
    option_set_put(options, OPTION_PRIORITY,
                   (const char *)file->settings[OPTION_PRIORITY].text.data);
    uint64_t port = file->settings[OPTION_HTTP_PORT].number;
    if (port != 0) {
        char text[24];
        while (port < UINT16_MAX && host_has_http_port(directory, address, port)) {
            port++;
        }
        (void)snprintf(text, sizeof text, "%u", (unsigned)port);
        option_set_put(options, OPTION_HTTP_PORT, text);
    }
    config_file_free(file);
}

int machine_files_remove(struct cluster_directory *directory, const struct machine_section *section)
{
    struct config_file *file = read_machine(directory, section->number, section->address);
    struct buf text = {0};
    int err = 0;
    if (file != NULL && file->sections[directory->shard] != NULL && !is_retired(file)) {
        if (has_one_section(file)) {
            buf_print(&text, "%s\n", RETIRED_LINE);
            buf_append_slice(&text, config_text_of(buf_slice(&file->text)).rest);
        } else {
            cut_section(buf_slice(&file->text), directory->shard, &text);
        }
        err = save(directory, file->path, &text);
    }
    config_file_free(file);
    return err;
}
