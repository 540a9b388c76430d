#include "server/process/settings.h"

#include "base/assert.h"
#include "base/memory.h"
#include "cluster/node.h"
#include "cluster/tls.h"
#include "config/program/config_save.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/server_options.h"
#include "server/process/cluster_options.h"
#include "server/process/config_reload.h"
#include "server/process/server_review.h"
#include "server/process/service_manager.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

struct settings {
    struct kvapp_settings functions;
    const struct options *started;
    struct options now;       /* the values with which the server works; the texts are borrowed */
    struct config_file *file; /* as it was last read; NULL: the server has none */
    char *changed[OPTION_COUNT];         /* the values that clients have set, or NULL */
    enum option_id sorted[OPTION_COUNT]; /* the options of the server by name */
    size_t sorted_count;
    struct log_style *style;
    enum kvapp_log_level log_level;
    struct kvapp_node *node;
    int manager;               /* service_manager.h */
    struct findings tolerated; /* the doubts about the options in use */
    /* Why the configuration file as it is now was not applied; "": it was. */
    char mistake[OPTIONS_ERROR_SIZE + 256];
};

__attribute__((format(printf, 3, 4))) static void
say(const struct settings *settings, enum kvapp_log_level level, const char *format, ...)
{
    char line[OPTIONS_ERROR_SIZE + 256];
    if (level > settings->log_level) {
        return;
    }
    const int used =
        snprintf(line, sizeof line, "node %" PRIu64 ": ", kvapp_node_id(settings->node));
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line + used, sizeof line - (size_t)used, format, arguments);
    va_end(arguments);
    log_line(settings->style, level, line);
}

/* ---- the layers ---- */

/* Puts the file and the changes of clients on top of the options with which the server started. */
static struct options merge(const struct settings *settings, const struct config_file *file,
                            char *const changed[OPTION_COUNT])
{
    struct options merged = *settings->started;
    if (file != NULL) {
        options_use_file(&merged, file);
        merged.file = (struct config_file *)(uintptr_t)file;
    }
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (changed[i] != NULL) {
            char error[OPTIONS_ERROR_SIZE];
            struct option_value value = {.source = OPTION_CHANGED,
                                         .text = slice_of_string(changed[i])};
            int err = option_check(&option_table[i], option_table[i].name, value.text,
                                   &value.number, error, sizeof error);
            CHECK(err == 0);
            merged.values[i] = value;
        }
    }
    return merged;
}

/* Makes the node work with those of the options that may change while it runs. Returns an error if
 * a server would not start with all of them. */
static int use(struct settings *settings, const struct options *wanted, char *error,
               size_t error_size)
{
    struct kvapp_node_options node_options;
    kvapp_node_options_init(&node_options);
    if (!server_check_first(wanted, error, error_size)) {
        return KV_ERR_INVALID;
    }
    struct options next = *wanted;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (!option_table[i].at_run_time) {
            next.values[i] = settings->started->values[i];
        }
    }
    struct cluster_options of_cluster = {0};
    struct findings findings;
    int err = server_review_change(wanted, &settings->tolerated, error, error_size, &findings);
    if (err == 0) {
        err = server_options_fill(&next, &node_options, error, error_size);
    }
    if (err == 0) {
        err = cluster_options_fill(&next, &of_cluster, &node_options, error, error_size);
    }
    if (err == 0) {
        err = kvapp_node_change_options(settings->node, &node_options, error, error_size);
    }
    findings_done(err == 0 ? &settings->tolerated : &findings);
    if (err == 0) {
        settings->now = next;
        settings->tolerated = findings;
        settings->log_level = node_options.log_level;
        settings->style->json = options_number(&next, OPTION_LOG_FORMAT) != 0;
    }
    return err;
}

/* ---- listing ---- */

static const char *const levels[] = {"error", "warn", "info", "debug"};
static const char *const tls_modes[] = {"off", "allow", "require"};

/* Returns the value with which the server works, which may come from the timing mode. `node` has
 * the options of the node. */
