#include "config/program/password.h"

#include "base/fixed_text.h"
#include "base/stand_in.h"
#include "base/utf8.h"
#include "config/config_file.h"
#include "config/lookalike.h"
#include "config/program/interrupt.h"
#include "config/program/line_input.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

/* Ends the text at its first line break. */
static void cut_line(char *text)
{
    text[strcspn(text, "\r\n")] = '\0';
}

bool password_read_file(const char *option, const char *path, char password[PASSWORD_SIZE],
                        char *error, size_t error_size)
{
    struct line_input input = {.file = open(path, O_RDONLY | O_CLOEXEC)};
    struct slice line;
    const int number = errno;
    bool is_read = false;
    while (input.file >= 0 && line_input_next(&input, &line)) {
        text_copy(password, PASSWORD_SIZE, line);
        cut_line(password);
        is_read = true;
        if (line.size > 0) {
            break;
        }
    }
    if (!is_read) {
        /* A word without a slash may be the password itself, which no log may have. */
        const bool is_path = strchr(path, '/') != NULL;
        const char *why = input.file < 0 ? strerror(number) : input.mistake;
        (void)snprintf(
            error, error_size, "--%s: %.200s %s%s%s%s", option, is_path ? path : "the file",
            input.file < 0 ? "cannot be read" : "is empty or unreadable", why == NULL ? "" : ": ",
            why == NULL ? "" : why, is_path ? "" : "; the option takes a path, not the password");
    }
    if (input.file >= 0) {
        (void)close(input.file);
    }
    line_input_done(&input);
    return is_read;
}

/* Copies the value of an environment variable without trailing line breaks, which secrets often
 * have because they were made from a file or with echo. */
static void read_variable(const char *given, char password[PASSWORD_SIZE])
{
    struct buf text = {0};
    if (text_decode(slice_of_string(given), &text) != NULL) {
        buf_clear(&text);
        buf_append_slice(&text, slice_of_string(given));
    }
    while (text.size > 0 && strchr("\r\n", text.data[text.size - 1]) != NULL) {
        text.size--;
    }
    text_copy(password, PASSWORD_SIZE, buf_slice(&text));
    buf_done(&text);
}

/* Whether valid UTF-8 has a character from U+0300 to U+036F, as text from macOS may. */
static bool has_combining_accent(const char *text)
{
    for (const uint8_t *at = (const uint8_t *)text; *at != 0; at++) {
        if (at[0] == 0xcc || (at[0] == 0xcd && at[1] < 0xb0)) {
            return true;
        }
    }
    return false;
}

const char *password_suspicion(const char *password)
{
    const size_t size = strlen(password);
    const char last = size == 0 ? 'x' : password[size - 1];
    char clause[LOOKALIKE_SENTENCE_SIZE];
    for (size_t i = 0; i < size; i++) {
        if (((uint8_t)password[i] < ' ' && password[i] != '\t') || password[i] == 0x7f) {
            return "the password contains a line break or another control character";
        }
    }
    if (size > 1 && password[0] == last && (last == '"' || last == '\'')) {
        return "the password is enclosed in quotes, which count as part of it";
    }
    if (password[0] == ' ' || password[0] == '\t' || last == ' ' || last == '\t') {
        return "the password begins or ends with whitespace, which counts as part of it";
    }
    if (!utf8_is_valid(slice_of_string(password))) {
        return "the password is not valid UTF-8, as if it was saved in a legacy Windows encoding";
    }
    if (has_combining_accent(password)) {
        return "the password has an accent as a separate character, which keyboards do not send";
    }
    return lookalike_explain(slice_of_string(password), clause)
               ? "the password contains a no-break space, a typographic quote or a similar "
                 "character"
               : NULL;
}

const char *password_guessable(struct slice password)
{
    if (stand_in_is_switch(password)) {
        return "this is not a switch, so that word would be the password: choose a real one";
    }
    return stand_in_is_placeholder(password)
               ? "a placeholder is not expanded, so its text would be the password: write the "
                 "password itself"
               : NULL;
}

