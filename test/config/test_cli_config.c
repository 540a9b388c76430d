/* Configuration files: every form in which people write them, and every mistake in one reading. */
#include "base/prng.h"
#include "config/config_example.h"
#include "config/config_file.h"
#include "config/review.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct mistakes {
    char text[4096];
};

static void add_mistake(void *context, size_t line, const char *sentence)
{
    struct mistakes *mistakes = context;
    const size_t used = strlen(mistakes->text);
    (void)snprintf(mistakes->text + used, sizeof mistakes->text - used, "%zu: %s\n", line,
                   sentence);
}

/* Returns the file, or NULL if it has mistakes. */
static struct config_file *parse(struct slice text, struct mistakes *mistakes)
{
    struct config_file *file = NULL;
    mistakes->text[0] = '\0';
    if (config_file_parse("test.conf", text, add_mistake, mistakes, &file) > 0) {
        config_file_free(file);
        return NULL;
    }
    assert_non_null(file);
    return file;
}

static void expect_text(const char *text, enum option_id id, const char *value)
{
    struct mistakes mistakes;
    print_message("%.200s\n", text);
    struct config_file *file = parse(slice_of_string(text), &mistakes);
    assert_string_equal(mistakes.text, "");
    assert_non_null(file);
    assert_string_equal((const char *)file->settings[id].text.data, value);
    config_file_free(file);
}

static void a_value_may_be_written_in_many_forms(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "data-dir = /srv/a",
        "data-dir=/srv/a\n",
        "  data-dir\t=\t/srv/a  \r\n",
        "\357\273\277data-dir = /srv/a",
        "DATA_DIR = \"/srv/a\"",
        "KVAPP_DATA_DIR='/srv/a'",
        "Data-Dir = /srv/a # a comment",
        "data-dir = /srv/a\t; a comment",
        "data-dir = \"/srv/a\"# a comment",
        "# data-dir = /srv/b\n;data-dir = /srv/c\n\n   \ndata-dir = /srv/a",
        "\r\rdata-dir = /srv/a\rverbose = yes",
        "# a comment\rdata-dir = /srv/a\r# another\r",
        "--data-dir = /srv/a",
        "# The file of a key starts with -----BEGIN PRIVATE KEY-----\ndata-dir = /srv/a",
        "# tls-key = -----BEGIN KEY-----\nMIGH\nAQ==\n-----END KEY-----\ndata-dir = /srv/a",
        "export KVAPP_DATA_DIR='/srv/a'",
        "data\u2013dir\u00a0=\u00a0/srv/a\u200b",
        "\u00a0data-dir =\u00a0\"/srv/a\"\u202f# a comment",
        "data-dir = /srv/a\u00a0# a comment",
        "data-dir =\xa0/srv/a",
    };
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        expect_text(lines[i], OPTION_DATA_DIR, "/srv/a");
    }
}

static void a_value_may_be_spelled_in_many_ways(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        enum option_id id;
        uint64_t number;
    } cases[] = {
        {"log-level = INFO", OPTION_LOG_LEVEL, 2},
        {"verbose = YES", OPTION_VERBOSE, 1},
        {"verbose = Off", OPTION_VERBOSE, 0},
        {"tls = Require", OPTION_TLS, OPTION_TLS_REQUIRE},
        {"memory-max = 2 GB", OPTION_MEMORY_MAX, 2ULL << 30},
        {"memory-max = 1.5GiB # half", OPTION_MEMORY_MAX, 3ULL << 29},
        {"heartbeat-interval = 2 seconds", OPTION_HEARTBEAT_INTERVAL, 2000},
        {"node-id = \u00a07\ufeff", OPTION_NODE_ID, 7},
        {"node-id = 1\u200b2", OPTION_NODE_ID, 12},
        {"node-id = \uff11\uff12", OPTION_NODE_ID, 12},
        {"slowlog-log-slower-than = \u22121", OPTION_SLOWLOG_LOG_SLOWER_THAN, UINT64_MAX},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct mistakes mistakes;
        print_message("%s\n", cases[i].line);
        struct config_file *file = parse(slice_of_string(cases[i].line), &mistakes);
        assert_string_equal(mistakes.text, "");
        assert_int_equal(file->settings[cases[i].id].number, cases[i].number);
        config_file_free(file);
    }
    expect_text("timing-mode = DEMO", OPTION_TIMING_MODE, "demo");
    expect_text("cluster = 1=a:1,\u00a02=b:2,\t3=c:3", OPTION_CLUSTER, "1=a:1, 2=b:2, 3=c:3");
}

