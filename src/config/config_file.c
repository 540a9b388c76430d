#include "config/config_file.h"

#include "base/escape.h"
#include "base/memory.h"
#include "base/text_encoding.h"
#include "config/config_text.h"
#include "config/lookalike.h"
#include "config/options_internal.h"
#include "config/redis_conf.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    NAME_SIZE_MAX = 64,
    SENTENCE_SIZE = OPTIONS_ERROR_SIZE + 256,
};

struct config_parser {
    struct config_file *file;
    config_mistake_fn mistake;
    void *context;
    size_t mistake_count;
    struct config_setting *settings; /* of the present section, or the common ones */
};

__attribute__((format(printf, 3, 4))) static void reject(struct config_parser *parser, size_t line,
                                                         const char *format, ...)
{
    char sentence[SENTENCE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    parser->mistake_count++;
    if (parser->mistake != NULL) {
        parser->mistake(parser->context, line, sentence);
    }
}

/* ---- names ---- */

bool config_file_has(const struct option *option)
{
    return (option->owners & OWNER_SERVER) != 0 && option->environment != NULL &&
           option != &option_table[OPTION_CONFIG];
}

bool config_file_of_client_has(const struct option *option)
{
    return (option->owners & OWNER_CLIENT) != 0 && option->environment != NULL &&
           option != &option_table[OPTION_CONFIG];
}

const struct option config_password = {.name = "password", .type = OPTION_TEXT};

/* Turns KVAPP_DATA_DIR, Data_Dir and --data-dir into data-dir, also behind `export` and with the
 * dashes of a word processor. Returns an empty name if it is too long. */
static struct slice normalize(struct slice name, char to[NAME_SIZE_MAX])
{
    size_t count = 0;
    for (size_t at = 0; at < name.size;) {
        struct lookalike lookalike;
        const size_t size = lookalike_next(slice_of(name.data + at, name.size - at), &lookalike);
        if (count + size >= NAME_SIZE_MAX) {
            return slice_of(to, 0);
        }
        const uint8_t byte = name.data[at];
        if (lookalike.name != NULL) {
            to[count] = lookalike.plain;
            count += lookalike.plain != '\0';
        } else if (size == 1) {
            to[count++] = (char)(byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a'
                                 : byte == '_'              ? '-'
                                                            : byte);
        } else {
            memcpy(to + count, name.data + at, size);
            count += size;
        }
        at += size;
    }
    struct slice all = slice_of(to, count);
    static const char *const prefixes[] = {"export ", "--", "kvapp-"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        const struct slice prefix = slice_of_string(prefixes[i]);
        if (slice_has_prefix(all, prefix)) {
            all = slice_of(all.data + prefix.size, all.size - prefix.size);
        }
    }
    return all;
}

const struct option *config_file_option(struct slice name)
{
    char normalized[NAME_SIZE_MAX];
    return option_find(normalize(name, normalized));
}

const struct option *config_file_key(struct slice name)
{
    char normalized[NAME_SIZE_MAX];
    const struct slice key = normalize(name, normalized);
    return slice_equal(key, slice_of_string(config_password.name)) ? &config_password
                                                                   : option_find(key);
}

static bool is_for_client(struct slice bytes)
{
    struct config_text text = config_text_of(bytes);
    struct config_line line;
    bool has_user = false;
    bool has_password = false;
    while (config_text_next(&text, &line)) {
        const struct option *option = config_file_key(line.name);
        has_user |= option == &option_table[OPTION_USER];
        has_password |= option == &config_password || option == &option_table[OPTION_PASSWORD_FILE];
    }
    return has_user && has_password;
}

static void reject_name(struct config_parser *parser, const struct config_line *line)
{
    char normalized[NAME_SIZE_MAX];
    char clause[REDIS_CLAUSE_SIZE];
    if (redis_conf_explain(normalize(line->name, normalized), "", clause)) {
        reject(parser, line->number, "%s", clause);
        return;
    }
    const struct option *nearest =
        option_nearest(normalize(line->name, normalized), OWNER_SERVER, config_file_has);
    if (nearest != NULL) {
        parser->settings[nearest - option_table].is_wrong = true;
    }
    struct buf shown = {0};
    escape_text(slice_of(line->name.data, line->name.size > 100 ? 100 : line->name.size), &shown);
    buf_put_u8(&shown, 0);
    if (nearest != NULL) {
        reject(parser, line->number, "%s: unknown option; did you mean %s?",
               (const char *)shown.data, nearest->name);
    } else {
        reject(parser, line->number, "%s: unknown option; `kvapp server --help` lists the options",
               (const char *)shown.data);
    }
    buf_done(&shown);
}

static void reject_option(struct config_parser *parser, size_t line, const struct option *option)
{
    if (option->type == OPTION_SHORT_FORM) {
        reject(parser, line, "%s: only allowed on the command line; write \"%s = %s\"",
               option->name, option_table[option->means].name, option->choices);
    } else if ((option->owners & OWNER_SERVER) != 0) {
        reject(parser, line, "%s: only allowed on the command line; delete this line",
               option->name);
    } else {
        reject(parser, line, "%s: not a server option; delete this line", option->name);
    }
}

/* ---- settings ---- */

/* Earlier versions took a no-break space for a part of the path. If the path with it exists, it has
 * data, and stays in use. */
static void keep_old_path(struct config_parser *parser, const struct config_line *line,
                          struct slice *path)
{
    struct slice old;
    if (config_value_read(line->raw, CONFIG_IN_OLD_FILE, &old) != NULL || old.size == 0 ||
        slice_equal(old, line->value)) {
        return;
    }
    const struct slice kept = option_texts_keep(&parser->file->texts, old);
    if (option_path_exists((const char *)kept.data)) {
        *path = kept;
    }
}

static void read_value(struct config_parser *parser, const struct config_line *line,
                       const struct option *option)
{
    struct config_file *file = parser->file;
    struct config_setting *setting = &parser->settings[option - option_table];
    /* The byte after a value is a blank, a quote, a comment or the end of the line, and all of
     * these have been read. */
    file->values.data[line->value.data + line->value.size - file->values.data] = 0;
    struct slice text = line->value;
    if (option->type == OPTION_PATH) {
        keep_old_path(parser, line, &text);
    }
    char place[SENTENCE_SIZE];
    char error[OPTIONS_ERROR_SIZE];
    struct option_value value = {0};
    setting->line = line->number;
    (void)snprintf(place, sizeof place, "%.200s:%zu: ", file->path, line->number);
    const size_t used = strlen(place);
    (void)snprintf(place + used, sizeof place - used, "%s", option->name);
    if (option_read(option, place, text, &file->texts, &value, error, sizeof error) != 0) {
        setting->is_wrong = true;
        reject(parser, line->number, "%s", error + used);
        return;
    }
    setting->text = value.text;
    setting->number = value.number;
}

/* Returns what the line sets. Reports a mistake and returns NULL if this kind of file has no such
 * option. */
static const struct option *find_option(struct config_parser *parser,
                                        const struct config_line *line)
{
    if (parser->file->is_for_client) {
        const struct option *option = config_file_key(line->name);
        if (option == &config_password || (option != NULL && config_file_of_client_has(option))) {
            return option;
        }
        reject(parser, line->number,
               "not an option of a client's file; `kvapp client --help` lists the options");
        return NULL;
    }
    const struct option *option = config_file_option(line->name);
    if (option == NULL) {
        reject_name(parser, line);
    } else if (!config_file_has(option)) {
        reject_option(parser, line->number, option);
        return NULL;
    }
    return option;
}

static void take_setting(struct config_parser *parser, const struct config_line *line)
{
    struct config_file *file = parser->file;
    const struct option *option = find_option(parser, line);
    if (option == NULL) {
        return;
    }
    struct config_setting *setting =
        option == &config_password ? &file->password : &parser->settings[option - option_table];
    if (setting->line != 0) {
        reject(parser, line->number, "%s: already set on line %zu; delete one of the two lines",
               option->name, setting->line);
    } else if (option == &config_password) {
        setting->line = line->number;
        setting->text = option_texts_keep(&file->texts, line->value);
    } else {
        read_value(parser, line, option);
    }
}

/* The header counts as the section's line `shard = N`. */
static void begin_section(struct config_parser *parser, const struct config_line *line)
{
    struct config_file *file = parser->file;
    struct config_setting **section = &file->sections[line->shard];
    if (file->is_for_client) {
        reject(parser, line->number, "a client's file has no sections: delete this line");
        return;
    }
    if (file->settings[OPTION_SHARD].line != 0) {
        reject(parser, line->number, "a file with sections cannot set `shard`: delete line %zu",
               file->settings[OPTION_SHARD].line);
    }
    if (*section != NULL) {
        reject(parser, line->number, "[shard %u] already begins on line %zu; merge the sections",
               line->shard, (*section)[OPTION_SHARD].line);
    } else {
        char number[NUMBER_TEXT_SIZE];
        (void)snprintf(number, sizeof number, "%u", line->shard);
        *section = memory_new(OPTION_COUNT, sizeof **section);
        (*section)[OPTION_SHARD] = (struct config_setting){
            .line = line->number,
            .text = option_texts_keep(&file->texts, slice_of_string(number)),
            .number = line->shard};
    }
    parser->settings = *section;
}

/* ---- PEM blocks ---- */

/* Remembers where the first certificate and the first key begin. */
static void note_block(struct config_file *file, const struct config_line *line)
{
    const bool is_key = slice_contains(line->whole, "PRIVATE KEY-----");
    const bool is_certificate = slice_contains(line->whole, "CERTIFICATE-----");
    file->key_line = is_key && file->key_line == 0 ? line->number : file->key_line;
    file->certificate_line =
        is_certificate && file->certificate_line == 0 ? line->number : file->certificate_line;
}

/* Makes the file itself the value of a TLS option that it does not set. */
static void use_blocks(struct config_file *file, enum option_id id, size_t line)
{
    struct config_setting *setting = &file->settings[id];
    if (setting->line == 0 && line != 0) {
        *setting = (struct config_setting){.line = line, .text = slice_of_string(file->path)};
    }
}

/* Whether the line has a value after "=". The lines of a key may only end with that sign. */
static bool has_value(struct slice line)
{
    bool is_behind = false;
    for (size_t i = 0; i < line.size; i++) {
        if (is_behind && strchr("= \t\"'", line.data[i]) == NULL) {
            return true;
        }
        is_behind = is_behind || line.data[i] == '=';
    }
    return false;
}

/* Whether the line is inside the text of a key, which a user has pasted where the path of its file
 * belongs. The first line of the key is reported as a mistake. No message may quote the other
 * lines. The key also ends at the next setting, because "-----BEGIN " may have been in a comment.
 */
static bool is_in_key(struct slice line, bool *is_inside)
{
    *is_inside = *is_inside && !has_value(line);
    const bool was_inside = *is_inside;
    if (slice_contains(line, "-----BEGIN ")) {
        *is_inside = true;
    }
    if (slice_contains(line, "-----END ")) {
        *is_inside = false;
    }
    return was_inside;
}

static void read_lines(struct config_parser *parser)
{
    struct config_text text = config_text_of(buf_slice(&parser->file->values));
    struct config_line line;
    bool is_inside = false;
    while (config_text_next(&text, &line)) {
        if (line.is_of_block) {
            /* Without this check, a block that lacks its last line would hide the next options. */
            if (has_value(line.whole)) {
                reject(parser, line.number,
                       "an option inside a certificate or key: its -----END line is missing");
            }
            note_block(parser->file, &line);
            continue;
        }
        if (is_in_key(line.whole, &is_inside)) {
            continue;
        }
        const struct option *option = config_file_option(line.name);
        char clause[REDIS_CLAUSE_SIZE];
        if (option == NULL && !parser->file->is_for_client &&
            redis_conf_explain_line(line.whole, clause)) {
            reject(parser, line.number, "%s", clause);
        } else if (line.mistake != NULL && option != NULL) {
            parser->settings[option - option_table].is_wrong = true;
            reject(parser, line.number, "%s: %s", option->name, line.mistake);
        } else if (line.mistake != NULL) {
            reject(parser, line.number, "%s", line.mistake);
        } else if (line.is_header) {
            begin_section(parser, &line);
        } else if (line.name.size > 0) {
            take_setting(parser, &line);
        }
    }
    if (text.is_in_block) {
        reject(parser, text.line_number,
               "the file ends inside a certificate or key, so it is truncated; copy it again");
    }
    use_blocks(parser->file, OPTION_TLS_CA, parser->file->certificate_line);
    use_blocks(parser->file, OPTION_TLS_CERT, parser->file->key_line);
}

size_t config_file_parse(const char *path, struct slice bytes, config_mistake_fn mistake,
                         void *context, struct config_file **ret_file)
{
    struct config_parser parser = {.mistake = mistake, .context = context};
    *ret_file = NULL;
    if (bytes.size > CONFIG_FILE_SIZE_MAX) {
        reject(&parser, 0, "the file is larger than 1 MiB, the limit for a configuration file");
        return parser.mistake_count;
    }
    struct buf text = {0};
    const char *wrong = text_decode(bytes, &text);
    if (wrong == NULL && text.size > 0 && memchr(text.data, 0, text.size) != NULL) {
        wrong = "the file contains NUL bytes; save it as UTF-8 text";
    }
    struct buf translation = {0};
    if (wrong == NULL && redis_conf_translate(buf_slice(&text), &translation)) {
        wrong = (const char *)translation.data;
    }
    if (wrong != NULL) {
        reject(&parser, 0, "%s", wrong);
        buf_done(&translation);
        buf_done(&text);
        return parser.mistake_count;
    }
    if (slice_has_prefix(bytes, slice_of_string(TEXT_UTF8_MARK))) {
        buf_clear(&text);
        buf_append_slice(&text, bytes); /* An edited file keeps its byte order mark. */
    }
    parser.file = memory_new(1, sizeof *parser.file);
    parser.settings = parser.file->settings;
    parser.file->path = memory_copy_string(path);
    buf_append_slice(&parser.file->values, buf_slice(&text));
    parser.file->text = text;
    /* A zero byte must follow each value, also one at the end of the file. */
    *buf_reserve(&parser.file->values, 1) = 0;
    parser.file->is_for_client = is_for_client(buf_slice(&text));
    read_lines(&parser);
    config_file_find_data_dir(parser.file);
    *ret_file = parser.file;
    return parser.mistake_count;
}

void config_file_free(struct config_file *file)
{
    if (file != NULL) {
        buf_done(&file->text);
        buf_done(&file->values);
        option_texts_done(&file->texts);
        for (size_t i = 0; i < SHARDS_MAX; i++) {
            free(file->sections[i]);
        }
        free(file->path);
        free(file);
    }
}

void config_file_place(const struct config_file *file, enum option_id id, char *place, size_t size)
{
    const size_t line = file->settings[id].line;
    if (line == 0) {
        (void)snprintf(place, size, "%.200s: ", file->path);
    } else {
        (void)snprintf(place, size, "%.200s:%zu: ", file->path, line);
    }
}

/* ---- the file ---- */

/* Reads everything, but not much more than a configuration file may have. Returns 0 or errno. */
static int read_all(const char *path, struct buf *out)
{
    const size_t size = CONFIG_FILE_SIZE_MAX + 1;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return errno;
    }
    out->size = fread(buf_reserve(out, size), 1, size, file);
    const int err = ferror(file) != 0 ? errno : 0;
    (void)fclose(file);
    return err;
}

