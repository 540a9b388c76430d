/* Checks the values of options, and writes the error message for each kind of mistake. */
#include "config/options_internal.h"

#include "base/address_list.h"
#include "base/assert.h"
#include "base/fixed_text.h"
#include "store/records/settings.h"
#include "store/records/users.h"

#include <stdio.h>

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

static int refuse_number(const struct option *option, const char *name, struct slice text,
                         char *error, size_t error_size)
{
    const bool has_comma = text.size > 0 && memchr(text.data, ',', text.size) != NULL;
    const char *unit = option->type == OPTION_MS      ? " ms; a unit is allowed, as in 60s or 5m"
                       : option->type == OPTION_BYTES ? "; use bytes, or a unit as in 512M"
                                                      : "";
    char min[NUMBER_TEXT_SIZE];
    char max[NUMBER_TEXT_SIZE];
    option_write_number(option, option->min, min);
    option_write_number(option, option->max, max);
    return EXPLAINED(KV_ERR_INVALID, error, error_size,
                     "%s: \"%.*s\" is not a %s in %s%s%s..%s%s%s", name, shown(text),
                     (const char *)text.data, option->type == OPTION_BYTES ? "size" : "number",
                     option->off == NULL ? "" : option->off, option->off == NULL ? "" : ", ", min,
                     max, unit, has_comma ? ", without a comma" : "");
}

static int refuse_choice(const struct option *option, const char *name, struct slice text,
                         char *error, size_t error_size)
{
    const char *choices = option->type == OPTION_FLAG ? "yes|no" : option->choices;
    int used = snprintf(error, error_size, "%s: \"%.*s\" is not one of", name, shown(text),
                        (const char *)text.data);
    for (const char *at = choices; *at != '\0';) {
        int size = (int)strcspn(at, "|");
        used += snprintf(error + used, error_size - (size_t)used, "%s %.*s",
                         at == choices ? "" : ",", size, at);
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
    return EXPLAINED(KV_ERR_INVALID, error, error_size,
                     "%s: \"%.*s\" is not an address: expected host:port (port 1 to 65535)%s", name,
                     shown(text), (const char *)text.data, address_advice(text));
}

static int check_members(const char *name, struct slice text, char *error, size_t error_size)
{
    struct address_list members;
    char why[512];
    const char *lists = (const char *)text.data;
    int err = 0;
    for (size_t i = 0; i < address_list_count_shards(lists) && err == 0; i++) {
        err = address_list_parse_shard(lists, i, &members, why, sizeof why);
    }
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
    return EXPLAINED(KV_ERR_INVALID, error, error_size, "%s: \"%.*s\" is invalid: %s%s", name,
                     shown(text), (const char *)text.data, problem,
                     option == &option_table[OPTION_MAXMEMORY] ? ", such as 256mb or 2gb" : "");
}

static int check_initial_admin(const char *name, struct slice text, char *error, size_t error_size)
{
    struct administrator admin;
    const char *problem = initial_admin_parse(text, &admin);
    return problem == NULL ? 0
                           : EXPLAINED(KV_ERR_INVALID, error, error_size, "%s: %s", name, problem);
}

int option_check(const struct option *option, const char *name, struct slice text,
                 uint64_t *ret_number, char *error, size_t error_size)
{
    if (option->is_cluster_wide && option->type == OPTION_TEXT) {
        return check_setting(option, name, text, error, error_size);
    }
    if (option == &option_table[OPTION_INITIAL_ADMIN]) {
        return check_initial_admin(name, text, error, error_size);
    }
    if (option->owners != OWNER_RANGE && secret_is_in(text)) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "%s: expected a path, not the contents of a key or certificate: save it "
                         "to a file and specify that file",
                         name);
    }
    switch (option->type) {
    case OPTION_U64:
    case OPTION_MS:
    case OPTION_BYTES:
        return option_parse(option, text, ret_number)
                   ? 0
                   : refuse_number(option, name, text, error, error_size);
    case OPTION_FLAG:
    case OPTION_ENUM:
        return option_parse(option, text, ret_number)
                   ? 0
                   : refuse_choice(option, name, text, error, error_size);
    case OPTION_ADDRESS:
        return check_address(name, text, error, error_size);
    case OPTION_MEMBERS:
        return check_members(name, text, error, error_size);
    case OPTION_PATH:
    case OPTION_TEXT:
        if (text.size == 0 && (option->owners & OWNER_RANGE) == 0 &&
            option != &option_table[OPTION_ETCD_PREFIX]) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size, "%s: the value must not be empty",
                             name);
        }
        return 0;
    case OPTION_SHORT_FORM:
        break;
    }
    UNREACHABLE();
}
