/*
 * The password for the login. It comes from the file that --password-file names, from
 * KVAPP_PASSWORD, from the client's configuration file, or from the terminal. There is no option
 * with the password itself, because other users of the machine can see command lines.
 */
#ifndef CONFIG_PROGRAM_PASSWORD_H
#define CONFIG_PROGRAM_PASSWORD_H

#include "config/options.h"

enum { PASSWORD_SIZE = 1024 };

/* Finds the password; `ret_password` is empty if there is none. Prompts only if a user but no
 * password was given, and there is a terminal. Returns false with a message in `error`. */
bool password_find(const struct options *options, char ret_password[PASSWORD_SIZE], char *error,
                   size_t error_size);

/* Returns the file in KVAPP_INITIAL_PASSWORD_FILE if it exists, or NULL. password_find falls back
 * to it, so that `kvapp client` needs no login in a server's container. */
const char *password_initial_file(void);

/* Whether password_find takes the password from the client's configuration file. */
bool password_is_in_config(const struct options *options);

/* Rereads the password from that file. Returns false with a message in `error`. */
bool password_read_config(const char *path, char password[PASSWORD_SIZE], char *error,
                          size_t error_size);

/* Reads the first non-empty line of the file that an option names. Returns false with a message in
 * `error`. */
bool password_read_file(const char *option, const char *path, char password[PASSWORD_SIZE],
                        char *error, size_t error_size);

/* Returns a hint about a rejected password, such as stray quotes or whitespace, or NULL. */
const char *password_suspicion(const char *password);

/* Returns why anybody could guess a new password, and the remedy, or NULL. */
const char *password_guessable(struct slice password);

/* Prints password_suspicion's hint on standard error, if it has one. `source` is an option or
 * variable. */
void password_warn(const char *source, const char *password);

#endif
