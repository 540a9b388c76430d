/* Checks the values of options, and words the message for each kind of mistake. */
#include "config/options_internal.h"

#include "base/address_list.h"
#include "base/assert.h"
#include "base/number.h"
#include "state/commands/admin/settings.h"

#include <stdio.h>
#include <strings.h>

int option_choice_index(const char *choices, struct slice text)
{
    int index = 0;
    for (const char *at = choices;; index++) {
        const char *end = strchr(at, '|');
        size_t size = end == NULL ? strlen(at) : (size_t)(end - at);
        if (size == text.size && strncasecmp(at, (const char *)text.data, size) == 0) {
            return index;
        }
        if (end == NULL) {
            return -1;
        }
        at = end + 1;
    }
}

void option_write_number(const struct option *option, uint64_t number, char out[NUMBER_TEXT_SIZE])
{
    const char *suffix = "";
    if (option->type == OPTION_BYTES) {
        static const char *const suffixes[] = {"", "K", "M", "G"};
        size_t i = 0;
        while (i < 3 && number >= 1024 && number % 1024 == 0) {
            number /= 1024;
            i++;
        }
        suffix = suffixes[i];
    }
    (void)snprintf(out, NUMBER_TEXT_SIZE, "%llu%s", (unsigned long long)number, suffix);
}

static int check_number(const struct option *option, const char *name, struct slice text,
                        uint64_t *ret_number, char *error, size_t error_size)
{
    const bool has_comma = text.size > 0 && memchr(text.data, ',', text.size) != NULL;
    const char *unit = option->type == OPTION_MS      ? " ms; a unit is allowed, as in 60s or 5m"
                       : option->type == OPTION_BYTES ? "; write it in bytes or as 512M"
                                                      : "";
    uint64_t number = 0;
    if (option->off != NULL && slice_equal(text, slice_of_string(option->off))) {
        *ret_number = option->off[0] == '0' ? 0 : UINT64_MAX;
        return 0;
    }
    bool sound = option->type == OPTION_BYTES ? number_parse_size(text, &number)
                 : option->type == OPTION_MS  ? number_parse_duration(text, &number)
                                              : number_parse_digits(text, &number);
    if (!sound || number < option->min || number > option->max) {
        char min[NUMBER_TEXT_SIZE];
        char max[NUMBER_TEXT_SIZE];
        option_write_number(option, option->min, min);
        option_write_number(option, option->max, max);
        (void)snprintf(error, error_size, "%s: \"%.*s\" is not a %s in %s%s%s..%s%s%s", name,
                       shown(text), (const char *)text.data,
                       option->type == OPTION_BYTES ? "size" : "number",
                       option->off == NULL ? "" : option->off, option->off == NULL ? "" : ", ", min,
                       max, unit, has_comma ? ", without a comma" : "");
        return KV_ERR_INVALID;
    }
    *ret_number = number;
    return 0;
}

static int check_switch(const char *name, struct slice text, uint64_t *ret_number, char *error,
                        size_t error_size)
{
    int index = option_choice_index("no|yes|false|true|off|on|0|1", text);
    if (index < 0) {
        (void)snprintf(error, error_size, "%s: \"%.*s\" is not one of yes, no", name, shown(text),
                       (const char *)text.data);
        return KV_ERR_INVALID;
    }
    *ret_number = (uint64_t)index & 1;
    return 0;
}

static int check_choice(const struct option *option, const char *name, struct slice text,
                        uint64_t *ret_number, char *error, size_t error_size)
{
    int index = option_choice_index(option->choices, text);
    if (index >= 0) {
        *ret_number = (uint64_t)index;
        return 0;
    }
    int used = snprintf(error, error_size, "%s: \"%.*s\" is not one of", name, shown(text),
                        (const char *)text.data);
    for (const char *at = option->choices; *at != '\0';) {
        int size = (int)strcspn(at, "|");
        used += snprintf(error + used, error_size - (size_t)used, "%s %.*s",
                         at == option->choices ? "" : ",", size, at);
        at += size;
        at += *at == '|';
    }
    return KV_ERR_INVALID;
}

static int check_address(const char *name, struct slice text, char *error, size_t error_size)
{
    char address[ADDRESS_SIZE_MAX];
    if (strlen((const char *)text.data) == text.size &&
        address_add_port((const char *)text.data, 0, address) == 0) {
        return 0;
    }
    text = address_without_login(text);
    (void)snprintf(error, error_size,
                   "%s: \"%.*s\" is not an address: host:port with a port in 1..65535 is needed%s",
                   name, shown(text), (const char *)text.data, address_advice(text));
    return KV_ERR_INVALID;
}

static int check_members(const char *name, struct slice text, char *error, size_t error_size)
{
    struct address_list members;
    char why[512];
    int err = address_list_parse((const char *)text.data, &members, why, sizeof why);
    if (err != 0) {
        (void)snprintf(error, error_size, "%s: %s", name, why);
    }
    return err;
}

static int check_setting(const struct option *option, const char *name, struct slice text,
                         char *error, size_t error_size)
{
    char canonical[SETTING_SIZE_MAX];
    char problem[SETTING_PROBLEM_SIZE];
    if (cluster_setting_parse(cluster_setting_find(slice_of_string(option->name)), text, canonical,
                              problem)) {
        return 0;
    }
    (void)snprintf(error, error_size, "%s: \"%.*s\" is invalid: %s%s", name, shown(text),
                   (const char *)text.data, problem,
                   option == &option_table[OPTION_MAXMEMORY] ? ", such as 256mb or 2gb" : "");
    return KV_ERR_INVALID;
}

int option_check(const struct option *option, const char *name, struct slice text,
                 uint64_t *ret_number, char *error, size_t error_size)
{
    if (option->is_cluster_wide && option->type == OPTION_TEXT) {
        return check_setting(option, name, text, error, error_size);
    }
    if (option->owners != OWNER_RANGE && secret_is_in(text)) {
        (void)snprintf(error, error_size,
                       "%s: this is the text of a key or certificate: write it into a file, and "
                       "the path of the file here",
                       name);
        return KV_ERR_INVALID;
    }
    switch (option->type) {
    case OPTION_U64:
    case OPTION_MS:
    case OPTION_BYTES:
        return check_number(option, name, text, ret_number, error, error_size);
    case OPTION_FLAG:
        return check_switch(name, text, ret_number, error, error_size);
    case OPTION_ENUM:
        return check_choice(option, name, text, ret_number, error, error_size);
    case OPTION_ADDRESS:
        return check_address(name, text, error, error_size);
    case OPTION_MEMBERS:
        return check_members(name, text, error, error_size);
    case OPTION_PATH:
    case OPTION_TEXT:
        if (text.size == 0 && (option->owners & OWNER_RANGE) == 0) {
            (void)snprintf(error, error_size, "%s: an empty text is of no use here", name);
            return KV_ERR_INVALID;
        }
        return 0;
    case OPTION_SHORT_FORM:
        break;
    }
    UNREACHABLE();
}
