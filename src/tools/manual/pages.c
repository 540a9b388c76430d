/* The manual pages of kvapp. */
#include "tools/manual/manual.h"

#include "base/version.h"
#include "config/config_file.h"
#include "tools/shell/commands.h"
#include "tools/shell/commands_member.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

static const char exit_status_mark[] = "Exit status: ";

/* ---- roff ---- */

/* Text for manual pages: man(7). */

/* A plain - is a hyphen, which nobody can copy into a command line. */
static const char *escape(char c)
{
    switch (c) {
    case '\\':
        return "\\e";
    case '-':
        return "\\-";
    case '\'':
        return "\\(aq";
    case '^':
        return "\\(ha";
    case '~':
        return "\\(ti";
    default:
        return NULL;
    }
}

static void put(FILE *out, char c, bool begins_line)
{
    if (begins_line && c == '.') {
        (void)fputs("\\&", out); /* A line that begins with a dot is a command. */
    }
    const char *escaped = escape(c);
    if (escaped != NULL) {
        (void)fputs(escaped, out);
    } else {
        (void)fputc(c, out);
    }
}

/* Prints text without a trailing newline. Text between backquotes becomes bold. */
static void roff_text(FILE *out, const char *text, size_t size)
{
    bool is_bold = false;
    for (size_t i = 0; i < size; i++) {
        if (text[i] == '`') {
            is_bold = !is_bold;
            (void)fputs(is_bold ? "\\fB" : "\\fP", out);
        } else {
            put(out, text[i], i == 0 || text[i - 1] == '\n');
        }
    }
}

static void roff_string(FILE *out, const char *text)
{
    roff_text(out, text, strlen(text));
}

/* Prints lines unchanged. */
static void roff_verbatim(FILE *out, const char *text, size_t size)
{
    (void)fputs(".PP\n.EX\n", out);
    for (size_t i = 0; i < size; i++) {
        put(out, text[i], i == 0 || text[i - 1] == '\n');
    }
    (void)fputs(size > 0 && text[size - 1] != '\n' ? "\n.EE\n" : ".EE\n", out);
}

/* Returns the size of the paragraph at the beginning of the text. */
static size_t paragraph_size(const char *text, size_t size)
{
    const char *end = memmem(text, size, "\n\n", 2);
    return end == NULL ? size : (size_t)(end - text) + 1;
}

/* Prints paragraphs that are separated by empty lines, and ends each with a newline. Lines that
 * begin with a space are printed unchanged. */
static void roff_paragraphs(FILE *out, const char *text, size_t size)
{
    while (size > 0) {
        const size_t paragraph = paragraph_size(text, size);
        if (text[0] == ' ') {
            roff_verbatim(out, text, paragraph);
        } else if (text[0] != '\n') {
            (void)fputs(".PP\n", out);
            roff_text(out, text, paragraph);
            (void)fputs(text[paragraph - 1] == '\n' ? "" : "\n", out);
        }
        text += paragraph;
        size -= paragraph;
        while (size > 0 && text[0] == '\n') {
            text++;
            size--;
        }
    }
}

/* ---- parts of a page ---- */

static void print_title(FILE *out, const char *name, int section, const char *summary)
{
    (void)fputs(".TH ", out);
    for (const char *at = name; *at != '\0'; at++) {
        (void)fputc(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at, out);
    }
    (void)fprintf(out, " %d \"\" \"kvapp %s\" \"kvapp manual\"\n.SH NAME\n", section,
                  KVAPP_VERSION);
    roff_string(out, name);
    (void)fputs(" \\- ", out);
    roff_string(out, summary);
    (void)fputc('\n', out);
}

/* ---- options ---- */

static void print_explanation(FILE *out, const struct option *option, enum option_owner owner)
{
    roff_string(out, option_help(option, owner));
    char range[256];
    option_write_range(option, range, sizeof range);
    if (range[0] != '\0' && (option->gathered & owner) == 0) {
        (void)fputs("\n[", out);
        roff_string(out, range);
        (void)fputc(']', out);
    }
    (void)fputc('\n', out);
}

typedef void option_printer(FILE *out, const struct option *option, enum option_owner owner);

static void print_flag(FILE *out, const struct option *option, enum option_owner owner)
{
    (void)fputs(".TP\n", out);
    if (option->letter != '\0') {
        (void)fprintf(out, "\\fB\\-%c\\fP, ", option->letter);
    }
    (void)fputs("\\fB\\-\\-", out);
    roff_string(out, option->name);
    (void)fputs("\\fP", out);
    if (option->value_name != NULL) {
        (void)fputs(" \\fI", out);
        roff_string(out, option->value_name);
        (void)fputs("\\fP", out);
    }
    (void)fputc('\n', out);
    print_explanation(out, option, owner);
}

static void print_setting(FILE *out, const struct option *option, enum option_owner owner)
{
    (void)fputs(".TP\n\\fB", out);
    roff_string(out, option->name);
    (void)fputs("\\fP = \\fI", out);
    roff_string(out, option->value_name == NULL ? "yes|no" : option->value_name);
    (void)fputs("\\fP\n", out);
    print_explanation(out, option, owner);
}

static bool is_of_server(const struct option *option)
{
    return (option->owners & OWNER_SERVER) != 0;
}