/* Says whose the file is, and how to change that. */
static void explain_owner(const char *path, char *sentence, size_t size)
{
    struct stat about;
    const bool is_known = stat(path, &about) == 0;
    const struct passwd *user = is_known ? getpwuid(about.st_uid) : NULL;
    char owner[64];
    (void)snprintf(owner, sizeof owner, "%s", user == NULL ? "another user" : user->pw_name);
    user = getpwuid(geteuid());
    if (is_known && user != NULL && about.st_uid != geteuid() && about.st_uid != 0) {
        /* The file belongs to a service, which must still be able to read it. */
        (void)snprintf(sentence, size,
                       "the file is owned by %s and not readable by user %s: run this command as "
                       "%s or as root",
                       owner, user->pw_name, owner);
    } else if (is_known && user != NULL && about.st_uid != geteuid()) {
        (void)snprintf(
            sentence, size,
            "the file is owned by %s and not readable by user %s: run `chown %s: %.200s` as root",
            owner, user->pw_name, user->pw_name, path);
    } else {
        (void)snprintf(sentence, size,
                       "permission denied; check the permissions of the file and its directory");
    }
}

static const char *describe_error(int number)
{
    switch (number) {
    case EISDIR:
        return "is a directory; specify the path of the configuration file";
    case ENOENT:
        return "no such file; check the path (a relative path starts at the current directory)";
    default:
        return strerror(number);
    }
}