static const char *value_of(const struct settings *settings, const struct kvapp_node_options *node,
                            enum option_id id, char text[24])
{
    const struct option *option = &option_table[id];
    if (option->group == GROUP_TIMING && option_has_number_field(option)) {
        (void)snprintf(text, 24, "%" PRIu64, option_field_get(option, node));
        return text;
    }
    switch (id) {
    case OPTION_LOG_LEVEL:
        return levels[node->log_level];
    case OPTION_TLS:
        return tls_modes[node->tls];
    case OPTION_VERBOSE:
        return node->log_level == KVAPP_LOG_DEBUG ? "yes" : "no";
    case OPTION_HOLD_FEATURE_LEVEL:
        return node->hold_feature_level ? "yes" : "no";
    case OPTION_DATA_DIR: /* A new member inherits this value, and must not get this path. */
        return settings->started->values[id].source == OPTION_FROM_FILE &&
                       settings->started->file->has_auto_data_dir
                   ? CONFIG_AUTO_DATA_DIR
                   : options_string(&settings->now, id);
    case OPTION_MEMORY_MAX:
        return node->memory_max == 0 ? "0" : options_string(&settings->now, id);
    default:
        return options_given(&settings->now, id) || option->initial != NULL
                   ? options_string(&settings->now, id)
                   : "";
    }
}

static void list_settings(void *context, kvapp_setting_fn each, void *to)
{
    const struct settings *settings = context;
    struct kvapp_node_options node;
    char error[OPTIONS_ERROR_SIZE];
    kvapp_node_options_init(&node);
    CHECK(server_options_fill(&settings->now, &node, error, sizeof error) == 0);
    for (size_t i = 0; i < settings->sorted_count; i++) {
        const enum option_id id = settings->sorted[i];
        char text[24];
        const struct kvapp_setting setting = {
            .name = option_table[id].name,
            .value = value_of(settings, &node, id, text),
            .at_run_time = option_table[id].at_run_time,
        };
        each(to, &setting);
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(option_table[*(const enum option_id *)a].name,
                  option_table[*(const enum option_id *)b].name);
}

/* ---- changes of clients ---- */

static void set_text(char **text, const char *value)
{
    free(*text);
    *text = value == NULL ? NULL : memory_copy_string(value);
}

/* Returns the option that a client wants to change, and puts its new value into `changed`.
 * Returns NULL with *ret_err and a sentence if that is not possible. */
static const struct option *find_changeable(const struct settings *settings,
                                            const struct kvapp_setting *setting,
                                            char *changed[OPTION_COUNT], int *ret_err, char *error,
                                            size_t error_size)
{
    const struct slice name = slice_of_string(setting->name);
    const struct option *option = config_file_option(name);
    if (option == NULL || !config_file_has(option)) {
        const struct option *nearest = option_nearest(name, OWNER_SERVER, config_file_has);
        (void)snprintf(error, error_size, "there is no option %.100s%s%s%s", setting->name,
                       nearest == NULL ? "" : "; did you mean ",
                       nearest == NULL ? "" : nearest->name, nearest == NULL ? "" : "?");
        *ret_err = KV_ERR_NOT_FOUND;
        return NULL;
    }
    *ret_err = KV_ERR_INVALID;
    if (option->is_cluster_wide || option == &option_table[OPTION_REQUIREPASS_FILE]) {
        (void)snprintf(
            error, error_size,
            "%s is not an option of one server: set %s for the whole cluster with CONFIG "
            "SET, or with `kvapp client config set`",
            option->name, option->is_cluster_wide ? "it" : setting_password_name);
        return NULL;
    }
    if (!option->at_run_time) {
        (void)snprintf(error, error_size,
                       "%s cannot change while the server runs; change it in the startup options "
                       "and restart the server",
                       option->name);
        return NULL;
    }
    struct option_texts texts = {0};
    struct option_value value = {0};
    *ret_err = option_read(option, option->name, slice_of_string(setting->value), &texts, &value,
                           error, error_size);
    if (*ret_err == 0) {
        set_text(&changed[option - option_table], (const char *)value.text.data);
    }
    for (const struct option_text *at = texts.warnings; at != NULL; at = at->next) {
        say(settings, KVAPP_LOG_WARN, "%s", at->text);
    }
    option_texts_done(&texts);
    return *ret_err == 0 ? option : NULL;
}

static void copy_texts(char *to[OPTION_COUNT], char *const from[OPTION_COUNT])
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        set_text(&to[i], from[i]);
    }
}

