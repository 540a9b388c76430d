/*
 * Values that are valid, but probably do not mean what their author thinks. Released versions have
 * accepted them, so they keep their meaning and only get a warning: rejecting them would turn an
 * upgrade into an outage.
 */
#include "config/options_internal.h"

#include "base/address_list.h"
#include "base/assert.h"
#include "base/number.h"

static bool is_one_of(struct slice text, const char *words)
{
    return option_choice_index(words, text) >= 0;
}

static bool is_switch(struct slice text)
{
    return is_one_of(text, "yes|no|true|false|on|off|none|enabled|disabled");
}

/* Warns of yes, off and the like where a path is needed. Directories may have numbers. */
static void warn_of_switch(const struct option *option, const char *name, struct slice text,
                           struct option_texts *texts)
{
    const bool is_audit = option == &option_table[OPTION_AUDIT];
    if (is_switch(text) || (is_audit && is_one_of(text, "0|1|stdout|stderr|journald"))) {
        option_texts_warn(texts,
                          "%s: \"%s\" is treated as a file name: omit the option, or specify %s",
                          name, (const char *)text.data,
                          is_audit ? "a file, - for standard output, journal or syslog" : "a path");
    }
}

bool options_is_no_host(const char *text)
{
    char same[ADDRESS_SIZE_MAX];
    return is_switch(slice_of_string(text)) || address_add_port(text, 0, same) == 0;
}

/* Redis's `timeout` counts seconds. CONFIG REWRITE writes whole seconds as milliseconds. */
static void warn_of_client_timeout(const char *name, struct slice text, struct option_texts *texts)
{
    enum { SECOND_MS = 1000, DAY_S = 86400 };
    const char *digits = (const char *)text.data;
    uint64_t number = 0;
    if (number_parse_digits(text, &number) && number % SECOND_MS != 0 && number <= DAY_S) {
        option_texts_warn(texts,
                          "%s: %s means milliseconds here, but seconds in Redis: write %ss or %sms",
                          name, digits, digits, digits);
    }
}

static void warn_of_address(const char *name, const char *address, struct option_texts *texts)
{
    char sentence[ADDRESS_SENTENCE_SIZE];
    if (address_check_zeros(address, sentence) != ADDRESS_ZEROS_NONE) {
        option_texts_warn(texts, "%s: %s", name, sentence);
    }
}

static void warn_of_members(const char *name, const char *list, struct option_texts *texts)
{
    struct address_list members;
    char error[OPTIONS_ERROR_SIZE];
    for (size_t shard = 0; shard < address_list_count_shards(list); shard++) {
        CHECK(address_list_parse_shard(list, shard, &members, error, sizeof error) == 0);
        for (size_t i = 0; i < members.count; i++) {
            warn_of_address(name, members.at[i].address, texts);
        }
    }
}

void option_warn_of_pitfalls(const struct option *option, const char *name, struct slice text,
                             struct option_texts *texts)
{
    const char *string = (const char *)text.data;
    const bool is_http_host = option == &option_table[OPTION_HTTP_HOST];
    if (option->type == OPTION_PATH) {
        warn_of_switch(option, name, text, texts);
    } else if (is_http_host && options_is_no_host(string)) {
        option_texts_warn(
            texts,
            "%s: \"%s\" is not a host, so the HTTP port is disabled: specify an address without a "
            "port, such as 0.0.0.0, or disable HTTP with --http-port 0",
            name, string);
    } else if (option->type == OPTION_ADDRESS || is_http_host) {
        warn_of_address(name, string, texts);
    } else if (option->type == OPTION_MEMBERS) {
        warn_of_members(name, string, texts);
    } else if (option == &option_table[OPTION_CLIENT_TIMEOUT]) {
        warn_of_client_timeout(name, text, texts);
    } else if (option == &option_table[OPTION_AUDIT_KEYS] && is_one_of(text, "yes|true|on|all")) {
        option_texts_warn(texts, "%s: only keys that begin with \"%s\" are recorded; * means all",
                          name, string);
    } else if (option == &option_table[OPTION_REQUIREPASS] && is_switch(text)) {
        option_texts_warn(
            texts, "%s: this option is not a switch: its value is used as the password", name);
    }
}
