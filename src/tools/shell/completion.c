#include "tools/shell/completion.h"

#include "tools/shell/commands.h"

#include <stdio.h>

void completion_offer(struct completion *completion, struct slice word, const char *name)
{
    struct slice whole = slice_of_string(name);
    if (!slice_has_prefix(whole, word) || whole.size >= COMPLETION_SIZE ||
        completion->count == COMPLETIONS_MAX) {
        return;
    }
    if (completion->count == 0) {
        completion->common_size = whole.size;
    }
    const char *first = completion->count == 0 ? name : completion->names[0];
    size_t common = 0;
    while (common < completion->common_size && name[common] == first[common]) {
        common++;
    }
    completion->common_size = common;
    (void)snprintf(completion->names[completion->count], sizeof completion->names[0], "%s", name);
    completion->count++;
    completion->whole = strlen(completion->names[0]) == completion->common_size;
}

static void offer_commands(struct completion *completion, struct slice word)
{
    struct cli_row_command scratch;
    const struct cli_command *command = NULL;
    for (size_t i = 0; (command = cli_command_at(i, &scratch)) != NULL; i++) {
        if (command->group != NULL && word.size == 0) {
            break; /* There are too many to offer them all. */
        }
        completion_offer(completion, word, command->name);
        if (command->other_name != NULL) {
            completion_offer(completion, word, command->other_name);
        }
    }
}

static void offer_options(struct completion *completion, struct slice command_name,
                          struct slice word)
{
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_find(command_name, &scratch);
    if (command == NULL || command->options == 0 || !slice_has_prefix(word, slice_of("--", 2))) {
        return;
    }
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if ((option_table[i].owners & command->options) != 0) {
            completion_offer(completion, slice_of(word.data + 2, word.size - 2),
                             option_table[i].name);
        }
    }
    completion->word_size -= 2;
}

/* Offers the subcommands in the usage of a command, such as "get [pattern] | save". */
static void offer_subcommands(struct completion *completion, const struct cli_command *command,
                              struct slice word)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz-";
    for (const char *at = command->arguments; at != NULL; at = strchr(at, '|')) {
        at += strspn(at, "| ");
        const size_t size = strspn(at, letters);
        if (size == 0) {
            return;
        }
        char name[COMPLETION_SIZE];
        (void)snprintf(name, sizeof name, "%.*s", (int)size, at);
        completion_offer(completion, word, name);
    }
}

/* Offers what may stand at this place behind the command's name. */
static void offer_arguments(struct completion *completion, const struct cli_command *command,
                            size_t place, struct slice word)
{
    const struct slice usage = slice_of_string(command->arguments);
    if (place == 1) {
        offer_subcommands(completion, command, word);
        if (strcmp(command->name, "select") == 0) {
            completion_offer(completion, word, "etcd");
        }
        completion->takes_key = slice_has_prefix(usage, slice_of_string("<key>")) ||
                                slice_has_prefix(usage, slice_of_string("[prefix]"));
    }
    for (size_t i = 0; place == 2 && command->options == OWNER_CLIENT_CONFIG && i < OPTION_COUNT;
         i++) {
        if ((option_table[i].owners & OWNER_SERVER) != 0) {
            completion_offer(completion, word, option_table[i].name);
        }
    }
}

void completion_find(struct slice line, struct completion *ret_completion)
{
    struct completion completion = {0};
    size_t begin = 0;
    while (begin < line.size && line.data[begin] == ' ') {
        begin++;
    }
    size_t word = line.size;
    while (word > begin && line.data[word - 1] != ' ') {
        word--;
    }
    completion.word_size = line.size - word;
    struct slice last = slice_of(line.data + word, completion.word_size);
    size_t size = 0; /* of the command's name */
    while (begin + size < line.size && line.data[begin + size] != ' ') {
        size++;
    }
    struct slice name = slice_of(line.data + begin, size);
    size_t place = 0; /* of the last word */
    for (size_t at = begin + 1; at < word; at++) {
        place += line.data[at] == ' ' && line.data[at - 1] != ' ';
    }
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_find(name, &scratch);
    if (word == begin || slice_is_word(name, "help")) {
        offer_commands(&completion, last);
    } else if (slice_has_prefix(last, slice_of("--", 2))) {
        offer_options(&completion, name, last);
    } else if (command != NULL) {
        offer_arguments(&completion, command, place, last);
    }
    *ret_completion = completion;
}
