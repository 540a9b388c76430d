/*
 * While a line is edited, the terminal delivers Ctrl-C as a plain character ("isig" is off in
 * libedit's edit mode), so no signal handler and no global variable is needed. While a command
 * runs, the terminal is in its normal mode, and Ctrl-C sends SIGINT (see interrupt.h).
 */
#include "tools/shell/editor.h"

#include "config/program/destination.h"
#include "config/program/interrupt.h"
#include "tools/shell/completion.h"
#include "tools/shell/line.h"

#include "base/memory.h"

#include <fcntl.h>
#include <histedit.h>
#include <langinfo.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { HISTORY_SIZE = 1000 };

struct editor {
    EditLine *line;
    History *history;
    char *history_path; /* the file for the history; NULL: the history is not saved */
    const char *prompt;
    offer_keys_fn *offer_keys;
    void *context; /* of offer_keys */
    bool cancelled;
};

static struct editor *editor_of(EditLine *line)
{
    struct editor *editor = NULL;
    (void)el_get(line, EL_CLIENTDATA, &editor);
    return editor;
}

static char *print_prompt(EditLine *line)
{
    return (char *)(uintptr_t)editor_of(line)->prompt;
}

static unsigned char cancel(EditLine *line, int key)
{
    (void)key;
    editor_of(line)->cancelled = true;
    return CC_EOF;
}

/* Ctrl-Z. libedit's signal handler restores the terminal and sets it up again afterwards. */
static unsigned char suspend(EditLine *line, int key)
{
    (void)line;
    (void)key;
    (void)raise(SIGTSTP);
    return CC_REDISPLAY;
}

/* The tab key. Inserts what all candidates have in common, and a space after a complete name: "de"
 * becomes "delete ". If there is nothing to insert, prints the candidates. */
static unsigned char complete(EditLine *line, int key)
{
    (void)key;
    const LineInfo *info = el_line(line);
    struct completion completion;
    const struct slice text = slice_of(info->buffer, (size_t)(info->cursor - info->buffer));
    completion_find(text, &completion);
    if (completion.takes_key) {
        const struct editor *editor = editor_of(line);
        const size_t size = completion.word_size;
        editor->offer_keys(editor->context, slice_of(text.data + text.size - size, size),
                           &completion);
    }
    if (completion.count == 0) {
        return CC_REFRESH_BEEP;
    }
    const char *first = completion.names[0];
    if (completion.common_size > completion.word_size || completion.whole) {
        char rest[COMPLETION_SIZE + 1];
        (void)snprintf(rest, sizeof rest, "%.*s%s",
                       (int)(completion.common_size - completion.word_size),
                       first + completion.word_size, completion.whole ? " " : "");
        return el_insertstr(line, rest) == 0 ? CC_REFRESH : CC_ERROR;
    }
    (void)fputc('\n', stdout);
    for (size_t i = 0; i < completion.count; i++) {
        (void)fprintf(stdout, "%s%s", completion.names[i], i + 1 == completion.count ? "\n" : "  ");
    }
    (void)fflush(stdout);
    return CC_REDISPLAY;
}

/* libedit decodes input by the locale. Without a UTF-8 locale it would reject most characters. */
static void use_utf8(void)
{
    (void)setlocale(LC_CTYPE, "");
    if (strcmp(nl_langinfo(CODESET), "UTF-8") != 0) {
        (void)setlocale(LC_CTYPE, "C.UTF-8");
    }
}

/* Only a regular file can hold the history. libedit makes the file private, which must not happen
 * to /dev/null, and it would block on a pipe. */
static bool can_keep_history(const char *path)
{
    struct stat found;
    return path != NULL && path[0] != '\0' && (stat(path, &found) != 0 || S_ISREG(found.st_mode));
}

