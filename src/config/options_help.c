/* Prints the help from the tables that the parser uses, so that both always agree. */
#include "config/options_internal.h"
#include "config/wrap.h"

#include <stdio.h>

enum { HELP_COLUMN = 31 }; /* the column of the help texts */

/* Help leaves out a maximum that no value reaches in practice. */
#define UNLIMITED (INT64_MAX / 100)

enum { CHOICES_WIDTH_MAX = 45 };

void option_write_range(const struct option *option, char *out, size_t out_size)
{
    bool is_number =
        option->type == OPTION_U64 || option->type == OPTION_MS || option->type == OPTION_BYTES;
    size_t used = 0;
    out[0] = '\0';
    if (option->initial != NULL && !option->tells_default) {
        used += (size_t)snprintf(out, out_size, "default %s", option->initial);
    }
    if (is_number && option->max >= UNLIMITED) {
        used += option->min == 0
                    ? 0
                    : (size_t)snprintf(out + used, out_size - used, "%s%llu or more",
                                       used > 0 ? "; " : "", (unsigned long long)option->min);
    } else if (is_number) {
        char min[NUMBER_TEXT_SIZE];
        char max[NUMBER_TEXT_SIZE];
        option_write_number(option, option->min, min);
        option_write_number(option, option->max, max);
        used += (size_t)snprintf(out + used, out_size - used, "%s%s%s%s..%s", used > 0 ? "; " : "",
                                 option->off == NULL ? "" : option->off,
                                 option->off == NULL ? "" : ", ", min, max);
    } else if (option->type == OPTION_ENUM) {
        /* A list that is wider than the column gets spaces, at which it can be wrapped. */
        const char *between = strlen(option->choices) > CHOICES_WIDTH_MAX ? " | " : "|";
        const char *before = used > 0 ? "; " : "";
        for (const char *at = option->choices; *at != '\0'; before = between) {
            const size_t size = strcspn(at, "|");
            used += (size_t)snprintf(out + used, out_size - used, "%s%.*s", before, (int)size, at);
            at += size + (at[size] == '|');
        }
    }
    if (option->environment != NULL) {
        (void)snprintf(out + used, out_size - used, "%s$%s", used > 0 ? "; " : "",
                       option->environment);
    }
}

const char *option_help(const struct option *option, enum option_owner owner)
{
    return (option->other_owners & owner) != 0 ? option->other_help : option->help;
}

static void print_option(FILE *out, const struct option *option, enum option_owner owner)
{
    char letter[8] = "    ";
    if (option->letter != '\0') {
        (void)snprintf(letter, sizeof letter, "-%c, ", option->letter);
    }
    int column =
        fprintf(out, "  %s--%s%s%s", letter, option->name, option->value_name == NULL ? "" : " ",
                option->value_name == NULL ? "" : option->value_name);
    if (column >= HELP_COLUMN) {
        (void)fprintf(out, "\n");
        column = 0;
    }
    (void)fprintf(out, "%*s", HELP_COLUMN - column, "");
    size_t at = wrap_text(out, option_help(option, owner), HELP_COLUMN, HELP_COLUMN);
    char range[256];
    option_write_range(option, range, sizeof range);
    /* No default is shown for an argument, or for a server's option that a command reuses. */
    bool is_argument = (option->gathered & owner) != 0 ||
                       (option->environment != NULL && (owner & OWNERS_OF_COMMANDS) != 0);
    if (range[0] != '\0' && !is_argument) {
        char bracketed[260];
        (void)snprintf(bracketed, sizeof bracketed, "[%s]", range);
        (void)wrap_text(out, bracketed, at, HELP_COLUMN);
    }
    (void)fprintf(out, "\n");
}

static void print_time_format(FILE *out)
{
    (void)fputs("\nMS is a duration in milliseconds, or with a unit: 250ms, 60s, 5m, 2h.\n", out);
}

void options_print_list(FILE *out, enum option_owner owner)
{
    bool has_ms = false;
    for (const struct option *option = option_table; option < option_table + OPTION_COUNT;
         option++) {
        if ((option->owners & owner) != 0) {
            has_ms = has_ms || option->type == OPTION_MS;
            print_option(out, option, owner);
        }
    }
    if (has_ms) {
        print_time_format(out);
    }
}

const char *option_group_title(enum option_group group)
{
    static const char *const titles[OPTION_GROUPS] = {
        [GROUP_COMMON] = "Common options",
        [GROUP_CLUSTER] = "Cluster and network",
        [GROUP_SECURITY] = "Security",
        [GROUP_MEMORY] = "Memory and cache",
        [GROUP_REDIS] = "Redis clients",
        [GROUP_ETCD] = "etcd clients",
        [GROUP_MONITORING] = "Web console, monitoring and logs",
        [GROUP_STORAGE] = "Storage",
        [GROUP_TIMING] = "Timing",
    };
    return titles[group];
}

static void print_server_options(FILE *out)
{
    for (enum option_group group = 0; group < OPTION_GROUPS; group++) {
        size_t count = 0;
        for (const struct option *option = option_table; option < option_table + OPTION_COUNT;
             option++) {
            if ((option->owners & OWNER_SERVER) == 0 || option->group != group) {
                continue;
            }
            if (count++ == 0) {
                (void)fprintf(out, "\n%s:\n", option_group_title(group));
            }
            print_option(out, option, OWNER_SERVER);
        }
    }
    print_time_format(out);
}

static void print_subcommand(FILE *out, const char *usage, const char *summary)
{
    int column = fprintf(out, "  kvapp %-*s ", HELP_COLUMN - 9, usage);
    if (column > HELP_COLUMN) {
        (void)fprintf(out, "\n%*s", HELP_COLUMN, "");
    }
    (void)wrap_text(out, summary, HELP_COLUMN, HELP_COLUMN);
    (void)fputc('\n', out);
}

void options_print_overview(FILE *out)
{
    (void)fprintf(out,
                  "kvapp is a key-value store for Redis and etcd clients. It replicates its data\n"
                  "with Raft, and never loses an acknowledged write. After `kvapp server`, both\n"
                  "redis-cli -p 9080 and etcdctl --endpoints 127.0.0.1:9080 work.\n\n"
                  "Usage:\n");
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        char usage[64];
        (void)snprintf(usage, sizeof usage, "%s%s", at->name, at->usage);
        print_subcommand(out, usage, at->summary);
    }
    print_subcommand(out, "help [subcommand]", "show this help, or the help of a subcommand");
    (void)fprintf(out, "\nOptions:\n");
    options_print_list(out, OWNER_PROGRAM);
    (void)fprintf(out, "\n\"kvapp help server\" lists the options of the server, and so on.\n"
                       "Most options can also be set in the environment, such as --data-dir with\n"
                       "KVAPP_DATA_DIR.\n");
}

void options_print_about(FILE *out, const struct subcommand *subcommand)
{
    (void)fprintf(out, "Usage: kvapp %s [options]%s\n\n", subcommand->name, subcommand->usage);
    wrap_paragraphs(out, subcommand->about);
}

void options_print_help(FILE *out, const struct subcommand *subcommand)
{
    options_print_about(out, subcommand);
    if (subcommand->owner == OWNER_SERVER) {
        print_server_options(out);
        return;
    }
    (void)fprintf(out, "\nOptions:\n");
    options_print_list(out, subcommand->owner);
}
