/*
 * A configuration file: options that the environment and the command line override. Its names are
 * those of the option table.
 *
 * A file with a `user` and a `password` or `password-file` is a client's file, and has the options
 * of `kvapp client`. Any other file is a server's.
 *
 * Both kinds may embed PEM blocks. The file itself is then the default for tls-ca, and for tls-cert
 * if one block is a private key. So TLS reads and reloads it like any other certificate file, and
 * the key never becomes the value of an option, which CONFIG GET or a log line could reveal.
 *
 * The file of a machine in a sharded cluster has a section for each of its servers:
 *
 *     data-dir = /srv/kvapp     Lines before the first section are common to all servers.
 *     [shard 0]                 This server's data is in /srv/kvapp/shard-0.
 *     bind = db1:8080
 *     [shard 2]
 *     bind = db1:8081
 *     data-dir = /mnt/other     A section overrides the common lines.
 *
 * PEM blocks are common to all servers, wherever they are.
 */
#ifndef CONFIG_CONFIG_FILE_H
#define CONFIG_CONFIG_FILE_H

#include "base/limits.h"
#include "config/options.h"

enum { CONFIG_FILE_SIZE_MAX = 1024 * 1024 };

struct config_setting {
    size_t line;       /* 0: the file does not have this option */
    struct slice text; /* followed by a zero byte */
    uint64_t number;
    bool is_wrong; /* a mistake concerns this option, so its value is not known */
};

struct config_file {
    char *path;
    struct buf text;   /* the contents, as UTF-8 */
    struct buf values; /* a copy in which a zero byte follows each value */
    struct option_texts texts;
    struct config_setting settings[OPTION_COUNT]; /* common, and those of the selected section */
    struct config_setting *sections[SHARDS_MAX];  /* OPTION_COUNT each; NULL: no such section */
    bool has_selection;                           /* config_file_select_shard has chosen `shard`. */
    unsigned shard;
    struct slice shard_data;   /* the default of data-dir for that shard, or empty */
    struct slice service_data; /* the default of data-dir if a service reads the file, or empty */
    bool has_auto_data_dir;    /* `data-dir = auto`, whose setting has the resulting path */
    bool is_for_client;
    bool is_empty;                  /* a regular file without any bytes */
    bool is_public;                 /* All users of the machine can read it. */
    struct config_setting password; /* in a client's file; no option has the password itself */
    size_t certificate_line;        /* of the first embedded certificate; 0: there is none */
    size_t key_line;                /* of the first embedded private key; 0: there is none */
};

/* Receives an error message, which includes the fix. `line` is 0 if it concerns the whole file. */
typedef void (*config_mistake_fn)(void *context, size_t line, const char *sentence);

/*
 * Reads a file and reports every mistake in it. Returns the number of mistakes. Always sets
 * *ret_file, to NULL if the file is not text; release it with config_file_free. A file with
 * mistakes may only be used for further checks.
 */
size_t config_file_read(const char *path, config_mistake_fn mistake, void *context,
                        struct config_file **ret_file);

/* Like config_file_read, but keeps only the first mistake, with its location: "kvapp.conf:3:
 * ...". */
size_t config_file_read_first(const char *path, char *error, size_t error_size,
                              struct config_file **ret_file);

/* Like config_file_read, but takes the contents of the file. `mistake` may be NULL. */
size_t config_file_parse(const char *path, struct slice bytes, config_mistake_fn mistake,
                         void *context, struct config_file **ret_file);

void config_file_free(struct config_file *file);

enum { CONFIG_PLACE_SIZE = 320 }; /* fits a location and an option name */

/* Writes where the file sets the option: "kvapp.conf:3: ". Writes only the file name if the option
 * is not set there. */
void config_file_place(const struct config_file *file, enum option_id id, char *place, size_t size);

/* Whether a server's configuration file may set the option. */
bool config_file_has(const struct option *option);

/* Whether a client's configuration file may set the option. */
bool config_file_of_client_has(const struct option *option);

