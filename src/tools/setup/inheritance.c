#include "tools/setup/inheritance.h"

#include "config/program/clock.h"
#include "tools/common/exit_status.h"
#include "tools/setup/revoked_file.h"
#include "tools/setup/shard_files.h"
#include "tools/setup/withdrawn_file.h"

int inheritance_take_options(struct cluster_directory *directory, struct option_set *options,
                             uint64_t *ret_highest)
{
    char path[CLUSTER_FILE_SIZE];
    char error[OPTIONS_ERROR_SIZE];
    struct option_set ports = {0};
    for (uint64_t id = 0; (id = cluster_directory_next_server(directory, id)) != 0;) {
        struct config_file *file = NULL;
        *ret_highest = id;
        (void)cluster_directory_server_path(directory, id, path);
        if (config_file_read_first(path, error, sizeof error, &file) > 0) {
            config_file_free(file);
            option_set_done(&ports);
            return tool_error("init", EXIT_FAILED, "%s", error);
        }
        if (file->settings[OPTION_WITNESS].number == 0) {
            option_set_done(options);
            option_set_inherit(options, file);
        }
        buf_clear(&directory->model);
        config_copy_blocks(buf_slice(&file->text), &directory->model);
        if (config_file_next_shard(file, 0) == 0) { /* Only shard 0 has a port for etcd. */
            shard_files_inherit_ports(&ports, file);
        }
        config_file_free(file);
    }
    option_set_put_all(options, &ports);
    option_set_done(&ports);
    return EXIT_DONE;
}

void inheritance_raise_ids(struct listed_member *servers, size_t count, uint64_t highest)
{
    bool is_taken = false;
    for (size_t i = 0; i < count; i++) {
        is_taken = is_taken || servers[i].id <= highest;
    }
    for (size_t i = 0; i < count && is_taken; i++) {
        servers[i].id += highest;
    }
}

unsigned inheritance_guess_shards(const struct options *options, const char *admin_path)
{
    char ignored[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    (void)config_file_read_first(admin_path, ignored, sizeof ignored, &file);
    const char *lists =
        file == NULL ? NULL : (const char *)file->settings[OPTION_CLUSTER].text.data;
    const size_t count = options_given(options, OPTION_SHARDS)
                             ? options_number(options, OPTION_SHARDS)
                         : lists != NULL ? address_list_count_shards(lists)
                                         : 1;
    config_file_free(file);
    return count > 1 ? (unsigned)count : 0;
}

static bool reset_password(struct withdrawn_file *withdrawn, const char *user, const char *hash)
{
    struct buf rules = {0};
    buf_print(&rules, "on #%s ~* &* +@all", hash);
    (void)withdrawn_file_note(withdrawn, slice_of_string(user), slice_of_string("unknown"),
                              buf_slice(&rules), clock_wall_us() / 1000);
    buf_done(&rules);
    return withdrawn_file_save(withdrawn);
}

int inheritance_take_withdrawals(struct cluster_directory *directory, const char *user,
                                 const char *hash)
{
    char admin_path[CLUSTER_FILE_SIZE];
    cluster_directory_admin_path(directory, admin_path);
    struct revoked_file revoked;
    const bool is_read = revoked_file_open(&revoked, admin_path);
    revoked_put_comments(buf_slice(&revoked.keys), &directory->server_comments);
    revoked_file_done(&revoked);
    if (!is_read) {
        return tool_error("init", EXIT_FAILED, "%s", revoked.error);
    }
    struct withdrawn_file withdrawn;
    const bool has_users = withdrawn_file_open(&withdrawn, admin_path) &&
                           (user == NULL || reset_password(&withdrawn, user, hash));
    withdrawn_put_comments(&withdrawn, &directory->server_comments);
    withdrawn_file_done(&withdrawn);
    return has_users ? EXIT_DONE : tool_error("init", EXIT_FAILED, "%s", withdrawn.error);
}
