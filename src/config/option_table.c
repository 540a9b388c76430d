#include "config/option_table.h"

#include "base/fixed_text.h"
#include "base/limits.h"
#include "base/number.h"
#include "kvapp/node.h"

#include <inttypes.h>
#include <strings.h>

/* ---- the table ---- */

#define MS_MAX 3600000 /* an hour */
#define YEAR_MS (365LL * 24 * MS_MAX)
#define KIB 1024ULL
#define MIB (1024 * KIB)
#define GIB (1024 * MIB)

/* Every subcommand, and kvapp itself. */
enum {
    OWNERS_ALL = OWNER_SERVER | OWNER_CLIENT | OWNER_BENCH | OWNER_SIM | OWNER_INSPECT |
                 OWNER_VERIFY | OWNER_RESTORE | OWNER_RECOVER | OWNER_CONFIG | OWNER_CERT |
                 OWNER_IMPORT | OWNER_EXPORT | OWNER_MIGRATE | OWNER_REWIND | OWNER_UNDO |
                 OWNER_INIT | OWNER_RESET_ADMIN | OWNER_CONSOLE | OWNER_PROGRAM,
};

#define OPTION(id, called, kind, placeholder, who, ...)                                            \
    [OPTION_##id] = {.name = (called),                                                             \
                     .type = (kind),                                                               \
                     .value_name = (placeholder),                                                  \
                     .owners = (who),                                                              \
                     __VA_ARGS__},

#define SHARED_OPTION(id, called, kind, placeholder, section, others, ...)                         \
    OPTION(id, called, kind, placeholder, OWNER_SERVER | (others), .environment = "KVAPP_" #id,    \
           .group = (section), __VA_ARGS__)

#define SERVER_OPTION(id, called, kind, placeholder, section, ...)                                 \
    SHARED_OPTION(id, called, kind, placeholder, section, OWNER_NOBODY, __VA_ARGS__)

#define FIELD(member)                                                                              \
    .field = {#member, offsetof(struct kvapp_node_options, member),                                \
              sizeof((struct kvapp_node_options *)NULL)->member}

#define RANGE(lowest, highest) .min = (lowest), .max = (highest)

#define CLUSTER_WIDE .at_run_time = true, .is_cluster_wide = true

#define TIMING_MODE_FLAG(mode)                                                                     \
    .means = OPTION_TIMING_MODE, .choices = mode, .help = "Short for --timing-mode " mode "."

const struct option option_table[OPTION_COUNT] = {
#include "config/server_options.h"
#include "config/tool_options.h"
};

const struct option *option_find(struct slice name)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (slice_equal(name, slice_of_string(option_table[i].name))) {
            return &option_table[i];
        }
    }
    return NULL;
}

/* ---- values ---- */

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

static bool parse_number(const struct option *option, struct slice text, uint64_t *ret_number)
{
    if (option->off != NULL && slice_equal(text, slice_of_string(option->off))) {
        *ret_number = option->off[0] == '0' ? 0 : UINT64_MAX;
        return true;
    }
    uint64_t number = 0;
    const bool is_number = option->type == OPTION_BYTES ? number_parse_size(text, &number)
                           : option->type == OPTION_MS  ? number_parse_duration(text, &number)
                                                        : number_parse_digits(text, &number);
    if (!is_number || number < option->min || number > option->max) {
        return false;
    }
    *ret_number = number;
    return true;
}

bool option_parse(const struct option *option, struct slice text, uint64_t *ret_number)
{
    const bool is_flag = option->type == OPTION_FLAG;
    if (!is_flag && option->type != OPTION_ENUM) {
        return parse_number(option, text, ret_number);
    }
    const int index =
        option_choice_index(is_flag ? "no|yes|false|true|off|on|0|1" : option->choices, text);
    if (index >= 0) {
        *ret_number = (uint64_t)(is_flag ? index % 2 : index);
    }
    return index >= 0;
}

/* ---- fields ---- */

/* The value of a field of any type. The field's size says which member it is. */
union field_value {
    bool flag;
    uint32_t u32;
    uint64_t u64;
    const char *text;
};

bool option_has_number_field(const struct option *option)
{
    return option->field.name != NULL && option->type != OPTION_TEXT &&
           option->type != OPTION_PATH && option->type != OPTION_ADDRESS &&
           option->type != OPTION_MEMBERS;
}

uint64_t option_field_get(const struct option *option, const struct kvapp_node_options *fields)
{
    union field_value value = {.u64 = 0};
    memcpy(&value, (const char *)fields + option->field.offset, option->field.size);
    return option->field.size == sizeof value.flag  ? value.flag
           : option->field.size == sizeof value.u32 ? value.u32
                                                    : value.u64;
}

void option_field_set(const struct option *option, struct kvapp_node_options *fields,
                      uint64_t number, const char *text)
{
    union field_value value = {.u64 = number};
    if (!option_has_number_field(option)) {
        value.text = text;
    } else if (option->field.size == sizeof value.flag) {
        value.flag = number != 0;
    } else if (option->field.size == sizeof value.u32) {
        value.u32 = (uint32_t)number;
    }
    memcpy((char *)fields + option->field.offset, &value, option->field.size);
}

int option_field_check(const struct option *option, const struct kvapp_node_options *fields,
                       char *error, size_t error_size)
{
    uint64_t max = option->type == OPTION_FLAG ? 1 : option->max;
    for (const char *at = option->choices; at != NULL && *at != '\0'; at++) {
        max += *at == '|';
    }
    const uint64_t number = option_field_get(option, fields);
    const uint64_t all_ones = option->field.size == sizeof(uint32_t) ? UINT32_MAX : UINT64_MAX;
    const bool is_off = option->off != NULL && number == (option->off[0] == '0' ? 0 : all_ones);
    if (is_off || (number >= option->min && number <= max)) {
        return 0;
    }
    return EXPLAINED(KV_ERR_INVALID, error, error_size, "%s must be from %" PRIu64 " to %" PRIu64,
                     option->field.name, option->min, max);
}