static void signs_that_nobody_sees_are_named(void **state)
{
    (void)state;
    struct mistakes mistakes;
    assert_null(parse(slice_of_string("bind = 10.0.0.1\u20118080\nio = \u201cauto\u201d\n"
                                      "memory-max = 1,5G\nlisten = \u2212"),
                      &mistakes));
    assert_string_equal(
        mistakes.text,
        "1: bind: \"10.0.0.1-8080\" is not an address: expected host:port (port 1 to 65535); there "
        "is a typographic dash after \"10.0.0.1\"; retype it\n2: io: the value begins with a "
        "typographic quote: use \" or ' instead, or no quotes\n3: memory-max: \"1,5G\" is not a "
        "size in 0, 1M..1048576G; use bytes, or a unit as in 512M, without a comma\n4: listen: "
        "\"-\" is not an address: expected host:port (port 1 to 65535); it begins with a "
        "typographic dash; retype it\n");
}

/* Windows once saved texts so. The path is another one than its user sees. */
static void a_new_path_that_is_not_in_utf8_is_doubtful(void **state)
{
    (void)state;
    struct mistakes mistakes;
    struct config_file *file = parse(slice_of_string("\ndata-dir = /srv/d\xe4ta"), &mistakes);
    assert_string_equal((const char *)file->settings[OPTION_DATA_DIR].text.data, "/srv/d\xe4ta");
    struct options options = {.subcommand = subcommand_find(slice_of_string("server")),
                              .file = file};
    char error[OPTIONS_ERROR_SIZE];
    options_use_file(&options, file);
    assert_int_equal(review_tool(&options, NULL, error, sizeof error), KV_ERR_INVALID);
    assert_non_null(strstr(error, "test.conf:2: data-dir: the path"));
    options_done(&options);
}

/* The text as Windows and PowerShell save it. */
static void utf16_is_read(void **state)
{
    (void)state;
    static const char text[] = "# \u00e4\U0001f600\r\nnode-id = 7\r\n";
    for (int is_big = 0; is_big < 2; is_big++) {
        struct buf bytes = {0};
        const uint16_t units[] = {0xfeff, '#', ' ', 0xe4, 0xd83d, 0xde00, '\r', '\n'};
        for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
            buf_put_u8(&bytes, (uint8_t)(is_big ? units[i] >> 8 : units[i]));
            buf_put_u8(&bytes, (uint8_t)(is_big ? units[i] : units[i] >> 8));
        }
        for (const char *at = strchr(text, 'n'); *at != '\0'; at++) {
            buf_put_u8(&bytes, is_big ? 0 : (uint8_t)*at);
            buf_put_u8(&bytes, is_big ? (uint8_t)*at : 0);
        }
        struct mistakes mistakes;
        struct config_file *file = parse(buf_slice(&bytes), &mistakes);
        assert_string_equal(mistakes.text, "");
        assert_int_equal(file->settings[OPTION_NODE_ID].number, 7);
        assert_true(slice_equal(buf_slice(&file->text), slice_of_string(text)));
        config_file_free(file);
        assert_null(parse(slice_of(bytes.data, bytes.size - 1), &mistakes));
        assert_non_null(strstr(mistakes.text, "in the middle of a character"));
        buf_done(&bytes);
    }
}

static void quotes_and_words_keep_signs_that_would_begin_a_comment(void **state)
{
    (void)state;
    expect_text("data-dir = /srv/a#b;c", OPTION_DATA_DIR, "/srv/a#b;c");
    expect_text("data-dir = \"/srv/a # b\" # c", OPTION_DATA_DIR, "/srv/a # b");
    expect_text("data-dir = '/srv/\"a\" ; b' ; c", OPTION_DATA_DIR, "/srv/\"a\" ; b");
    expect_text("data-dir = /srv/it's", OPTION_DATA_DIR, "/srv/it's");
    expect_text("data-dir = a = b", OPTION_DATA_DIR, "a = b");
}

