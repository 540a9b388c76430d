/*
 * The script consists of fixed code and of `case` lists generated from the tables. $typed holds the
 * non-option words before the cursor, such as "client put".
 */
#include "tools/manual/manual.h"

#include "tools/shell/commands.h"

#include <string.h>

static const char head[] =
    "# Completion of kvapp, generated from its tables of options and commands.\n"
    "_kvapp()\n"
    "{\n"
    "    local current=$2 previous=${COMP_WORDS[COMP_CWORD - 1]} typed='' offered='' options='' i\n"
    "    # Bash takes --reads=lease for three words.\n"
    "    if [[ $current == = ]]; then\n"
    "        current=''\n"
    "    elif [[ $previous == = ]]; then\n"
    "        previous=${COMP_WORDS[COMP_CWORD - 2]}\n"
    "    fi\n"
    "    COMPREPLY=()\n";

/* Nothing is offered behind an option whose value can be anything. */
static const char find_words[] = "    [[ $valued != *\" $previous \"* ]] || return\n"
                                 "    for ((i = 1; i < COMP_CWORD; i++)); do\n"
                                 "        if [[ $valued == *\" ${COMP_WORDS[i]} \"* ]]; then\n"
                                 "            [[ ${COMP_WORDS[i + 1]} != = ]] || ((i++))\n"
                                 "            ((i++))\n"
                                 "        elif [[ ${COMP_WORDS[i]} != -* ]]; then\n"
                                 "            typed+=\"${typed:+ }${COMP_WORDS[i]}\"\n"
                                 "        fi\n"
                                 "    done\n";

static const char offer_words[] =
    "    if [[ $current == -* ]]; then\n"
    "        compopt +o default\n"
    "        offered=$options\n"
    "    fi\n"
    "    mapfile -t COMPREPLY < <(compgen -W \"$offered\" -- \"$current\")\n"
    "}\n"
    "complete -F _kvapp kvapp\n";

/* Whether a placeholder such as FILE stands for a path. */
static bool completion_names_file(const char *placeholder)
{
    return strstr(placeholder, "FILE") != NULL || strstr(placeholder, "PATH") != NULL ||
           strstr(placeholder, "DIR") != NULL || strstr(placeholder, "PLACE") != NULL ||
           strstr(placeholder, "<file>") != NULL;
}

/* ---- values of options ---- */

/* Prints "a|b" as "a b". */
static void completion_print_choices(FILE *out, const char *choices)
{
    for (; *choices != '\0'; choices++) {
        (void)fputc(*choices == '|' ? ' ' : *choices, out);
    }
}

static void print_values(FILE *out)
{
    (void)fputs("    case $previous in\n", out);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option *option = &option_table[i];
        if (option->type == OPTION_ENUM) {
            (void)fprintf(out, "    --%s)\n        mapfile -t COMPREPLY < <(compgen -W '",
                          option->name);
            completion_print_choices(out, option->choices);
            (void)fputs("' -- \"$current\") ;;\n", out);
        } else if (option->value_name != NULL && completion_names_file(option->value_name)) {
            (void)fprintf(out, "    --%s) compopt -o default ;;\n", option->name);
        }
    }
    (void)fputs("    esac\n    local valued=' ", out);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (option_table[i].value_name != NULL) {
            (void)fprintf(out, "--%s ", option_table[i].name);
        }
    }
    (void)fputs("'\n", out);
    (void)fputs(find_words, out);
}

/* ---- words ---- */

/* Prints the words that can only be typed literally, such as "put get mixed" of "put|get|mixed".
 * Returns false if the first argument is a placeholder. */
static bool print_literals(FILE *out, const char *typed, const char *arguments)
{
    arguments += strspn(arguments, " ");
    const size_t size = strcspn(arguments, " ");
    if (size == 0 || strspn(arguments, "abcdefghijklmnopqrstuvwxyz|-") != size) {
        return false;
    }
    (void)fprintf(out, "    '%s') offered='", typed);
    for (size_t i = 0; i < size; i++) {
        (void)fputc(arguments[i] == '|' ? ' ' : arguments[i], out);
    }
    (void)fputs("' ;;\n", out);
    return true;
}

static void print_file_branch(FILE *out, const char *typed)
{
    (void)fprintf(out, "    '%s') compopt -o default ;;\n", typed);
}

static void print_offered(FILE *out)
{
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    char typed[64];
    (void)fputs("    case $typed in\n    '') offered='", out);
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        (void)fprintf(out, "%s ", at->name);
    }
    (void)fputs("help' ;;\n    client | 'client help') offered='", out);
    bool is_own = true; /* The commands of other types are too many to offer before a letter. */
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        if (is_own && command->group != NULL) {
            (void)fputs("'\n        [[ -z $current ]] || offered+='", out);
            is_own = false;
        }
        (void)fprintf(out, "%s%s", i == 0 ? "" : " ", command->name);
    }
    (void)fputs("' ;;\n", out);
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        if (!print_literals(out, at->name, at->usage) && completion_names_file(at->usage)) {
            print_file_branch(out, at->name);
        }
    }
    print_file_branch(out, "config check");
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        (void)snprintf(typed, sizeof typed, "client %s", command->name);
        if (!print_literals(out, typed, command->arguments) &&
            completion_names_file(command->arguments)) {
            print_file_branch(out, typed);
        }
    }
    (void)fputs("    esac\n", out);
}

static void print_option_branch(FILE *out, const char *typed, unsigned owners)
{
    (void)fprintf(out, "    '%s '*) options='", typed);
    const char *separator = "";
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if ((option_table[i].owners & owners) != 0) {
            (void)fprintf(out, "%s--%s", separator, option_table[i].name);
            separator = " ";
        }
    }
    (void)fputs("' ;;\n", out);
}

static void print_options(FILE *out)
{
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    char typed[64];
    (void)fputs("    case \"$typed \" in\n", out);
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        if (command->options != OWNER_NOBODY) {
            (void)snprintf(typed, sizeof typed, "client %s", command->name);
            print_option_branch(out, typed, OWNER_CLIENT | command->options);
        }
    }
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        print_option_branch(out, at->name, at->owner);
    }
    print_option_branch(out, "", OWNER_PROGRAM);
    (void)fputs("    esac\n", out);
}

void completion_bash(FILE *out)
{
    (void)fputs(head, out);
    print_values(out);
    print_offered(out);
    print_options(out);
    (void)fputs(offer_words, out);
}

/* ---- zsh and fish ---- */

/* Completion for zsh and fish, which show an explanation next to each word. */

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
