/* The configuration files that a tool uses without --config: the administrator's file, or else that
 * of the server on this machine. */
#include "config/config_file.h"
#include "config/options_internal.h"

#include "base/address_list.h"

#include <stdlib.h>

char *options_xdg_directory(const char *variable, const char *fallback)
{
    const char *base = getenv(variable);
    if (base == NULL || base[0] != '/') { /* The XDG specification ignores a relative path. */
        return option_path(fallback);
    }
    struct buf path = {0};
    buf_print(&path, "%s/kvapp", base);
    buf_put_u8(&path, 0);
    return (char *)path.data;
}

char *options_default_directory(void)
{
    return options_xdg_directory("XDG_CONFIG_HOME", "~/.config/kvapp");
}

/* Makes the options use the file, and take ownership of it. If they conflict with it, they stay
 * unchanged, and the function returns false with a message. */
static bool adopt(struct options *options, struct config_file *file, char *error, size_t error_size)
{
    struct option_value before[OPTION_COUNT];
    memcpy(before, options->values, sizeof before);
    options->file = file;
    options_use_file(options, file);
    if (options_check_ports(options, error, error_size) != 0) {
        memcpy(options->values, before, sizeof before);
        options->file = NULL;
    }
    return options->file != NULL;
}

__attribute__((format(printf, 2, 3))) static void set_found(struct options *options,
                                                            const char *format, ...)
{
    struct buf clause = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&clause, format, arguments);
    va_end(arguments);
    options->found = (const char *)option_texts_keep(&options->texts, buf_slice(&clause)).data;
    buf_done(&clause);
}

static const char addresses_clause[] =
    "these addresses come from %s; use --cluster or --config to specify other servers";

/* Whether the file lists one of the servers in `cluster`. */
static bool lists_one_of(const struct config_file *file, const char *cluster)
{
    const char *text = (const char *)file->settings[OPTION_CLUSTER].text.data;
    char error[OPTIONS_ERROR_SIZE];
    struct address_list listed;
    struct address_list wanted;
    if (text == NULL || address_list_parse_shard(cluster, 0, &wanted, error, sizeof error) != 0) {
        return false;
    }
    for (size_t shard = 0; shard < address_list_count_shards(text) &&
                           address_list_parse_shard(text, shard, &listed, error, sizeof error) == 0;
         shard++) {
        for (size_t i = 0; i < wanted.count; i++) {
            if (address_list_find_address(&listed, wanted.at[i].address) != NULL) {
                return true;
            }
        }
    }
    return false;
}

int options_find_admin_file(struct options *options, const char *directory, char *error,
                            size_t error_size)
{
    if (options->subcommand == NULL || (options->subcommand->owner & OWNERS_CONNECTED) == 0 ||
        options_given(options, OPTION_CONFIG) || options_number(options, OPTION_HELP) != 0) {
        return 0;
    }
    struct buf text = {0};
    buf_print(&text, "%s/" OPTIONS_ADMIN_FILE, directory);
    const char *path = (const char *)option_texts_keep(&options->texts, buf_slice(&text)).data;
    buf_done(&text);
    if (!option_path_exists(path)) {
        return 0;
    }
    const char *cluster = options_string(options, OPTION_CLUSTER);
    struct config_file *file = NULL;
    const bool is_valid = config_file_read_first(path, error, error_size, &file) == 0;
    if (cluster != NULL && (file == NULL || !lists_one_of(file, cluster))) {
        config_file_free(file);
        return 0;
    }
    const bool has_members = is_valid && file->settings[OPTION_CLUSTER].line != 0;
    if (is_valid && !has_members) {
        (void)snprintf(error, error_size,
                       "%.200s has no `cluster` line; restore the file, or delete it", path);
    }
    /* Ignoring a broken file would send the requests to another cluster. */
    if (!has_members || !adopt(options, file, error, error_size)) {
        config_file_free(file);
        return KV_ERR_INVALID;
    }
    if (cluster == NULL) {
        set_found(options, addresses_clause, path);
    }
    return 0;
}

void options_find_servers(struct options *options, const char *path)
{
    if (options->subcommand == NULL ||
        (options->subcommand->owner & (OWNER_CLIENT | OWNER_CONSOLE | OWNER_UNDO)) == 0 ||
        options_given(options, OPTION_CLUSTER) || options->file != NULL ||
        options_given(options, OPTION_CONFIG) || !option_path_exists(path)) {
        return;
    }
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    if (config_file_read_first(path, error, sizeof error, &file) == 0 &&
        adopt(options, file, error, sizeof error)) {
        set_found(options, addresses_clause, path);
    } else {
        config_file_free(file);
        set_found(options, "cannot read the local server's address from its configuration: %s",
                  error);
    }
}
