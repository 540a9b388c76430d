/*
 * The option parser. Like the help and the error messages, it is driven by the option table
 * (option_table.h).
 *
 * The command line overrides the environment, the environment overrides the configuration file
 * (config_file.h), and that overrides the default. If an option is repeated on the command line,
 * the last value counts, unless the option is a list.
 */
#ifndef CONFIG_OPTIONS_H
#define CONFIG_OPTIONS_H

#include "base/bytes.h"
#include "config/option_table.h"
#include "kvapp/err.h"

#include <stdio.h>

enum { OPTIONS_ERROR_SIZE = 1024 }; /* the size of the buffer for an error message */

/* The positions of the choices of --tls. */
enum option_tls { OPTION_TLS_OFF, OPTION_TLS_ALLOW, OPTION_TLS_REQUIRE };

/* The positions of the choices of --io. Those of --reads are enum kvapp_reads. */
enum option_io { OPTION_IO_AUTO, OPTION_IO_URING, OPTION_IO_PORTABLE };

struct subcommand {
    const char *name;
    const char *usage;   /* the arguments in "Usage: kvapp name [options] arguments" */
    const char *summary; /* a short phrase for the overview */
    const char *about;   /* the text of its help */
    enum option_owner owner;
    bool takes_arguments;
};

/* All subcommands. The last element has no name. */
extern const struct subcommand subcommand_table[];

/* Finds a subcommand by its name. Returns NULL if there is none. */
const struct subcommand *subcommand_find(struct slice name);

/* Where the value of an option comes from. Later ones override earlier ones. */
enum option_source {
    OPTION_NOT_GIVEN, /* the value is the default, if there is one */
    OPTION_FROM_FILE,
    OPTION_FROM_ENVIRONMENT,
    OPTION_FROM_COMMAND_LINE,
    OPTION_CHANGED, /* while the server was running */
};

struct option_value {
    enum option_source source;
    struct slice text; /* borrowed and followed by a zero byte; data is NULL without a value */
    uint64_t number;   /* the value of numbers, choices and flags */
};

struct option_text {
    struct option_text *next;
    char text[];
};

/* Strings that were allocated during parsing. They live as long as the options. */
struct option_texts {
    struct option_text *kept;     /* copies of values, which the options own */
    struct option_text *warnings; /* whole sentences */
};

struct config_file;

struct options {
    const struct subcommand *subcommand; /* NULL if the first word is not a subcommand */
    struct option_value values[OPTION_COUNT];
    bool has_empty_variable[OPTION_COUNT]; /* which counts as not set */
    bool is_assigned[OPTION_COUNT];        /* by the cluster, in place of the file: tools/machine */
    struct slice *arguments; /* all words that are not options, without the subcommand */
    size_t argument_count;
    struct config_file *file; /* NULL: none was named */
    struct option_texts texts;
    const char *found; /* a clause about the default file that is in use, or NULL */
};

/* Returns the value of an environment variable, or NULL. */
typedef const char *(*environment_fn)(void *context, const char *name);

/* Returns the first word that is not an option. Its data is NULL if there is none, or if an unknown
 * option comes before it: the next word may be that option's value. */
struct slice options_first_word(const struct slice *words, size_t count);

/* Returns the subcommand that the first word names, or NULL. */
const struct subcommand *options_subcommand(const struct slice *words, size_t count);

/*
 * Parses the command line without the program's name. The first word that is not an option is the
 * subcommand. Options may be anywhere before a word "--". A zero byte must follow each word.
 * Without a known subcommand, it returns 0 with `subcommand` NULL and sets only OPTION_HELP and
 * OPTION_VERSION. If `environment` is NULL, it reads no variables.
 *
 * Returns 0, or KV_ERR_INVALID with a message for the user in `error`. After an error there is
 * nothing to release, and options_subcommand finds the subcommand.
 */
int options_parse(const struct slice *words, size_t count, environment_fn environment,
                  void *context, struct options *ret_options, char *error, size_t error_size);

/* Parses the words after a command in the shell. They may contain only options of `owner`, and the
 * environment is not used. */
int options_parse_words(enum option_owner owner, const struct slice *words, size_t count,
                        struct options *ret_options, char *error, size_t error_size);

/* A single dash and negative numbers, including -inf, are arguments rather than options. */
bool options_looks_like_option(struct slice word);

void options_done(struct options *options);

/* Resets each option that neither the environment nor the command line has set to its value in
 * `file`, or else to its default. The file must outlive the options. */
void options_use_file(struct options *options, const struct config_file *file);

/* ---- default files (options_find.c) ---- */

/* Returns kvapp's directory in the one that an XDG variable names, or else `fallback` with its ~
 * expanded. The caller frees it. */
char *options_xdg_directory(const char *variable, const char *fallback);

/* Returns $XDG_CONFIG_HOME/kvapp, by default ~/.config/kvapp, where `kvapp init` writes its files.
 * The caller frees it. */
char *options_default_directory(void);

