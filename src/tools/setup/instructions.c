#include "tools/setup/instructions.h"

#include "base/escape.h"
#include "base/version.h"
#include "io/address.h"
#include "tools/common/terminal.h"

#include <limits.h>
#include <stdlib.h>

bool instructions_find_shared_machine(const struct listed_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < i; j++) {
            if (host_is_same(members[i].address, members[j].address)) {
                return true;
            }
        }
    }
    return false;
}

static size_t count_remote(const struct server_list *servers)
{
    size_t count = 0;
    for (size_t i = 0; i < servers->count; i++) {
        count += !address_is_loopback(servers->at[i].address);
    }
    return count;
}

static bool have_own_machines(const struct instructions *instructions)
{
    return !instructions->share_machines &&
           count_remote(&instructions->servers) == instructions->servers.count;
}

static void print_joins(const struct instructions *instructions)
{
    const struct server_list *servers = &instructions->servers;
    if (count_remote(servers) == 0) {
        return;
    }
    (void)fprintf(instructions->out, "\nInstall %s:\n\n",
                  servers->count == 1 ? "the file on its machine" : "each file on its machine");
    for (size_t i = 0; i < servers->count; i++) {
        char host[ADDRESS_SIZE_MAX];
        char path[CLUSTER_FILE_SIZE];
        if (address_is_loopback(servers->at[i].address)) {
            continue;
        }
        address_host(servers->at[i].address, host);
        (void)cluster_directory_server_path(instructions->directory, servers->at[i].id, path);
        (void)fputs("    ssh", instructions->out);
        shell_quote_print(instructions->out, host);
        (void)fputs(" kvapp join", instructions->out);
        if (!have_own_machines(instructions)) {
            shell_quote_print(instructions->out, strrchr(path, '/') + 1);
        }
        (void)fputs(" <", instructions->out);
        shell_quote_print_path(instructions->out, path);
        (void)fputc('\n', instructions->out);
    }
}

static void print_start_of_each(const struct instructions *instructions)
{
    const struct server_list *servers = &instructions->servers;
    (void)fprintf(instructions->out, "\nStart %s:\n\n",
                  servers->count == 1 ? "the server" : "each server");
    for (size_t i = 0; i < servers->count; i++) {
        char path[CLUSTER_FILE_SIZE];
        (void)cluster_directory_server_path(instructions->directory, servers->at[i].id, path);
        (void)fputs("    kvapp server --config", instructions->out);
        shell_quote_print(instructions->out, address_is_loopback(servers->at[i].address)
                                                 ? path
                                                 : strrchr(path, '/') + 1);
        (void)fputc('\n', instructions->out);
    }
}

/* The image listens on port 8080 unless this variable is cleared. */
static const char *container_listen_option(const struct instructions *instructions)
{
    const struct server_list *servers = &instructions->servers;
    for (size_t i = 0; i < servers->count; i++) {
        if (instructions->has_shards ||
            strcmp(strrchr(servers->at[i].address, ':'), ADDRESS_DEFAULT_PORT) != 0) {
            return " --env KVAPP_LISTEN=";
        }
    }
    return "";
}

static const char *data_dir_clause(const char *data_dir)
{
    return strcmp(data_dir, CONFIG_AUTO_DATA_DIR) == 0
               ? ", which keeps its data in the directory `data` next to the file"
               : "";
}

void instructions_print_start(const struct instructions *instructions)
{
    print_joins(instructions);
    if (instructions->restores && have_own_machines(instructions)) {
        (void)fputs("\nCopy the same backup to each server, and restore it there. docs/BACKUP.md\n"
                    "has the commands for the Debian package:\n\n"
                    "    kvapp restore BACKUP --config kvapp.conf\n",
                    instructions->out);
    } else if (instructions->restores) {
        (void)fputs(
            "\nRestore the same backup for each server, with the file that it starts with:\n\n"
            "    kvapp restore BACKUP --config FILE\n",
            instructions->out);
    }
    if (!have_own_machines(instructions)) {
        print_start_of_each(instructions);
        return;
    }
    (void)fprintf(
        instructions->out,
        "\nStart kvapp on %s in one of three ways.\n"
        "With the binary%s:\n\n"
        "    kvapp server --config kvapp.conf\n\n"
        "With the Debian package, run `sudo kvapp join` instead, which %s.\n\n"
        "In a container:\n\n"
        "    sudo install -d -o 65532 /etc/kvapp\n"
        "    sudo install -o 65532 -m 600 kvapp.conf /etc/kvapp/\n"
        "    docker run --detach --name kvapp --restart unless-stopped --network host \\\n"
        "        --volume /etc/kvapp:/etc/kvapp --volume kvapp:/data%s \\\n"
        "        --env KVAPP_CONFIG=/etc/kvapp/kvapp.conf kvapp:%s\n",
        instructions->servers.count == 1 ? "that machine" : "each machine",
        data_dir_clause(instructions->data_dir),
        instructions->restores ? "prints the next steps" : "also starts the service",
        container_listen_option(instructions), KVAPP_VERSION);
}

void instructions_print_update(const struct instructions *instructions)
{
    const struct server_list *servers = &instructions->servers;
    FILE *out = instructions->out;
    if (count_remote(servers) == 0) {
        (void)fputs("\nServers that use these files switch within seconds. To update a copy, run\n"
                    "`kvapp cert --install COPY < FILE`.\n",
                    out);
        return;
    }
    (void)fputs("\nInstall the new keys on the machines, which switch within seconds:\n\n", out);
    for (size_t i = 0; i < servers->count; i++) {
        char host[ADDRESS_SIZE_MAX];
        char path[CLUSTER_FILE_SIZE];
        address_host(servers->at[i].address, host);
        (void)cluster_directory_server_path(instructions->directory, servers->at[i].id, path);
        (void)fputs("    ssh", out);
        shell_quote_print(out, host);
        (void)fprintf(out, " kvapp cert --install %s <",
                      have_own_machines(instructions) ? "kvapp.conf" : strrchr(path, '/') + 1);
        shell_quote_print(out, path);
        (void)fputc('\n', out);
    }
    (void)fputs(
        "\nWith the Debian package or a container, the command after the host is one of:\n\n"
        "    sudo kvapp cert --install /etc/kvapp/kvapp.conf\n"
        "    docker exec -i kvapp kvapp cert --install /etc/kvapp/kvapp.conf\n",
        out);
}

/* Whether tools find the administrator's file in the present environment. */
static bool is_found(const char *admin_path)
{
    const char *variable = getenv(option_table[OPTION_CONFIG].environment);
    char found[CLUSTER_PATH_SIZE];
    char paths[2][PATH_MAX];
    const bool exists = variable != NULL && variable[0] != '\0'
                            ? cluster_directory_find(variable, found)
                            : cluster_directory_find_default(found);
    return exists && realpath(found, paths[0]) != NULL &&
           cluster_directory_find(admin_path, paths[1]) && strcmp(paths[0], paths[1]) == 0;
}

void instructions_print_environment(const struct instructions *instructions)
{
    char path[CLUSTER_FILE_SIZE];
    char absolute[PATH_MAX];
    cluster_directory_admin_path(instructions->directory, path);
    if (!is_found(path) && realpath(path, absolute) != NULL) {
        struct buf word = {0};
        escape_shell_word(absolute, &word);
        (void)fprintf(instructions->out, "    export KVAPP_CONFIG=%.*s\n", (int)word.size,
                      (const char *)word.data);
        buf_done(&word);
    }
}