static void free_texts(char *texts[OPTION_COUNT])
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        set_text(&texts[i], NULL);
    }
}

/* Replaces the changes of clients. Takes the texts over, or frees them after an error. */
static int use_changes(struct settings *settings, char *changed[OPTION_COUNT], char *error,
                       size_t error_size)
{
    const struct options wanted = merge(settings, settings->file, changed);
    const int err = use(settings, &wanted, error, error_size);
    if (err == 0) {
        free_texts(settings->changed);
        memcpy(settings->changed, changed, sizeof settings->changed);
    } else {
        free_texts(changed);
    }
    return err;
}

static int change_settings(void *context, const struct kvapp_setting *wanted, size_t count,
                           char *error, size_t error_size)
{
    struct settings *settings = context;
    char *changed[OPTION_COUNT] = {NULL};
    copy_texts(changed, settings->changed);
    for (size_t i = 0; i < count; i++) {
        int err = 0;
        const struct option *option =
            find_changeable(settings, &wanted[i], changed, &err, error, error_size);
        if (option == NULL) {
            free_texts(changed);
            return err;
        }
        /* --verbose would override the new log level. */
        if (option == &option_table[OPTION_LOG_LEVEL] &&
            options_number(&settings->now, OPTION_VERBOSE) != 0) {
            set_text(&changed[OPTION_VERBOSE], "no");
        }
    }
    const int err = use_changes(settings, changed, error, error_size);
    for (size_t i = 0; i < count && err == 0; i++) {
        say(settings, KVAPP_LOG_INFO, "a client has set %s to %s",
            config_file_option(slice_of_string(wanted[i].name))->name, wanted[i].value);
    }
    return err;
}

/* ---- saving ---- */

/* Logs a mistake in the file, and keeps the first one. */
static void say_mistake(struct settings *settings, const char *sentence)
{
    say(settings, KVAPP_LOG_WARN, "%s", sentence);
    if (settings->mistake[0] == '\0') {
        (void)snprintf(settings->mistake, sizeof settings->mistake, "%s", sentence);
    }
}

static void report_mistake(void *context, size_t line, const char *sentence)
{
    struct settings *settings = context;
    const char *path = options_string(settings->started, OPTION_CONFIG);
    char whole[OPTIONS_ERROR_SIZE + 256];
    if (line == 0) {
        (void)snprintf(whole, sizeof whole, "%.200s: %s", path, sentence);
    } else {
        (void)snprintf(whole, sizeof whole, "%.200s:%zu: %s", path, line, sentence);
    }
    say_mistake(settings, whole);
}

/* Names what overrides an option of the file, or returns NULL. */
static const char *overriding(const struct settings *settings, size_t id)
{
    switch (settings->started->values[id].source) {
    case OPTION_FROM_COMMAND_LINE:
        return "the command line";
    case OPTION_FROM_ENVIRONMENT:
        return option_table[id].environment;
    default:
        return NULL;
    }
}

static void use_saved_file(struct settings *settings, struct config_file *file)
{
    if (settings->file != settings->started->file) {
        config_file_free(settings->file);
    }
    settings->file = file;
}

/* Remembers what the file has now, so that the next SIGHUP finds only later changes. */
static void read_saved_file(struct settings *settings)
{
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    if (config_file_read_again(settings->file, report_mistake, settings, &file) == 0) {
        const struct options wanted = merge(settings, file, settings->changed);
        if (use(settings, &wanted, error, sizeof error) == 0) {
            use_saved_file(settings, file);
            return;
        }
    }
    config_file_free(file);
}

/* Whether the next start would ignore the saved value of an option that a client has changed. */
static bool is_overridden_at_restart(const struct settings *settings, size_t id)
{
    const struct option_value *started = &settings->started->values[id];
    const struct option_value *now = &settings->now.values[id];
    return overriding(settings, id) != NULL &&
           (option_table[id].type == OPTION_PATH ? !slice_equal(started->text, now->text)
                                                 : started->number != now->number);
}