/* The name of the administrator's file in that directory. */
#define OPTIONS_ADMIN_FILE "admin.conf"

/*
 * Lets a tool without --config use the administrator's file in `directory`, if there is one. With
 * --cluster, the file applies only if it lists one of those servers, so its password never goes to
 * another cluster. Returns 0, or KV_ERR_INVALID with a message if the file has a mistake.
 */
int options_find_admin_file(struct options *options, const char *directory, char *error,
                            size_t error_size);

/*
 * If a client was given no cluster address, takes it from the configuration file of this machine's
 * service, if there is one. Both functions set options->found, for messages about servers that
 * cannot be reached.
 */
void options_find_servers(struct options *options, const char *path);

/* ---- checks and values ---- */

/* Checks the ports in --bind, --listen and --cluster, as options_parse does. */
int options_check_ports(const struct options *options, char *error, size_t error_size);

/* Whether the variable begins with KVAPP_, but no subcommand reads it. */
bool options_is_unknown_variable(struct slice name);

/* Returns the option of these owners that an unknown variable probably means, or NULL. */
const struct option *options_mistyped_variable(struct slice name, unsigned owners);

/*
 * Whether the variable is a Kubernetes service variable rather than a kvapp option. For a service
 * named kvapp-http, Kubernetes sets KVAPP_HTTP_PORT=tcp://10.0.0.1:80, KVAPP_HTTP_SERVICE_HOST and
 * others in each container. None of them is an option.
 */
bool options_is_of_kubernetes(struct slice name, struct slice value);

static inline bool options_given(const struct options *options, enum option_id id)
{
    return options->values[id].source != OPTION_NOT_GIVEN;
}

/* Whether the option was given on the command line. */
static inline bool options_typed(const struct options *options, enum option_id id)
{
    return options->values[id].source == OPTION_FROM_COMMAND_LINE;
}

static inline uint64_t options_number(const struct options *options, enum option_id id)
{
    return options->values[id].number;
}

/* Returns the option's value as text, or NULL if it has none. */
static inline const char *options_string(const struct options *options, enum option_id id)
{
    return (const char *)options->values[id].text.data;
}

typedef bool (*option_filter_fn)(const struct option *option);

/* Returns the option of `owners` whose name is close to a mistyped one, or NULL. Without a filter,
 * all options count. */
const struct option *option_nearest(struct slice name, unsigned owners, option_filter_fn filter);

/*
 * Checks whether `text` is a valid value for the option. A flag accepts yes/no, true/false, on/off
 * and 1/0. Returns 0, or KV_ERR_INVALID with a message in `error` that begins with `name`.
 */
int option_check(const struct option *option, const char *name, struct slice text,
                 uint64_t *ret_number, char *error, size_t error_size);

/*
 * Normalizes a value (options_read.c) and checks it. Sets the text and the number of *ret_value.
 * That text is either `text` or a copy owned by `texts`, which also collects the warnings. Both the
 * input and the output text are NUL-terminated. Returns the same as option_check.
 */
int option_read(const struct option *option, const char *name, struct slice text,
                struct option_texts *texts, struct option_value *ret_value, char *error,
                size_t error_size);

/* Whether a value of --http-host is a boolean or includes a port. The server then opens no HTTP
 * port, as in version 0.2, instead of waiting for the name to resolve. */
bool options_is_no_host(const char *text);

/* Adds a sentence to the warnings. */
__attribute__((format(printf, 2, 3))) void option_texts_warn(struct option_texts *texts,
                                                             const char *format, ...);
/* Returns a NUL-terminated copy of the text, which `texts` owns. */
struct slice option_texts_keep(struct option_texts *texts, struct slice text);
void option_texts_done(struct option_texts *texts);

/* Returns a copy of the path in which a leading ~, $HOME or ${HOME} is expanded. The caller frees
 * it. */
char *option_path(const char *path);

/* ---- help (options_help.c) ---- */

/* Returns the heading of a group in help, man pages and the reference. */
const char *option_group_title(enum option_group group);

/* Prints the list of subcommands. */
void options_print_overview(FILE *out);

/* Prints the first part of a subcommand's help, which ends before the options. */
void options_print_about(FILE *out, const struct subcommand *subcommand);

/* Prints the help of one subcommand. */
void options_print_help(FILE *out, const struct subcommand *subcommand);

/* Prints the options of `owner`. */
void options_print_list(FILE *out, enum option_owner owner);

/* Returns the explanation of an option for a subcommand or command. */
const char *option_help(const struct option *option, enum option_owner owner);

/* Writes the default, the range and the environment variable: "default 8M; 1M..64G; $KVAPP_...". */
void option_write_range(const struct option *option, char *out, size_t out_size);

/* Whether the words are a command of `kvapp client` that ends with the rules of a user, which may
 * begin with a dash: ACL SETUSER or `user add`. The last rules may come from standard input. */
bool options_precede_rules(const struct slice *words, size_t count);

#endif