/* The line "password = ..." of a client's file, for config_edit. It is not in the option table. */
extern const struct option config_password;

/* Returns the option that a name in a configuration file means: data-dir, DATA_DIR and
 * KVAPP_DATA_DIR are the same. Returns NULL if there is none. */
const struct option *config_file_option(struct slice name);

/* The same, but also returns &config_password. */
const struct option *config_file_key(struct slice name);

/* ---- file_data_dir.c ---- */

/* The value of data-dir with which the location of the file determines the directory. */
#define CONFIG_AUTO_DATA_DIR "auto"

/* Sets `service_data`, and resolves `data-dir = auto`. It is the last step of parsing. */
void config_file_find_data_dir(struct config_file *file);

/* ---- file_shards.c ---- */

/* Whether `kvapp init` or another tool has written the file for a machine: tools/machine. `file`
 * may be NULL in this function and the next two. */
bool config_file_is_of_machine(const struct config_file *file);

bool config_file_has_sections(const struct config_file *file);

/* Returns the lowest shard from `from` on that has a section, or SHARDS_MAX. */
unsigned config_file_next_shard(const struct config_file *file, unsigned from);

/* Returns the setting in a shard's section, or else the common one. */
const struct config_setting *config_file_setting(const struct config_file *file, unsigned shard,
                                                 enum option_id id);

/* Returns the text of that setting, or NULL if the file lacks it. */
static inline const char *config_file_text(const struct config_file *file, unsigned shard,
                                           enum option_id id)
{
    return (const char *)config_file_setting(file, shard, id)->text.data;
}

/* Whether an existing section names its own data directory. Otherwise the shard uses the
 * subdirectory shard-N of the common one. */
bool config_file_has_own_data_dir(const struct config_file *file, unsigned shard);

/* Applies a section to `settings`, at most once for each file. Returns false if it is missing. */
bool config_file_select_shard(struct config_file *file, unsigned shard);

/* Like config_file_read with the path of `before`, and selects the same section. */
size_t config_file_read_again(const struct config_file *before, config_mistake_fn mistake,
                              void *context, struct config_file **ret_file);

/* Selects a section of options->file, and sets --shard. A data directory from the command line or
 * the environment is the parent of the shard's. options_parse calls this if a subcommand that works
 * on a data directory has --shard. Returns 0, or KV_ERR_INVALID if the section is missing. */
int options_select_shard(struct options *options, unsigned shard, char *error, size_t error_size);

/* Makes a copy of the options with its own file, which borrows from `options`. Release it with
 * options_done. */
void options_copy(const struct options *options, struct options *ret_options);

/* The same, and selects an existing section. */
void options_of_shard(const struct options *options, unsigned shard, struct options *ret_options);

/* ---- config_edit.c ---- */

struct config_change {
    const struct option *option;
    struct slice value;
    bool removes; /* The option's line is deleted, and `value` is ignored. */
};

/* Appends `text`, a valid configuration file, with the changes applied. Preserves comments, order
 * and spelling. Options that the file does not set yet are added at the end. If the file has
 * sections, only its common lines change. */
void config_edit(struct slice text, const struct config_change *changes, size_t count,
                 struct buf *out);

enum { CONFIG_COMMON = SHARDS_MAX }; /* in place of a shard: the lines before the first section */

/* Like config_edit, for the section of a shard, which it adds if necessary. */
void config_edit_section(struct slice text, unsigned shard, const struct config_change *changes,
                         size_t count, struct buf *out);

/* Appends `text`, a valid configuration file, with its embedded PEM blocks replaced by `blocks`. */
void config_edit_blocks(struct slice text, struct slice blocks, struct buf *out);

/* Appends the PEM blocks of a configuration file, without indentation or empty lines. */
void config_copy_blocks(struct slice text, struct buf *out);

/* Whether a file can store the value. The format cannot escape line breaks or quotes. */
bool config_edit_can_write(struct slice value);

#endif