static void a_long_line_is_not_cut(void **state)
{
    (void)state;
    char text[5000] = "data-dir = /";
    const size_t size = strlen(text);
    memset(text + size, 'a', sizeof text - size - 1);
    text[sizeof text - 1] = '\0';
    expect_text(text, OPTION_DATA_DIR, text + size - 1);
}

static void every_mistake_is_reported_with_its_line_and_cure(void **state)
{
    (void)state;
    struct mistakes mistakes;
    assert_null(parse(slice_of_string("bind = a:1\n[server]\ndata-dri = x\nverbose\nverbose = "
                                      "maybe\nBIND = b:1\ndebug-mode = yes\nheartbeat-interval =\n"
                                      "data-dir = \"x\ndata-dir = \xe2\x80\x9cx\xe2\x80\x9d\n"
                                      "colour = red\ntimeout = 5\n= 3\ndata-dir = 'a' b"),
                      &mistakes));
    assert_string_equal(
        mistakes.text,
        "2: sections other than [shard N] are not supported: delete this line\n"
        "3: data-dri: unknown option; did you "
        "mean data-dir?\n4: missing \"=\": write \"name = value\", such as \"verbose = yes\"\n5: "
        "verbose: \"maybe\" is not one of yes, no\n6: bind: already set on line 1; delete one of "
        "the two lines\n7: debug-mode: only allowed on the command line; write \"timing-mode = "
        "debug\"\n8: heartbeat-interval: missing value: add one, or delete the line to use the "
        "default\n9: data-dir: the value has no closing quote\n10: data-dir: the value begins with "
        "a typographic quote: use \" or ' instead, or no quotes\n11: colour: unknown option; "
        "`kvapp server --help` lists the options\n12: timeout: not a server option; delete this "
        "line\n13: missing option name before \"=\": write \"name = value\"\n14: data-dir: "
        "unexpected text after the closing quote: quote the whole value, or start a comment with "
        "#\n");
}

static void files_that_are_not_text_are_explained(void **state)
{
    (void)state;
    static const struct {
        const char *bytes;
        size_t size;
        const char *mistake;
    } cases[] = {
        {"a\0=\0b\0", 6,
         "0: the text is in UTF-16 or UTF-32 without a byte order mark; save it as UTF-8, or "
         "convert it: iconv -f UTF-16 -t UTF-8\n"},
        {"\xff\xfe\x3d\xd8=\0", 6,
         "0: the text is not valid in the encoding of its byte order mark; save it as UTF-8\n"},
        {"verbose = yes\0", 14, "0: the file contains NUL bytes; save it as UTF-8 text\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct mistakes mistakes;
        assert_null(parse(slice_of(cases[i].bytes, cases[i].size), &mistakes));
        assert_string_equal(mistakes.text, cases[i].mistake);
    }
}

static void an_edit_leaves_the_rest_of_the_file(void **state)
{
    (void)state;
    static const struct {
        const char *before;
        const char *after;
    } cases[] = {
        {"# mine\r\n  MEMORY_MAX=\"1M\"   # small\r\nverbose = no\r\n",
         "# mine\r\n  MEMORY_MAX=512M   # small\r\nverbose = no\r\n"},
        {"verbose = no", "verbose = no\nmemory-max = 512M\n"},
        {"", "memory-max = 512M\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct config_change change = {.option = &option_table[OPTION_MEMORY_MAX],
                                             .value = slice_of_string("512M")};
        struct buf out = {0};
        config_edit(slice_of_string(cases[i].before), &change, 1, &out);
        buf_put_u8(&out, 0);
        assert_string_equal((const char *)out.data, cases[i].after);
        buf_done(&out);
    }
}

/* ---- sections ---- */

static const char with_sections[] = "data-dir = /srv/a\ncluster = a,b/c,d\npriority = 5\n"
                                    "[shard 0] # first\npriority = 2\n"
                                    "[shard 3]\ndata-dir = /mnt/b\njoin = c:1\n"
                                    "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n";

static struct config_file *select_shard(unsigned shard)
{
    struct mistakes mistakes;
    struct config_file *file = parse(slice_of_string(with_sections), &mistakes);
    assert_string_equal(mistakes.text, "");
    assert_false(config_file_select_shard(file, 1));
    assert_true(config_file_select_shard(file, shard));
    assert_int_equal(file->settings[OPTION_SHARD].number, shard);
    assert_string_equal((const char *)file->settings[OPTION_TLS_CA].text.data, "test.conf");
    return file;
}

static void a_section_overrides_the_common_lines(void **state)
{
    (void)state;
    struct config_file *file = select_shard(0);
    assert_int_equal(file->settings[OPTION_PRIORITY].number, 2);
    assert_string_equal((const char *)file->settings[OPTION_DATA_DIR].text.data, "/srv/a/shard-0");
    assert_non_null(file->settings[OPTION_CLUSTER].text.data);
    config_file_free(file);
    file = select_shard(3);
    assert_int_equal(file->settings[OPTION_PRIORITY].number, 5);
    assert_string_equal((const char *)file->settings[OPTION_DATA_DIR].text.data, "/mnt/b");
    assert_null(file->settings[OPTION_CLUSTER].text.data);
    config_file_free(file);
}

static void mistakes_in_sections_are_explained(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"[shard 16]", "1: a section begins with"},
        {"[shard", "1: a section begins with"},
        {"[shard]", "1: a section begins with"},
        {"[shard 1] x", "1: a section begins with"},
        {"[shard 1]\n[shard 1]", "2: [shard 1] already begins on line 1"},
        {"shard = 1\n[shard 1]", "2: a file with sections cannot set `shard`"},
        {"[shard 1]\nshard = 2", "2: shard: already set on line 1"},
        {"user = a\npassword = b\n[shard 1]", "3: a client's file has no sections"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct mistakes mistakes;
        assert_null(parse(slice_of_string(cases[i][0]), &mistakes));
        assert_memory_equal(mistakes.text, cases[i][1], strlen(cases[i][1]));
    }
}

