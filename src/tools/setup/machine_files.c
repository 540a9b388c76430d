#include "tools/setup/machine_files.h"

#include "base/memory.h"
#include "program/config_save.h"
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

/* Returns the newest file of the member's host in which no other member has the shard's section,
 * or NULL. A file that already has the address comes first, because hosts may have several. */
static struct config_file *find_file(const struct cluster_directory *directory,
                                     const struct machine_change *change, uint64_t *ret_number)
{
    const char *address = change->options->at[OPTION_BIND];
    struct config_file *found = NULL;
    bool is_exact = false;
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        char path[CLUSTER_FILE_SIZE];
        char error[OPTIONS_ERROR_SIZE];
        struct config_file *file = NULL;
        (void)cluster_directory_server_path(directory, number, path);
        (void)config_file_read_first(path, error, sizeof error, &file);
        if (config_file_has_sections(file) && cluster_file_address(file).size > 0 &&
            host_is_same((const char *)cluster_file_address(file).data, address)) {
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
            buf_print(notes, "Note: another shard on this host uses its %s; choose a free one\n",
                      option_table[id].name);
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
