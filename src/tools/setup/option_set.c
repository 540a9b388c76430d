#include "tools/setup/option_set.h"

#include "base/escape.h"
#include "base/memory.h"
#include "config/config_file.h"

#include <inttypes.h>
#include <stdlib.h>

void option_set_put(struct option_set *set, enum option_id id, const char *value)
{
    char *copy = value == NULL ? NULL : memory_copy_string(value);
    free(set->at[id]);
    set->at[id] = copy;
}

void option_set_put_all(struct option_set *set, const struct option_set *other)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (other->at[id] != NULL) {
            option_set_put(set, id, other->at[id]);
        }
    }
}

uint64_t option_set_number(const struct option_set *set, enum option_id id)
{
    const char *text = set->at[id] != NULL ? set->at[id] : option_table[id].initial;
    uint64_t number = 0;
    return text != NULL && option_parse(&option_table[id], slice_of_string(text), &number) ? number
                                                                                           : 0;
}

void option_set_put_member(struct option_set *set, const struct listed_member *member)
{
    char id[24];
    (void)snprintf(id, sizeof id, "%" PRIu64, member->id);
    option_set_put(set, OPTION_NODE_ID, id);
    option_set_put(set, OPTION_BIND, member->address);
}

bool option_identifies_server(enum option_id id)
{
    return id == OPTION_NODE_ID || id == OPTION_BIND || id == OPTION_CLUSTER || id == OPTION_JOIN ||
           id == OPTION_TLS_CERT || id == OPTION_TLS_KEY || id == OPTION_TLS_CA ||
           id == OPTION_WITNESS || id == OPTION_MACHINE || id == OPTION_RESTORE_ONTO ||
           id == OPTION_ANNOUNCE_HOST || id == OPTION_ANNOUNCE_PORT ||
           id == OPTION_ANNOUNCE_DIRECT_PORT ||
           id == OPTION_REQUIREPASS_FILE; /* The password itself is replicated. */
}

void option_set_inherit(struct option_set *set, const struct config_file *file)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        const struct config_setting *setting = &file->settings[id];
        if (setting->line != 0 && !option_identifies_server(id)) {
            option_set_put(set, id, (const char *)setting->text.data);
        }
    }
    if (file->has_auto_data_dir) {
        option_set_put(set, OPTION_DATA_DIR, CONFIG_AUTO_DATA_DIR);
    }
}

void option_set_done(struct option_set *set)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        option_set_put(set, id, NULL);
    }
}

const struct option *option_set_find_unwritable(const struct option_set *set)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (set->at[i] != NULL && !config_edit_can_write(slice_of_string(set->at[i]))) {
            return &option_table[i];
        }
    }
    return NULL;
}

void option_set_write_lines(const struct option_set *set, struct buf *out)
{
    struct config_change changes[OPTION_COUNT];
    size_t count = 0;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (set->at[i] != NULL) {
            changes[count++] = (struct config_change){.option = &option_table[i],
                                                      .value = slice_of_string(set->at[i])};
        }
    }
    config_edit(slice_of_string(""), changes, count, out);
}

void option_set_write_flags(const struct option_set *set, struct buf *out)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (set->at[i] == NULL) {
            continue;
        }
        buf_print(out, " --%s", option_table[i].name);
        if (option_table[i].type != OPTION_FLAG) {
            buf_put_u8(out, ' ');
            escape_shell_word(set->at[i], out);
        }
    }
}