static void an_edit_stays_in_its_section(void **state)
{
    (void)state;
    static const struct {
        unsigned shard;
        const char *before;
        const char *after;
    } cases[] = {
        {1, "priority = 1\n[shard 1]\npriority = 2\n[shard 2]\npriority = 3\n",
         "priority = 1\n[shard 1]\npriority = 9\n[shard 2]\npriority = 3\n"},
        {1, "[shard 1]\nio = auto\n\n[shard 2]", "[shard 1]\nio = auto\npriority = 9\n\n[shard 2]"},
        {2, "[shard 1]\r\n[shard 2]", "[shard 1]\r\n[shard 2]\r\npriority = 9\r\n"},
        {0, "[shard 1]\nio = auto\n# keys\n",
         "[shard 1]\nio = auto\n\n[shard 0]\npriority = 9\n# keys\n"},
        {CONFIG_COMMON, "[shard 1]\npriority = 2\n", "priority = 9\n[shard 1]\npriority = 2\n"},
    };
    const struct config_change change = {.option = &option_table[OPTION_PRIORITY],
                                         .value = slice_of_string("9")};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf out = {0};
        config_edit_section(slice_of_string(cases[i].before), cases[i].shard, &change, 1, &out);
        buf_put_u8(&out, 0);
        assert_string_equal((const char *)out.data, cases[i].after);
        buf_done(&out);
    }
}

/* ---- random files ---- */

static uint64_t below(struct prng *prng, uint64_t end)
{
    return prng_between(prng, 0, end - 1);
}

static void put_blanks(struct prng *prng, struct buf *out)
{
    for (uint64_t i = below(prng, 3); i > 0; i--) {
        buf_put_u8(out, below(prng, 2) == 0 ? ' ' : '\t');
    }
}

static void put_name(struct prng *prng, const char *name, struct buf *out)
{
    const bool is_upper = below(prng, 2) == 0;
    if (below(prng, 3) == 0) {
        buf_print(out, is_upper ? "KVAPP_" : "kvapp-");
    }
    for (; *name != '\0'; name++) {
        const bool is_letter = *name >= 'a' && *name <= 'z';
        buf_put_u8(out, (uint8_t)(is_letter && is_upper                 ? *name - 'a' + 'A'
                                  : *name == '-' && below(prng, 2) == 0 ? '_'
                                                                        : *name));
    }
}