/* Whether all users can enter the directories above the file. */
static bool all_can_reach(const char *path)
{
    char *real = realpath(path, NULL);
    bool can_reach = real != NULL;
    for (char *slash; can_reach && (slash = strrchr(real, '/')) != NULL && slash != real;) {
        struct stat about;
        *slash = '\0';
        can_reach = stat(real, &about) == 0 && (about.st_mode & S_IXOTH) != 0;
    }
    free(real);
    return can_reach;
}

/* Checks the file's type, and notes its size and permissions. Returns the number of
 * mistakes. */
static size_t check_attributes(struct config_file *file, config_mistake_fn mistake, void *context)
{
    struct stat about;
    if (stat(file->path, &about) != 0) {
        return 0;
    }
    if (file->certificate_line != 0 && !S_ISREG(about.st_mode)) {
        mistake(context, 0, "a file with certificates must be a regular file, not a pipe");
        return 1;
    }
    file->is_empty = S_ISREG(about.st_mode) && about.st_size == 0;
    file->is_public = (about.st_mode & S_IROTH) != 0 && all_can_reach(file->path);
    return 0;
}

size_t config_file_read(const char *path, config_mistake_fn mistake, void *context,
                        struct config_file **ret_file)
{
    struct buf bytes = {0};
    *ret_file = NULL;
    int err = read_all(path, &bytes);
    size_t mistakes = 1;
    if (err == EACCES) {
        char sentence[SENTENCE_SIZE];
        explain_owner(path, sentence, sizeof sentence);
        mistake(context, 0, sentence);
    } else if (err != 0) {
        mistake(context, 0, describe_error(err));
    } else {
        mistakes = config_file_parse(path, buf_slice(&bytes), mistake, context, ret_file);
        mistakes += *ret_file == NULL ? 0 : check_attributes(*ret_file, mistake, context);
    }
    buf_done(&bytes);
    return mistakes;
}

struct first_mistake {
    const char *path;
    char *text;
    size_t size;
};

static void keep_first(void *context, size_t line, const char *sentence)
{
    const struct first_mistake *first = context;
    if (first->text[0] != '\0') {
        return;
    }
    if (line == 0) {
        (void)snprintf(first->text, first->size, "%.200s: %s", first->path, sentence);
    } else {
        (void)snprintf(first->text, first->size, "%.200s:%zu: %s", first->path, line, sentence);
    }
}

size_t config_file_read_first(const char *path, char *error, size_t error_size,
                              struct config_file **ret_file)
{
    struct first_mistake first = {.path = path, .text = error, .size = error_size};
    error[0] = '\0';
    return config_file_read(path, keep_first, &first, ret_file);
}