void password_warn(const char *source, const char *password)
{
    const char *suspicion = password_suspicion(password);
    if (suspicion != NULL) {
        (void)fprintf(stderr, "Note: %s: %s\n", source, suspicion);
    }
}

/* ---- the terminal ---- */

static void print(int terminal, const char *text)
{
    const ssize_t written = write(terminal, text, strlen(text));
    (void)written; /* Without the question, a user can still type. */
}

/* Standard input and output may be files, so it talks to the terminal itself. Returns false if
 * there is none. */
static bool ask(const char *user, char password[PASSWORD_SIZE])
{
    const int terminal = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
    struct termios usual;
    const bool has_terminal = terminal >= 0 && tcgetattr(terminal, &usual) == 0;
    if (has_terminal) {
        struct termios silent = usual;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        interrupt_hold(); /* Ctrl-C must not leave a terminal without an echo. */
        (void)tcsetattr(terminal, TCSAFLUSH, &silent);
        print(terminal, "Password for ");
        print(terminal, user);
        print(terminal, ": ");
        (void)interrupt_read_line(terminal, password, PASSWORD_SIZE);
        (void)tcsetattr(terminal, TCSAFLUSH, &usual);
        print(terminal, "\n");
        interrupt_release(); /* After Ctrl-C, the process ends here. */
    }
    if (terminal >= 0) {
        (void)close(terminal);
    }
    return has_terminal;
}

/* Whether the login is that of the client's configuration file. */
static bool has_user_of_config(const struct options *options)
{
    const struct config_file *file = options->file;
    return file != NULL && file->is_for_client &&
           slice_equal(file->settings[OPTION_USER].text, options->values[OPTION_USER].text);
}

bool password_is_in_config(const struct options *options)
{
    return has_user_of_config(options) && options->file->password.line != 0 &&
           !options_given(options, OPTION_PASSWORD_FILE) && getenv("KVAPP_PASSWORD") == NULL;
}

bool password_read_config(const char *path, char password[PASSWORD_SIZE], char *error,
                          size_t error_size)
{
    struct config_file *file = NULL;
    const bool is_valid = config_file_read_first(path, error, error_size, &file) == 0;
    if (is_valid && file->password.line != 0) {
        text_copy(password, PASSWORD_SIZE, file->password.text);
    }
    config_file_free(file);
    return is_valid;
}

const char *password_initial_file(void)
{
    const char *path = getenv("KVAPP_INITIAL_PASSWORD_FILE");
    return path != NULL && access(path, F_OK) == 0 ? path : NULL;
}

bool password_find(const struct options *options, char ret_password[PASSWORD_SIZE], char *error,
                   size_t error_size)
{
    const char *path = options_string(options, OPTION_PASSWORD_FILE);
    const char *user = options_string(options, OPTION_USER);
    const char *given = getenv("KVAPP_PASSWORD");
    ret_password[0] = '\0';
    if (options->values[OPTION_PASSWORD_FILE].source == OPTION_FROM_FILE &&
        (given != NULL || !has_user_of_config(options))) {
        path = NULL;
    }
    if (path != NULL) {
        return password_read_file("password-file", path, ret_password, error, error_size);
    }
    if (given != NULL) {
        read_variable(given, ret_password);
        return true;
    }
    if (password_is_in_config(options)) {
        text_copy(ret_password, PASSWORD_SIZE, options->file->password.text);
        return true;
    }
    if (user == NULL && password_initial_file() != NULL) {
        return password_read_file(option_table[OPTION_INITIAL_PASSWORD_FILE].name,
                                  password_initial_file(), ret_password, error, error_size);
    }
    if (user != NULL && !ask(user, ret_password)) {
        return EXPLAINED(false, error, error_size,
                         "--user needs a password, and there is no terminal to prompt for it; set "
                         "KVAPP_PASSWORD, or use --password-file");
    }
    return true;
}
