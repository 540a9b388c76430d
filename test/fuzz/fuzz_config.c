/*
 * Reads any bytes as a configuration file. A file without mistakes can be edited: the new value
 * counts, and all other options stay. Editing nothing changes no byte, except that UTF-16 becomes
 * UTF-8.
 */
#include "base/assert.h"
#include "config/config_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void note_mistake(void *context, size_t line, const char *sentence)
{
    size_t *last_line = context;
    CHECK(sentence[0] != '\0');
    CHECK(line == 0 || line >= *last_line);
    *last_line = line;
}

static struct config_file *parse(struct slice text)
{
    struct config_file *file = NULL;
    size_t last_line = 0;
    if (config_file_parse("fuzzed", text, note_mistake, &last_line, &file) > 0) {
        config_file_free(file);
        return NULL;
    }
    CHECK(file != NULL);
    return file;
}

static void check_edit(const struct config_file *before)
{
    const struct slice text = buf_slice(&before->text);
    struct buf edited = {0};
    config_edit(text, NULL, 0, &edited);
    CHECK(slice_equal(buf_slice(&edited), text));
    buf_clear(&edited);
    const struct config_change change = {.option = &option_table[OPTION_SNAPSHOT_RATE],
                                         .value = slice_of_string("77M")};
    config_edit(text, &change, 1, &edited);
    struct config_file *after = parse(buf_slice(&edited));
    CHECK(after != NULL);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct config_setting *setting = &after->settings[i];
        if (i == OPTION_SNAPSHOT_RATE) {
            CHECK(slice_equal(setting->text, change.value));
        } else {
            /* The new line precedes the sections, and so it may precede a PEM block. */
            const bool has_moved = config_file_has_sections(before) && setting->line > 1 &&
                                   setting->line == before->settings[i].line + 1;
            CHECK(setting->line == before->settings[i].line || has_moved);
            CHECK(slice_equal(setting->text, before->settings[i].text));
        }
    }
    config_file_free(after);
    buf_done(&edited);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice text = slice_of(data, size);
    struct config_file *file = parse(text);
    if (file != NULL) {
        check_edit(file);
        config_file_free(file);
    }
    return 0;
}
