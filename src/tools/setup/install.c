#include "tools/setup/install.h"

#include "config/config_file.h"
#include "config/program/config_save.h"
#include "tools/common/exit_status.h"
#include "tools/setup/cluster_directory.h"
#include "tools/setup/host_list.h"

#include <unistd.h>

static void on_mistake(void *context, size_t line, const char *sentence)
{
    (void)context;
    (void)tool_error("cert", EXIT_USAGE, "standard input, line %zu: %s", line, sentence);
}

/* Returns the renewed file, or NULL after printing an error. */
static struct config_file *read_input(void)
{
    struct buf bytes = {0};
    struct config_file *file = NULL;
    if (!isatty(STDIN_FILENO)) {
        const size_t size = CONFIG_FILE_SIZE_MAX + 1;
        bytes.size = fread(buf_reserve(&bytes, size), 1, size, stdin);
    }
    const size_t mistakes =
        config_file_parse("standard input", buf_slice(&bytes), on_mistake, NULL, &file);
    buf_done(&bytes);
    if (mistakes == 0 && file->certificate_line != 0 && file->key_line != 0) {
        return file;
    }
    if (mistakes == 0) {
        (void)tool_error("cert", EXIT_USAGE,
                         "--install reads a file with certificates and a key from standard input, "
                         "as in `kvapp cert --install kvapp.conf < server-1.conf`");
    }
    config_file_free(file);
    return NULL;
}

/* Returns the address of a server's file, or the user of a client's. */
static const char *owner_of(const struct config_file *file)
{
    const struct slice text =
        file->is_for_client ? file->settings[OPTION_USER].text : cluster_file_address(file);
    return text.data == NULL ? NULL : (const char *)text.data;
}

static bool have_same_owner(const struct config_file *one, const struct config_file *other)
{
    return one->is_for_client == other->is_for_client && owner_of(one) != NULL &&
           owner_of(other) != NULL &&
           (one->is_for_client ? strcmp(owner_of(one), owner_of(other)) == 0
                               : host_is_same(owner_of(one), owner_of(other)));
}

static int install(const struct config_file *renewed, const struct config_file *target)
{
    if (target->key_line == 0) {
        return tool_error("cert", EXIT_FAILED, "%s embeds no certificate, so nothing was changed",
                          target->path);
    }
    if (!have_same_owner(renewed, target)) {
        return tool_error("cert", EXIT_FAILED,
                          "the certificate is for %s, but %s is for %s, so nothing was changed",
                          owner_of(renewed) == NULL ? "no host" : owner_of(renewed), target->path,
                          owner_of(target) == NULL ? "no host" : owner_of(target));
    }
    char error[OPTIONS_ERROR_SIZE];
    struct buf blocks = {0};
    struct buf text = {0};
    config_copy_blocks(buf_slice(&renewed->text), &blocks);
    config_edit_blocks(buf_slice(&target->text), buf_slice(&blocks), &text);
    const int err = config_save_text(target->path, buf_slice(&text), error, sizeof error);
    buf_done(&blocks);
    buf_done(&text);
    if (err != 0) {
        return tool_error("cert", EXIT_FAILED, "%s", error);
    }
    (void)printf("Installed the certificates of %s in %s.\n", owner_of(target), target->path);
    return EXIT_DONE;
}

int install_main(const struct options *options)
{
    if (options->argument_count > 0 || options_typed(options, OPTION_CLUSTER) ||
        options_given(options, OPTION_RENEW) || options_given(options, OPTION_NAMES)) {
        return tool_error("cert", EXIT_USAGE, "--install issues no certificates; use it alone");
    }
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *target = NULL;
    struct config_file *renewed = read_input();
    int exit_status = EXIT_USAGE;
    if (renewed != NULL) {
        const char *path = options_string(options, OPTION_INSTALL);
        exit_status = config_file_read_first(path, error, sizeof error, &target) == 0
                          ? install(renewed, target)
                          : tool_error("cert", EXIT_FAILED, "%s", error);
    }
    config_file_free(renewed);
    config_file_free(target);
    return exit_status;
}
