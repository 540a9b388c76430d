/* Completion for zsh and fish, which show an explanation next to each word. */
#include "tools/manual/completion.h"

#include "tools/shell/commands.h"

#include <string.h>

/* Prints the first sentence of a text inside single quotes. `special` are the characters that the
 * shell's completion needs a backslash for. */
static void print_summary(FILE *out, const char *text, const char *special)
{
    for (; *text != '\0' && strncmp(text, ". ", 2) != 0; text++) {
        if (*text == '\'') {
            (void)fputs("'\\''", out);
        } else if (*text == '.' && text[1] == '\0') {
            return;
        } else {
            (void)fprintf(out, "%s%c", strchr(special, *text) == NULL ? "" : "\\", *text);
        }
    }
}

/* ---- zsh ---- */

static const char zsh_special[] = ":[]\\";

static void print_zsh_options(FILE *out, unsigned owners, enum option_owner owner)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option *option = &option_table[i];
        if ((option->owners & owners) == 0) {
            continue;
        }
        (void)fprintf(out, " \\\n            '--%s%s[", option->name,
                      option->value_name == NULL ? "" : "=");
        print_summary(out, option_help(option, owner), zsh_special);
        (void)fputc(']', out);
        if (option->type == OPTION_ENUM) {
            (void)fprintf(out, ":%s:(", option->value_name);
            completion_print_choices(out, option->choices);
            (void)fputc(')', out);
        } else if (option->value_name != NULL) {
            const bool is_file = completion_names_file(option->value_name);
            (void)fprintf(out, ":%s:%s", option->value_name, is_file ? "_files" : "");
        }
        (void)fputc('\'', out);
    }
}

void completion_zsh(FILE *out)
{
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    (void)fputs("#compdef kvapp\n"
                "# Completion of kvapp, generated from its tables of options and commands.\n"
                "local context state state_descr line\n"
                "typeset -A opt_args\n"
                "local -a subcommands=(\n",
                out);
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        (void)fprintf(out, "    '%s:", at->name);
        print_summary(out, at->summary, zsh_special);
        (void)fputs("'\n", out);
    }
    (void)fputs(")\nlocal -a commands=(\n", out);
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        (void)fprintf(out, "    '%s:", command->name);
        print_summary(out, command->help, zsh_special);
        (void)fputs("'\n", out);
    }
    (void)fputs(")\n_arguments -C '1: :->subcommand' '*:: :->rest'\n"
                "case $state in\n"
                "subcommand) _describe subcommand subcommands ;;\n"
                "rest)\n"
                "    case $words[1] in\n",
                out);
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        const bool is_client = at->owner == OWNER_CLIENT;
        (void)fprintf(out, "    %s)\n        _arguments", at->name);
        print_zsh_options(out, at->owner | (is_client ? (unsigned)OWNERS_OF_COMMANDS : 0),
                          at->owner);
        (void)fputs(is_client ? " \\\n            '1: :{_describe command commands}'" : "", out);
        (void)fputs(completion_names_file(at->usage) ? " \\\n            '*: :_files'" : "", out);
        (void)fputs("\n        ;;\n", out);
    }
    (void)fputs("    esac\n    ;;\nesac\n", out);
}

/* ---- fish ---- */

static void print_fish_option(FILE *out, const char *condition, const struct option *option,
                              enum option_owner owner)
{
    (void)fprintf(out, "complete -c kvapp -n '%s' -l %s", condition, option->name);
    if (option->type == OPTION_ENUM) {
        (void)fputs(" -x -a '", out);
        completion_print_choices(out, option->choices);
        (void)fputc('\'', out);
    } else if (option->value_name != NULL) {
        (void)fputs(completion_names_file(option->value_name) ? " -r -F" : " -x", out);
    }
    (void)fputs(" -d '", out);
    print_summary(out, option_help(option, owner), "\\");
    (void)fputs("'\n", out);
}

static void print_fish_word(FILE *out, const char *condition, const char *word, const char *text)
{
    (void)fprintf(out, "complete -c kvapp -n '%s' -a %s -d '", condition, word);
    print_summary(out, text, "\\");
    (void)fputs("'\n", out);
}

static void print_fish_options(FILE *out, const char *name, enum option_owner owner)
{
    char condition[64];
    (void)snprintf(condition, sizeof condition, "__fish_seen_subcommand_from %s", name);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if ((option_table[i].owners & owner) != 0) {
            print_fish_option(out, condition, &option_table[i], owner);
        }
    }
}

void completion_fish(FILE *out)
{
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    (void)fputs("# Completion of kvapp, generated from its tables of options and commands.\n"
                "complete -c kvapp -f\n",
                out);
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        print_fish_word(out, "__fish_use_subcommand", at->name, at->summary);
        print_fish_options(out, at->name, at->owner);
        if (completion_names_file(at->usage)) {
            (void)fprintf(out, "complete -c kvapp -n '__fish_seen_subcommand_from %s' -F\n",
                          at->name);
        }
    }
    (void)fputs("set -l commands", out);
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        (void)fprintf(out, " %s", command->name);
    }
    (void)fputc('\n', out);
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        (void)fprintf(out,
                      "complete -c kvapp -n \"__fish_seen_subcommand_from client; and not "
                      "__fish_seen_subcommand_from $commands\" -a %s -d '",
                      command->name);
        print_summary(out, command->help, "\\");
        (void)fputs("'\n", out);
        if (command->options != OWNER_NOBODY) {
            print_fish_options(out, command->name, command->options);
        }
    }
}