/* A path of any printable characters that the quotes around it allow. */
static void make_path(struct prng *prng, char quote, char ret_path[32])
{
    size_t size = 1 + below(prng, 30);
    for (size_t i = 0; i < size; i++) {
        char letter;
        do {
            letter = (char)(' ' + below(prng, '~' - ' ' + 1));
        } while (letter == quote || (quote == 0 && strchr(" #;\"'", letter) != NULL));
        ret_path[i] = letter;
    }
    ret_path[size] = '\0';
}

static void random_spellings_of_a_file_mean_the_same(void **state)
{
    (void)state;
    static const char *const ends[] = {"\n", "\r\n", "\r"};
    const uint64_t seed = 1977;
    print_message("seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    for (int round = 0; round < 3000; round++) {
        const char quote = "\0\"'"[below(&prng, 3)];
        const char *end = ends[below(&prng, 3)];
        char path[32];
        char cache[16];
        make_path(&prng, quote, path);
        (void)snprintf(cache, sizeof cache, "%uM", (unsigned)below(&prng, 900) + 1);
        const char *const names[] = {"data-dir", "cache-size"};
        const char *const values[] = {path, cache};
        struct buf text = {0};
        const size_t first = below(&prng, 2);
        for (size_t i = 0; i < 2; i++) {
            const size_t which = (first + i) % 2;
            if (below(&prng, 3) == 0) {
                buf_print(&text, "# data-dir = no%s", end);
            }
            put_blanks(&prng, &text);
            put_name(&prng, names[which], &text);
            put_blanks(&prng, &text);
            buf_put_u8(&text, '=');
            put_blanks(&prng, &text);
            buf_print(&text, "%.*s%s%.*s", quote != 0, &quote, values[which], quote != 0, &quote);
            put_blanks(&prng, &text);
            buf_print(&text, "%s%s", below(&prng, 2) == 0 ? " # b = c" : "", end);
        }
        struct mistakes mistakes;
        struct config_file *file = parse(buf_slice(&text), &mistakes);
        assert_string_equal(mistakes.text, "");
        assert_string_equal((const char *)file->settings[OPTION_DATA_DIR].text.data, path);
        assert_string_equal((const char *)file->settings[OPTION_CACHE_SIZE].text.data, cache);
        config_file_free(file);
        buf_done(&text);
    }
}

/* Without the # in front of them, the defaults of the example are valid. */
static void the_example_has_every_option_with_its_default(void **state)
{
    (void)state;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    config_example_print(out);
    assert_int_equal(fclose(out), 0);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option *option = &option_table[i];
        if (!config_file_has(option)) {
            continue;
        }
        char line[128];
        (void)snprintf(line, sizeof line, "\n#%s = ", option->name);
        char *found = strstr(text, line);
        assert_non_null(found);
        if (option->initial != NULL) {
            found[1] = ' ';
        }
    }
    struct mistakes mistakes;
    struct config_file *file = parse(slice_of_string(text), &mistakes);
    assert_string_equal(mistakes.text, "");
    assert_int_not_equal(file->settings[OPTION_CACHE_SIZE].line, 0);
    config_file_free(file);
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_may_be_written_in_many_forms),
        cmocka_unit_test(a_value_may_be_spelled_in_many_ways),
        cmocka_unit_test(signs_that_nobody_sees_are_named),
        cmocka_unit_test(a_new_path_that_is_not_in_utf8_is_doubtful),
        cmocka_unit_test(utf16_is_read),
        cmocka_unit_test(quotes_and_words_keep_signs_that_would_begin_a_comment),
        cmocka_unit_test(a_long_line_is_not_cut),
        cmocka_unit_test(every_mistake_is_reported_with_its_line_and_cure),
        cmocka_unit_test(files_that_are_not_text_are_explained),
        cmocka_unit_test(an_edit_leaves_the_rest_of_the_file),
        cmocka_unit_test(a_section_overrides_the_common_lines),
        cmocka_unit_test(mistakes_in_sections_are_explained),
        cmocka_unit_test(an_edit_stays_in_its_section),
        cmocka_unit_test(the_example_has_every_option_with_its_default),
        cmocka_unit_test(random_spellings_of_a_file_mean_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
