/*
 * Values that are valid, but would mean something else than their author thinks. They are refused
 * if they would do harm. Otherwise they get a warning, since released versions have accepted them.
 */
#include "cli/options/options_internal.h"

#include "base/address_list.h"
#include "base/number.h"

#include <stdio.h>

static bool is_one_of(struct slice text, const char *words)
{
    return option_choice_index(words, text) >= 0;
}

/* ---- paths ---- */

/* Whether the text answers a question, where a name is needed. Directories may have numbers. */
static bool is_switch(const struct option *option, struct slice text)
{
    const bool is_audit = option == &option_table[OPTION_AUDIT];
    return is_one_of(text, "yes|no|true|false|on|off|none|enabled|disabled") ||
           (is_audit && is_one_of(text, "0|1|stdout|stderr|journald"));
}

static bool check_name(const struct option *option, const char *name, struct slice text,
                       struct option_texts *texts, char *error, size_t error_size)
{
    const char *word = (const char *)text.data;
    const bool is_path = option->type == OPTION_PATH;
    if (!is_switch(option, text)) {
        return true;
    }
    if (is_path && option_path_exists(word)) {
        option_texts_warn(texts, "%s: \"%s\" is taken as the name of a file, since there is one",
                          name, word);
        return true;
    }
    const char *cure = option == &option_table[OPTION_AUDIT]
                           ? "a file, - for standard output, journal or syslog"
                       : is_path ? "a path"
                                 : "an address, such as 0.0.0.0; --http-port 0 turns HTTP off";
    (void)snprintf(error, error_size,
                   "%s: \"%s\" would be taken as a name: leave the option out, or give %s", name,
                   word, cure);
    return false;
}

/* ---- durations ---- */

/* Redis's `timeout` counts seconds. CONFIG REWRITE writes whole seconds as milliseconds. */
static bool check_client_timeout(const char *name, struct slice text, struct option_texts *texts,
                                 char *error, size_t error_size)
{
    enum { SECOND_MS = 1000, DAY_S = 86400 };
    uint64_t number = 0;
    if (!number_parse_digits(text, &number) || number % SECOND_MS == 0 || number > DAY_S) {
        return true;
    }
    (void)snprintf(error, error_size,
                   "%s: %s means milliseconds here, and seconds in Redis: write %ss or %sms", name,
                   (const char *)text.data, (const char *)text.data, (const char *)text.data);
    if (number > SECOND_MS) {
        option_texts_warn(texts, "%s", error);
    }
    return number > SECOND_MS;
}

/* ---- addresses ---- */

static bool check_address(const char *name, const char *address, struct option_texts *texts,
                          char *error, size_t error_size)
{
    char sentence[ADDRESS_SENTENCE_SIZE];
    const enum address_zeros zeros = address_check_zeros(address, sentence);
    if (zeros == ADDRESS_ZEROS_HARMLESS) {
        option_texts_warn(texts, "%s: %s", name, sentence);
    } else if (zeros == ADDRESS_ZEROS_WRONG) {
        (void)snprintf(error, error_size, "%s: %s", name, sentence);
    }
    return zeros != ADDRESS_ZEROS_WRONG;
}

static bool check_members(const char *name, const char *list, struct option_texts *texts,
                          char *error, size_t error_size)
{
    struct address_list members;
    bool is_right = address_list_parse(list, &members, error, error_size) == 0;
    for (size_t i = 0; is_right && i < members.count; i++) {
        is_right = check_address(name, members.at[i].address, texts, error, error_size);
    }
    return is_right;
}

bool option_check_meaning(const struct option *option, const char *name, struct slice text,
                          struct option_texts *texts, char *error, size_t error_size)
{
    const char *string = (const char *)text.data;
    switch (option->type) {
    case OPTION_PATH:
        return check_name(option, name, text, texts, error, error_size);
    case OPTION_ADDRESS:
        return check_address(name, string, texts, error, error_size);
    case OPTION_MEMBERS:
        return check_members(name, string, texts, error, error_size);
    default:
        break;
    }
    if (option == &option_table[OPTION_HTTP_HOST]) {
        return check_name(option, name, text, texts, error, error_size) &&
               check_address(name, string, texts, error, error_size);
    }
    if (option == &option_table[OPTION_AUDIT_KEYS] && is_one_of(text, "yes|true|on|all")) {
        option_texts_warn(texts, "%s: only keys that begin with \"%s\" are recorded; * means all",
                          name, string);
    }
    return option != &option_table[OPTION_CLIENT_TIMEOUT] ||
           check_client_timeout(name, text, texts, error, error_size);
}
