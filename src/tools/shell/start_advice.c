#include "tools/shell/start_advice.h"

#include "base/memory.h"
#include "tools/common/terminal.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

static bool has_authority_key(const char *directory)
{
    struct buf key = {0};
    buf_print(&key, "%s/ca-key.pem", directory);
    buf_put_u8(&key, '\0');
    const bool exists = access((const char *)key.data, F_OK) == 0;
    buf_done(&key);
    return exists;
}

/* Returns the directory of `kvapp cert`: that of the client's CA certificate if the CA's key is
 * there, else the default. The caller frees it. */
static char *find_certificates(const char *ca)
{
    char *copy = memory_copy_string(ca == NULL ? "certs/ca.pem" : ca);
    const char *directory = dirname(copy);
    char *found = memory_copy_string(has_authority_key(directory) ? directory : "certs");
    free(copy);
    return found;
}

/* Sets the TLS options to the files that `kvapp cert` creates for the member. */
static void put_certificate_files(struct new_member *new, const char *directory)
{
    static const enum option_id ids[] = {OPTION_TLS_CA, OPTION_TLS_CERT, OPTION_TLS_KEY};
    char host[ADDRESS_SIZE_MAX];
    char name[SIGNER_NAME_SIZE];
    address_host(new->member.address, host);
    signer_name_server(host, name);
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        struct buf path = {0};
        buf_print(&path, "%s/%s%s.pem", directory, ids[i] == OPTION_TLS_CA ? "ca" : name,
                  ids[i] == OPTION_TLS_KEY ? "-key" : "");
        buf_put_u8(&path, '\0');
        option_set_put(&new->options, ids[i], (const char *)path.data);
        buf_done(&path);
    }
}

static void print_command(FILE *out, struct new_member *new, bool has_data)
{
    char data[32] = "DIR";
    if (!has_data) {
        (void)snprintf(data, sizeof data, "data%" PRIu64, new->member.id);
    }
    struct option_set options = new->options; /* borrows the values */
    struct buf flags = {0};
    options.at[OPTION_DATA_DIR] = data;
    option_set_write_flags(&options, &flags);
    (void)fprintf(out, "    kvapp server%.*s\n", (int)flags.size, (const char *)flags.data);
    buf_done(&flags);
}

static void print_lines(FILE *out, const struct new_member *new)
{
    struct buf text = {0};
    option_set_write_lines(&new->options, &text);
    buf_put_u8(&text, '\0');
    for (const char *at = (const char *)text.data; *at != '\0'; at += strcspn(at, "\n") + 1) {
        (void)fprintf(out, "    %.*s\n", (int)strcspn(at, "\n"), at);
    }
    buf_done(&text);
}

void start_advice_print(struct cli *cli, struct new_member *new, bool has_data)
{
    static const struct kvapp_client_options plain = {0};
    const struct kvapp_client_options *client =
        cli->connection == NULL ? &plain : &cli->connection->options;
    const bool has_tls = client->tls || new->options.at[OPTION_TLS] != NULL;
    FILE *out = cli->output.out;
    char *certificates = find_certificates(client->tls_ca);
    (void)fprintf(out, "node %" PRIu64 " is not connected%s%s:\n", new->member.id,
                  has_data ? "; start it with its own data directory"
                           : " yet; start it with an empty directory",
                  has_tls && !has_data ? " and a certificate from the cluster's CA" : "");
    if (has_tls && !has_data) {
        if (!has_authority_key(certificates)) {
            (void)fputs("    # Run this where the CA's key is; elsewhere it creates a new CA.\n",
                        out);
        }
        (void)fputs("    kvapp cert --dir", out);
        shell_quote_print(out, certificates);
        (void)fputs(" --cluster", out);
        shell_quote_print(out, new->member.address);
        (void)fputc('\n', out);
    }
    if (has_tls) {
        put_certificate_files(new, certificates);
    }
    print_command(out, new, has_data);
    if (has_tls) {
        put_certificate_files(new, "/etc/kvapp");
    }
    (void)fputs("As a service, it needs these lines in /etc/kvapp/kvapp.conf instead:\n", out);
    print_lines(out, new);
    if (has_data) {
        (void)fputs(
            "If it is already running, the cluster rejects it because its data directory is "
            "a different one. If the original is lost, add a server with a new id.\n",
            out);
    }
    free(certificates);
}

void start_advice_print_section(struct cli *cli, struct new_member *new)
{
    char host[ADDRESS_SIZE_MAX];
    FILE *out = cli->output.out;
    address_host(new->member.address, host);
    (void)fprintf(out,
                  "\nAdd this section to the file on %s, and start or reload kvapp there:\n\n    "
                  "[shard %u]\n",
                  host, cli->connection->options.shard);
    option_set_put(&new->options, OPTION_SHARD, NULL);
    print_lines(out, new);
    if (cli->connection->options.tls || new->options.at[OPTION_TLS] != NULL) {
        (void)fputs(
            "\nA new machine also needs tls-ca, tls-cert and tls-key before the first section. "
            "Create\nits certificate where the CA's key is:\n\n    kvapp cert --cluster",
            out);
        shell_quote_print(out, new->member.address);
        (void)fputc('\n', out);
    }
}
