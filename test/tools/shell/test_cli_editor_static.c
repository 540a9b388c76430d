/* What the program without shared libraries knows of characters and terminals. The linker has
 * replaced the functions that are called here, as in that program. */
#include "base/utf8.h"

#include <errno.h>
#include <langinfo.h>
#include <locale.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <wchar.h>
#include <wctype.h>

#include <cmocka.h>

int tgetent(char *entry, const char *terminal);
char *tgetstr(const char *name, char **area);

static void characters_survive_the_way_there_and_back(void **state)
{
    (void)state;
    const char text[] = "a\xc3\xb6\xe6\x97\xa5\xf0\x9f\x98\x80";
    wchar_t characters[8];
    char back[sizeof text];
    assert_string_equal(nl_langinfo(CODESET), "UTF-8");
    assert_int_equal(mbstowcs(NULL, text, 0), 4);
    assert_int_equal(mbstowcs(characters, text, 8), 4);
    assert_int_equal(characters[3], 0x1f600);
    assert_int_equal(characters[4], 0);
    assert_int_equal(wcstombs(NULL, characters, 0), sizeof text - 1);
    assert_int_equal(wcstombs(back, characters, sizeof back), sizeof text - 1);
    assert_string_equal(back, text);
    assert_int_equal(wcstombs(back, characters, 5), 3); /* No part of a character. */
}

/* libedit reads a byte at a time, and must learn whether to wait for another one. */
static void bytes_are_a_character_or_its_beginning_or_neither(void **state)
{
    (void)state;
    static const char *const wrong[] = {"\x80", "\xc3(", "\xe6\x97(", "\xff", "\xed\xa0\x80"};
    wchar_t character = 0;
    mbstate_t none = {0};
    assert_int_equal(mbrtowc(&character, "\xe6\x97\xa5", 1, &none), -2);
    assert_int_equal(mbrtowc(&character, "\xe6\x97\xa5", 2, &none), -2);
    assert_int_equal(mbrtowc(&character, "\xe6\x97\xa5", 3, &none), 3);
    assert_int_equal(character, 0x65e5);
    assert_int_equal(mbrtowc(&character, "", 1, &none), 0);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        errno = 0;
        assert_int_equal(mbrtowc(&character, wrong[i], strlen(wrong[i]), &none), -1);
        assert_int_equal(errno, EILSEQ);
    }
}

static void characters_have_the_columns_of_a_terminal(void **state)
{
    (void)state;
    assert_int_equal(wcwidth(L'a'), 1);
    assert_int_equal(wcwidth(0xf6), 1);
    assert_int_equal(wcwidth(0x301), 0);
    assert_int_equal(wcwidth(0x65e5), 2);
    assert_int_equal(wcwidth(0x1f600), 2);
    assert_int_equal(wcwidth(0x1b), -1);
    assert_true(iswprint(0x65e5) && iswalpha(0xf6) && !iswprint(0x85) && !iswalnum(L'-'));
}

static void only_a_dumb_terminal_lacks_sequences(void **state)
{
    (void)state;
    assert_int_equal(setenv("TERM", "a-new-one", 1), 0);
    assert_int_equal(tgetent(NULL, "a-new-one"), 1);
    assert_string_equal(tgetstr("ce", NULL), "\033[K");
    assert_null(tgetstr("IC", NULL));
    assert_int_equal(setenv("TERM", "dumb", 1), 0);
    assert_int_equal(tgetent(NULL, "dumb"), 1);
    assert_null(tgetstr("ce", NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(characters_survive_the_way_there_and_back),
        cmocka_unit_test(bytes_are_a_character_or_its_beginning_or_neither),
        cmocka_unit_test(characters_have_the_columns_of_a_terminal),
        cmocka_unit_test(only_a_dumb_terminal_lacks_sequences),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
