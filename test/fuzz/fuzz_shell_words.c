/* Splits any bytes as a line of the shell, by its own rules and by redis-cli's. Words that are
 * quoted again give the same words. */
#include "base/assert.h"
#include "tools/shell/shell_words.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

typedef int split_fn(struct shell_words *words, struct slice line, char *error, size_t error_size);

static void put_quoted(struct slice word, struct buf *line)
{
    buf_put_u8(line, '"');
    for (size_t i = 0; i < word.size; i++) {
        buf_print(line, "\\x%02x", word.data[i]);
    }
    buf_print(line, "\" ");
}

static void check_split(split_fn *split, struct slice line)
{
    struct shell_words words = {0};
    struct shell_words again = {0};
    struct buf quoted = {0};
    char error[128] = "";
    const int err = split(&words, line, error, sizeof error);
    CHECK(err == 0 || error[0] != '\0');
    for (size_t i = 0; i < words.count; i++) {
        CHECK(words.at[i].data[words.at[i].size] == 0);
        CHECK(words.at[i].size > 0 || shell_words_is_quoted(&words, i));
        put_quoted(words.at[i], &quoted);
    }
    CHECK(split(&again, buf_slice(&quoted), error, sizeof error) == 0);
    CHECK(shell_words_equal(&words, &again));
    buf_done(&quoted);
    shell_words_done(&again);
    shell_words_done(&words);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_split(shell_words_split, slice_of(data, size));
    check_split(shell_words_split_redis, slice_of(data, size));
    return 0;
}