static int save_settings(void *context, char *error, size_t error_size)
{
    struct settings *settings = context;
    const char *path = options_string(settings->started, OPTION_CONFIG);
    if (path == NULL) {
        (void)snprintf(error, error_size,
                       "the server has no configuration file; start it with --config FILE");
        return KV_ERR_INVALID;
    }
    struct config_change changes[OPTION_COUNT];
    struct options saved = settings->now; /* as the next start has them */
    saved.file = NULL;
    size_t count = 0;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (settings->changed[i] == NULL) {
            continue;
        }
        if (is_overridden_at_restart(settings, i)) {
            (void)snprintf(error, error_size,
                           "%s would override the saved %s at the next start: set the option back "
                           "before you save, and change it there",
                           overriding(settings, i), option_table[i].name);
            return KV_ERR_INVALID;
        }
        saved.values[i].source = OPTION_FROM_FILE;
        changes[count++] = (struct config_change){.option = &option_table[i],
                                                  .value = slice_of_string(settings->changed[i])};
    }
    if (!server_check_first(&saved, error, error_size)) {
        return KV_ERR_INVALID;
    }
    const unsigned section = settings->file->has_selection ? settings->file->shard : CONFIG_COMMON;
    struct findings findings;
    int err = server_review_change(&saved, &settings->tolerated, error, error_size, &findings);
    findings_done(&findings);
    if (err == 0) {
        err = config_save_section(path, section, changes, count, error, error_size);
    }
    if (err == 0) {
        say(settings, KVAPP_LOG_INFO, "saved the configuration in %.500s", path);
        read_saved_file(settings);
    }
    return err;
}

/* ---- reading the file again ---- */

static bool differs(const struct option_value *a, const struct option_value *b)
{
    return (a->text.data == NULL) != (b->text.data == NULL) || !slice_equal(a->text, b->text);
}

/* Whether the option has another text than when the file was last read. */
static bool file_differs(const struct settings *settings, const struct config_file *file, size_t id)
{
    const struct config_setting *before = &settings->file->settings[id];
    const struct config_setting *after = &file->settings[id];
    return (before->line == 0) != (after->line == 0) || !slice_equal(before->text, after->text);
}

static const char *shown_text(size_t id, const struct option_value *value)
{
    if (option_table[id].is_cluster_wide && value->source == OPTION_NOT_GIVEN) {
        return "the cluster's current value";
    }
    return value->text.data == NULL ? "the default"
           : option_is_secret(id)   ? "(redacted)"
                                    : (const char *)value->text.data;
}

/* Logs what a new file changes, and what it cannot change. If none of its changes has an effect,
 * that counts as a mistake. */
static void report_differences(struct settings *settings, const struct options *before,
                               const struct options *wanted, const struct config_file *file)
{
    size_t count = 0;
    bool has_effect = false;
    const char *ignored = NULL; /* an option that was changed since the last reload, in vain */
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option_value *value = &wanted->values[i];
        const char *name = option_table[i].name;
        if (differs(&before->values[i], value)) {
            count++;
            has_effect = has_effect || option_table[i].at_run_time;
            ignored = file_differs(settings, file, i) ? name : ignored;
            say(settings, option_table[i].at_run_time ? KVAPP_LOG_INFO : KVAPP_LOG_WARN,
                option_table[i].at_run_time
                    ? "configuration: %s changes from %.200s to %.200s"
                    : "configuration: %s stays %.200s until the server is restarted, then it "
                      "becomes %.200s",
                name, shown_text(i, &before->values[i]), shown_text(i, value));
        } else if (file->settings[i].line != 0 && file_differs(settings, file, i) &&
                   overriding(settings, i) != NULL) {
            count++;
            ignored = name;
            say(settings, KVAPP_LOG_WARN,
                "configuration: %s has no effect, because %s overrides it", name,
                overriding(settings, i));
        }
    }
    if (ignored != NULL && !has_effect) {
        (void)snprintf(settings->mistake, sizeof settings->mistake,
                       "the change of %s needs a restart, or is overridden", ignored);
    } else if (count == 0) {
        say(settings, KVAPP_LOG_INFO, "configuration: nothing has changed in %.500s", file->path);
    }
}

