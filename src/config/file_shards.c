/* Selects one [shard N] section of a server's configuration file (config_file.h). */
#include "config/config_file.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/memory.h"

/* ---- the file ---- */

bool config_file_is_of_machine(const struct config_file *file)
{
    return file != NULL &&
           (file->settings[OPTION_MACHINE].line != 0 ||
            (file->key_line != 0 && file->settings[OPTION_INITIAL_ADMIN].line != 0));
}

bool config_file_has_sections(const struct config_file *file)
{
    return config_file_next_shard(file, 0) < SHARDS_MAX;
}

unsigned config_file_next_shard(const struct config_file *file, unsigned from)
{
    while (from < SHARDS_MAX && (file == NULL || file->sections[from] == NULL)) {
        from++;
    }
    return from;
}

const struct config_setting *config_file_setting(const struct config_file *file, unsigned shard,
                                                 enum option_id id)
{
    const struct config_setting *section = shard < SHARDS_MAX ? file->sections[shard] : NULL;
    return section != NULL && section[id].line != 0 ? &section[id] : &file->settings[id];
}

static struct slice subdirectory(struct option_texts *texts, struct slice parent, unsigned shard)
{
    struct buf path = {0};
    buf_print(&path, "%.*s/shard-%u", SLICE_ARGS(parent), shard);
    const struct slice kept = option_texts_keep(texts, buf_slice(&path));
    buf_done(&path);
    return kept;
}

bool config_file_has_own_data_dir(const struct config_file *file, unsigned shard)
{
    const struct config_setting *own = &file->sections[shard][OPTION_DATA_DIR];
    return own->line != 0 && !slice_equal(own->text, slice_of_string(CONFIG_AUTO_DATA_DIR));
}

static void select_data_dir(struct config_file *file, unsigned shard)
{
    struct config_setting *setting = &file->settings[OPTION_DATA_DIR];
    if (file->sections[shard][OPTION_DATA_DIR].line != 0) {
        file->has_auto_data_dir = false;
        config_file_find_data_dir(file);
    }
    if (file->service_data.size > 0) {
        file->service_data = subdirectory(&file->texts, file->service_data, shard);
    }
    if (setting->line == 0) {
        const struct slice usual = slice_of_string(option_table[OPTION_DATA_DIR].initial);
        file->shard_data = subdirectory(&file->texts, usual, shard);
    } else if (!setting->is_wrong && !config_file_has_own_data_dir(file, shard)) {
        setting->text = subdirectory(&file->texts, setting->text, shard);
    }
}

bool config_file_select_shard(struct config_file *file, unsigned shard)
{
    CHECK(!file->has_selection);
    const struct config_setting *section = shard < SHARDS_MAX ? file->sections[shard] : NULL;
    if (section == NULL) {
        return false;
    }
    if (section[OPTION_JOIN].line != 0) { /* The common list is for the other shards. */
        file->settings[OPTION_CLUSTER] = (struct config_setting){0};
    }
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (section[i].line != 0 || section[i].is_wrong) {
            file->settings[i] = section[i];
        }
    }
    select_data_dir(file, shard);
    file->has_selection = true;
    file->shard = shard;
    return true;
}

size_t config_file_read_again(const struct config_file *before, config_mistake_fn mistake,
                              void *context, struct config_file **ret_file)
{
    const size_t mistakes = config_file_read(before->path, mistake, context, ret_file);
    const char *change = NULL;
    if (mistakes > 0) {
        return mistakes;
    }
    if (before->has_selection && !config_file_select_shard(*ret_file, before->shard)) {
        change = "the section of this server's shard is missing; restore it, or stop the server";
    } else if (config_file_has_sections(before) != config_file_has_sections(*ret_file)) {
        change = "adding the first [shard N] section or deleting the last one needs a restart";
    }
    if (change != NULL) {
        mistake(context, 0, change);
    }
    return change != NULL;
}

/* ---- options ---- */

int options_select_shard(struct options *options, unsigned shard, char *error, size_t error_size)
{
    struct config_file *file = options->file;
    if (!config_file_select_shard(file, shard)) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "%.200s has no section [shard %u]; use the file of a machine that has a "
                         "member of this shard",
                         file->path, shard);
    }
    options_use_file(options, file);
    options->values[OPTION_SHARD] = (struct option_value){.source = OPTION_FROM_COMMAND_LINE,
                                                          .text = file->settings[OPTION_SHARD].text,
                                                          .number = shard};
    struct option_value *data = &options->values[OPTION_DATA_DIR];
    if (data->source > OPTION_FROM_FILE) {
        data->text = subdirectory(&options->texts, data->text, shard);
    }
    return 0;
}

void options_copy(const struct options *options, struct options *ret_options)
{
    const struct config_file *whole = options->file;
    struct options copy = *options;
    copy.texts = (struct option_texts){0};
    copy.arguments = memory_new(options->argument_count + 1, sizeof *copy.arguments);
    for (size_t i = 0; i < options->argument_count; i++) {
        copy.arguments[i] = options->arguments[i];
    }
    (void)config_file_parse(whole->path, buf_slice(&whole->text), NULL, NULL, &copy.file);
    copy.file->is_public = whole->is_public;
    /* The original has the same warnings. */
    struct option_texts repeated = {.warnings = copy.file->texts.warnings};
    copy.file->texts.warnings = NULL;
    option_texts_done(&repeated);
    if (whole->has_selection) {
        CHECK(config_file_select_shard(copy.file, whole->shard));
    }
    *ret_options = copy;
}

void options_of_shard(const struct options *options, unsigned shard, struct options *ret_options)
{
    char error[OPTIONS_ERROR_SIZE];
    options_copy(options, ret_options);
    const int err = options_select_shard(ret_options, shard, error, sizeof error);
    CHECK(err == 0);
}