static void print_groups(FILE *out, option_filter_fn filter, option_printer *print)
{
    for (enum option_group group = 0; group < OPTION_GROUPS; group++) {
        size_t count = 0;
        for (const struct option *option = option_table; option < option_table + OPTION_COUNT;
             option++) {
            if (!filter(option) || option->group != group) {
                continue;
            }
            if (count++ == 0) {
                (void)fprintf(out, ".SS %s\n", option_group_title(group));
            }
            print(out, option, OWNER_SERVER);
        }
    }
}

static void print_options(FILE *out, enum option_owner owner)
{
    if (owner == OWNER_SERVER) {
        print_groups(out, is_of_server, print_flag);
        return;
    }
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if ((option_table[i].owners & owner) != 0) {
            print_flag(out, &option_table[i], owner);
        }
    }
}

/* ---- the commands of kvapp client ---- */

static void print_member_commands(FILE *out)
{
    char *text = NULL;
    size_t size = 0;
    FILE *help = open_memstream(&text, &size);
    commands_member_print_help(help);
    (void)fclose(help);
    roff_verbatim(out, text, size);
    free(text);
}

static void print_commands(FILE *out)
{
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    (void)fputs(".SH COMMANDS\n", out);
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        (void)fputs(".SS ", out);
        roff_string(out, command->name);
        (void)fputc(' ', out);
        roff_string(out, command->arguments);
        (void)fputc('\n', out);
        roff_string(out, command->help);
        (void)fputs(".\n", out);
        if (command->details != NULL) {
            roff_paragraphs(out, command->details, strlen(command->details));
        }
        if (command->complexity != NULL) {
            (void)fprintf(out, "Time: %s.\n", command->complexity);
        }
        if (command->run == commands_member_run) {
            print_member_commands(out);
        }
        if (command->options != OWNER_NOBODY) {
            print_options(out, command->options);
        }
    }
}

/* ---- pages ---- */

void page_subcommand(FILE *out, const struct subcommand *subcommand)
{
    char name[64];
    (void)snprintf(name, sizeof name, "kvapp-%s", subcommand->name);
    print_title(out, name, 1, subcommand->summary);
    (void)fprintf(out, ".SH SYNOPSIS\n\\fBkvapp %s\\fP [\\fIoptions\\fP]", subcommand->name);
    roff_string(out, subcommand->usage);
    (void)fputs("\n.SH DESCRIPTION\n", out);
    const char *status = strstr(subcommand->about, exit_status_mark);
    const size_t size =
        status == NULL ? strlen(subcommand->about) : (size_t)(status - subcommand->about);
    roff_paragraphs(out, subcommand->about, size);
    if (subcommand->owner == OWNER_CLIENT) {
        print_commands(out);
    }
    (void)fputs(".SH OPTIONS\n", out);
    print_options(out, subcommand->owner);
    if (status != NULL) {
        (void)fputs(".SH EXIT STATUS\n", out);
        status += strlen(exit_status_mark);
        roff_paragraphs(out, status, strlen(status));
    }
    (void)fputs(".SH SEE ALSO\n\\fBkvapp\\fP(1), \\fBkvapp.conf\\fP(5)\n", out);
}

void page_program(FILE *out)
{
    print_title(out, "kvapp", 1, "a replicated key-value store for Redis and etcd clients");
    (void)fputs(".SH SYNOPSIS\n"
                "\\fBkvapp\\fP \\fIsubcommand\\fP [\\fIoptions\\fP]\n"
                ".SH DESCRIPTION\n"
                "Every server in a cluster stores all keys and values. The cluster is available\n"
                "as long as a majority is up. Each subcommand has its own page:\n",
                out);
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        (void)fprintf(out, ".TP\n\\fBkvapp\\-%s\\fP(1)\n", at->name);
        roff_string(out, at->summary);
        (void)fputc('\n', out);
    }
    (void)fputs(".SH OPTIONS\n", out);
    print_options(out, OWNER_PROGRAM);
    (void)fputs(".SH ENVIRONMENT\n"
                "Most options can also be set in the environment, such as \\-\\-data\\-dir with\n"
                "KVAPP_DATA_DIR. The page of each subcommand lists these variables. The command\n"
                "line overrides them.\n"
                ".SH SEE ALSO\n"
                "\\fBkvapp.conf\\fP(5)\n",
                out);
}

void page_configuration(FILE *out)
{
    print_title(out, "kvapp.conf", 5, "configuration file for kvapp server");
    (void)fputs(".SH SYNOPSIS\n"
                "\\fBkvapp server \\-\\-config\\fP \\fI/etc/kvapp/kvapp.conf\\fP\n"
                ".SH DESCRIPTION\n"
                "Each line of the file sets one option. The environment and the command line of\n"
                "the server override it. \\fBkvapp config check\\fP \\fIFILE\\fP reports errors.\n",
                out);
    static const char example[] = "    # A comment.\n"
                                  "    bind = 10.0.0.1:8080\n"
                                  "    data-dir = \"/srv/kvapp data\"   # Quotes keep spaces.\n"
                                  "    memory-max = 512M\n"
                                  "    verbose = yes\n";
    roff_verbatim(out, example, strlen(example));
    (void)fputs(".SH OPTIONS\n", out);
    print_groups(out, config_file_has, print_setting);
    (void)fputs(".SH FILES\n\\fI/etc/kvapp/kvapp.conf\\fP is the file that the service reads.\n"
                "In it, the default of \\fBdata\\-dir\\fP is \\fI/var/lib/kvapp\\fP.\n"
                ".SH SEE ALSO\n\\fBkvapp\\-server\\fP(1), \\fBkvapp\\-config\\fP(1)\n",
                out);
}