/* The newer change of an option counts: that in the file, if it is not what the file had before. */
static void drop_older_changes(const struct settings *settings, const struct config_file *file,
                               char *changed[OPTION_COUNT])
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (changed[i] != NULL && file_differs(settings, file, i)) {
            set_text(&changed[i], NULL);
        }
    }
}

/* A pipe cannot be read again, and would block the server. */
static bool is_regular(const char *path)
{
    struct stat about;
    return stat(path, &about) != 0 || S_ISREG(about.st_mode) || S_ISDIR(about.st_mode);
}

static void read_again(struct settings *settings)
{
    const char *path = options_string(settings->started, OPTION_CONFIG);
    struct config_file *file = NULL;
    if (path == NULL) {
        say(settings, KVAPP_LOG_INFO,
            "signal SIGHUP: nothing to reload, because there is no configuration file (--config)");
        return;
    }
    if (!is_regular(path)) {
        report_mistake(settings, 0, "cannot be reloaded, because it is not a regular file");
        return;
    }
    if (config_file_read_again(settings->file, report_mistake, settings, &file) > 0) {
        say(settings, KVAPP_LOG_WARN, "configuration: not reloaded; fix the file and reload again");
        config_file_free(file);
        return;
    }
    char error[OPTIONS_ERROR_SIZE];
    char *changed[OPTION_COUNT] = {NULL};
    copy_texts(changed, settings->changed);
    drop_older_changes(settings, file, changed);
    const struct options before = settings->now;
    const struct options wanted = merge(settings, file, changed);
    if (use(settings, &wanted, error, sizeof error) != 0) {
        if (strncmp(error, path, strlen(path)) == 0) {
            say_mistake(settings, error);
        } else {
            report_mistake(settings, 0, error);
        }
        say(settings, KVAPP_LOG_WARN, "configuration: not reloaded; fix the file and reload again");
        free_texts(changed);
        config_file_free(file);
        return;
    }
    for (const struct option_text *at = file->texts.warnings; at != NULL; at = at->next) {
        say(settings, KVAPP_LOG_WARN, "%s", at->text);
    }
    for (size_t i = 0; i < settings->tolerated.count; i++) {
        say(settings, KVAPP_LOG_WARN, "%s", settings->tolerated.at[i].text);
    }
    report_differences(settings, &before, &wanted, file);
    free_texts(settings->changed);
    memcpy(settings->changed, changed, sizeof settings->changed);
    use_saved_file(settings, file);
}

static void reload_settings(void *context)
{
    struct settings *settings = context;
    service_reloading(settings->manager, settings->node);
    settings->mistake[0] = '\0';
    read_again(settings);
    if (settings->mistake[0] == '\0') { /* The node has just read its certificate again. */
        (void)snprintf(settings->mistake, sizeof settings->mistake, "%s",
                       settings->node->tls->refused);
    }
    service_reloaded(settings->manager, settings->node, settings->mistake);
    config_reload_answer(settings->mistake[0] == '\0');
}

/* ---- making ---- */

struct settings *settings_new(const struct options *options, enum kvapp_log_level log_level,
                              struct log_style *style)
{
    struct settings *settings = memory_new(1, sizeof *settings);
    settings->started = options;
    settings->now = *options;
    settings->file = options->file;
    settings->style = style;
    settings->log_level = log_level;
    server_review(options, &settings->tolerated);
    settings->functions = (struct kvapp_settings){
        .context = settings,
        .list = list_settings,
        .change = change_settings,
        .save = save_settings,
        .reload = reload_settings,
    };
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if ((config_file_has(&option_table[i]) && !option_table[i].is_cluster_wide) ||
            i == OPTION_CONFIG) {
            settings->sorted[settings->sorted_count++] = (enum option_id)i;
        }
    }
    qsort(settings->sorted, settings->sorted_count, sizeof settings->sorted[0], compare_names);
    return settings;
}

void settings_free(struct settings *settings)
{
    free_texts(settings->changed);
    findings_done(&settings->tolerated);
    use_saved_file(settings, NULL);
    free(settings);
}

const struct kvapp_settings *settings_functions(struct settings *settings)
{
    return &settings->functions;
}

void settings_set_node(struct settings *settings, struct kvapp_node *node, int manager)
{
    settings->node = node;
    settings->manager = manager;
}
