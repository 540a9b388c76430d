/*
 * Writes the files that describe the command line: manual pages, completion and the example of a
 * configuration file. The build runs this program with the names of the files.
 */
#include "tools/manual/manual.h"
#include "config/config_example.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>

static const char prefix[] = "kvapp-";
static const char suffix[] = ".1";

/* Returns the subcommand of a page such as kvapp-server.1, or NULL. */
static const struct subcommand *subcommand_of(const char *name)
{
    const size_t size = strlen(name);
    const size_t around = strlen(prefix) + strlen(suffix);
    if (size <= around || strncmp(name, prefix, strlen(prefix)) != 0) {
        return NULL;
    }
    return subcommand_find(slice_of(name + strlen(prefix), size - around));
}

static bool write_file(FILE *out, const char *name)
{
    const struct subcommand *subcommand = subcommand_of(name);
    if (subcommand != NULL) {
        page_subcommand(out, subcommand);
    } else if (strcmp(name, "kvapp.1") == 0) {
        page_program(out);
    } else if (strcmp(name, "kvapp.conf.5") == 0) {
        page_configuration(out);
    } else if (strcmp(name, "kvapp.conf") == 0) {
        config_example_print(out);
    } else if (strcmp(name, "kvapp") == 0) {
        completion_bash(out);
    } else if (strcmp(name, "_kvapp") == 0) {
        completion_zsh(out);
    } else if (strcmp(name, "kvapp.fish") == 0) {
        completion_fish(out);
    } else {
        return false;
    }
    return true;
}

/* A new subcommand needs a line in the list of pages in meson.build. */
static bool every_subcommand_has_a_page(char **paths)
{
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        bool has_page = false;
        for (char **path = paths; *path != NULL; path++) {
            has_page = has_page || subcommand_of(basename(*path)) == at;
        }
        if (!has_page) {
            (void)fprintf(stderr, "add '%s' to the list in src/tools/manual/meson.build\n",
                          at->name);
            return false;
        }
    }
    return true;
}

int main(int argc, char **argv)
{
    if (argc < 2 || !every_subcommand_has_a_page(argv + 1)) {
        return EXIT_FAILURE;
    }
    for (int i = 1; i < argc; i++) {
        FILE *out = fopen(argv[i], "w");
        const bool is_written = out != NULL && write_file(out, basename(argv[i]));
        if (out == NULL || fclose(out) != 0 || !is_written) {
            (void)fprintf(stderr, "%s could not be written\n", argv[i]);
            return EXIT_FAILURE;
        }
    }
    return EXIT_SUCCESS;
}