static void open_history(struct editor *editor, const char *path)
{
    HistEvent event;
    editor->history = history_init();
    if (editor->history == NULL) {
        return;
    }
    (void)history(editor->history, &event, H_SETSIZE, HISTORY_SIZE);
    (void)history(editor->history, &event, H_SETUNIQUE, 1);
    (void)el_set(editor->line, EL_HIST, history, editor->history);
    if (can_keep_history(path)) {
        editor->history_path = memory_copy_string(path);
        (void)history(editor->history, &event, H_LOAD, path);
    }
}

/* Uses el_wset, because el_set leaks its copies of the names. */
static void bind_keys(EditLine *line)
{
    (void)el_wset(line, EL_ADDFN, L"kvapp-complete", L"Complete a command", complete);
    (void)el_wset(line, EL_ADDFN, L"kvapp-cancel", L"Discard the line", cancel);
    (void)el_wset(line, EL_ADDFN, L"kvapp-suspend", L"Suspend the shell", suspend);
    (void)el_source(line, NULL);
    (void)el_set(line, EL_BIND, "^I", "kvapp-complete", NULL);
    (void)el_set(line, EL_BIND, "^C", "kvapp-cancel", NULL);
    (void)el_set(line, EL_BIND, "^Z", "kvapp-suspend", NULL);
    (void)el_set(line, EL_SETTY, "-d", "-isig", NULL);
}

struct editor *editor_new(const char *history_path, offer_keys_fn *offer_keys, void *context)
{
    use_utf8();
    EditLine *line = el_init("kvapp", stdin, stdout, stderr);
    if (line == NULL) {
        return NULL;
    }
    struct editor *editor = memory_new(1, sizeof *editor);
    editor->line = line;
    editor->offer_keys = offer_keys;
    editor->context = context;
    (void)el_set(line, EL_CLIENTDATA, editor);
    (void)el_set(line, EL_PROMPT, print_prompt);
    (void)el_set(line, EL_SIGNAL, 1);
    (void)el_set(line, EL_EDITOR, "emacs");
    open_history(editor, history_path);
    bind_keys(line);
    return editor;
}

/* Adds the line to the file, which another shell may have changed since this one began. */
static void save_line(const char *path, const char *text)
{
    const int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    History *saved = file < 0 ? NULL : history_init();
    if (saved != NULL && destination_lock(file, true)) {
        HistEvent event;
        (void)history(saved, &event, H_SETSIZE, HISTORY_SIZE);
        (void)history(saved, &event, H_SETUNIQUE, 1);
        (void)history(saved, &event, H_LOAD, path);
        (void)history(saved, &event, H_ENTER, text);
        (void)history(saved, &event, H_SAVE, path);
    }
    if (saved != NULL) {
        history_end(saved);
    }
    if (file >= 0) {
        (void)close(file);
    }
}

void editor_free(struct editor *editor)
{
    if (editor == NULL) {
        return;
    }
    if (editor->history != NULL) {
        history_end(editor->history);
    }
    el_end(editor->line);
    free(editor->history_path);
    free(editor);
}

enum editor_event editor_next(struct editor *editor, const char *prompt, struct slice *ret_line)
{
    int count = 0;
    editor->prompt = prompt;
    editor->cancelled = false;
    interrupt_forget();
    /* el_gets switches the terminal to edit mode only after it has printed the prompt. A Ctrl-D in
     * between would get lost, so switch before. */
    (void)el_set(editor->line, EL_PREP_TERM, 1);
    const char *text = el_gets(editor->line, &count);
    if (editor->cancelled) {
        (void)fputs("^C\n", stdout);
        return EDITOR_CANCELLED;
    }
    if (text == NULL || count <= 0) {
        return EDITOR_END;
    }
    size_t size = strlen(text);
    struct slice line = slice_of(text, size > 0 && text[size - 1] == '\n' ? size - 1 : size);
    HistEvent event;
    if (line.size > 0 && editor->history != NULL && !line_may_have_password(line)) {
        (void)history(editor->history, &event, H_ENTER, text);
        if (editor->history_path != NULL) {
            save_line(editor->history_path, text);
        }
    }
    *ret_line = line;
    return EDITOR_LINE;
}
