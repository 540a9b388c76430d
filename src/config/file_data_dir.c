/*
 * The data directory that follows from where a server's configuration file is:
 *
 *     /etc/kvapp/kvapp.conf   /var/lib/kvapp         DIR/kvapp.conf   DIR/data
 *     /etc/kvapp/NAME.conf    /var/lib/kvapp-NAME    DIR/NAME.conf    DIR/data-NAME
 *
 * It depends on neither the working directory nor the user, so the server and the tools agree on it
 * wherever they are started. `data-dir = auto` selects it. The left column, which is that of the
 * package's services, also applies to a file that has lost its data-dir line.
 */
#include "config/config_file.h"
#include "config/options_internal.h"

#include <limits.h>
#include <stdlib.h>

/* Returns `stem` for kvapp.conf, and `stem`-NAME for NAME.conf. */
static struct slice name_after(struct config_file *file, const char *stem, const char *name)
{
    const char *dot = strrchr(name, '.');
    const size_t size =
        dot != NULL && strcmp(dot, ".conf") == 0 ? (size_t)(dot - name) : strlen(name);
    struct buf path = {0};
    buf_print(&path, "%s", stem);
    if (strcmp(name, "kvapp.conf") != 0) {
        buf_print(&path, "-%.*s", (int)size, name);
    }
    const struct slice kept = option_texts_keep(&file->texts, buf_slice(&path));
    buf_done(&path);
    return kept;
}

/* Returns the data directory of the service that reads `path`, or an empty slice. */
static struct slice of_service(struct config_file *file, const char *path)
{
    static const char directory[] = "/etc/kvapp/";
    const char *dot = strrchr(path, '.');
    return strncmp(path, directory, strlen(directory)) == 0 && dot != NULL &&
                   strcmp(dot, ".conf") == 0
               ? name_after(file, "/var/lib/kvapp", path + strlen(directory))
               : slice_of(NULL, 0);
}

/* Returns an empty slice if the file is in no directory, as a pipe is. */
static struct slice of_real_path(struct config_file *file)
{
    char path[PATH_MAX];
    if (realpath(file->path, path) == NULL) {
        return slice_of(NULL, 0);
    }
    const struct slice service = of_service(file, path);
    const char *name = strrchr(path, '/') + 1;
    char stem[PATH_MAX + sizeof "data"];
    (void)snprintf(stem, sizeof stem, "%.*sdata", (int)(name - path), path);
    return service.size > 0 ? service : name_after(file, stem, name);
}

void config_file_find_data_dir(struct config_file *file)
{
    const struct slice service = of_service(file, file->path);
    /* A server that has its data in ./data keeps it. */
    if (service.size > 0 && option_path_exists((const char *)service.data) &&
        !option_path_exists(option_table[OPTION_DATA_DIR].initial)) {
        file->service_data = service;
    }
    /* So does one with data in ./auto, which is what the line means up to version 0.7. */
    struct config_setting *setting = &file->settings[OPTION_DATA_DIR];
    if (!slice_equal(setting->text, slice_of_string(CONFIG_AUTO_DATA_DIR)) ||
        option_path_exists(CONFIG_AUTO_DATA_DIR "/IDENTITY")) {
        return;
    }
    const struct slice found = service.size > 0 ? service : of_real_path(file);
    if (found.size > 0) {
        setting->text = found;
        file->has_auto_data_dir = true;
        file->service_data = service;
    }
}
