/* The files of the web pages, as the program contains them. */
#include "console/pages/pages.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

static void a_file_is_found_by_its_path(void **state)
{
    const struct page_file *file = pages_find(slice_of_string("/common.css"));
    const struct slice beginning = slice_of_string("/* The look of all pages.");
    (void)state;
    assert_non_null(file);
    assert_string_equal(file->type, "text/css; charset=utf-8");
    assert_true(file->bytes.size > beginning.size);
    assert_memory_equal(file->bytes.data, beginning.data, beginning.size);
    assert_int_equal(file->bytes.data[file->bytes.size - 1], '\n');
}

static void a_browser_takes_scripts_for_scripts(void **state)
{
    (void)state;
    assert_string_equal(pages_find(slice_of_string("/common.js"))->type,
                        "text/javascript; charset=utf-8");
}

static void other_paths_have_no_file(void **state)
{
    (void)state;
    assert_null(pages_find(slice_of_string("")));
    assert_null(pages_find(slice_of_string("/")));
    assert_null(pages_find(slice_of_string("/common")));
    assert_null(pages_find(slice_of_string("/common.css/")));
    assert_null(pages_find(slice_of_string("/../common.css")));
    assert_null(pages_find(slice_of("/common.css", sizeof "/common.css")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_is_found_by_its_path),
        cmocka_unit_test(a_browser_takes_scripts_for_scripts),
        cmocka_unit_test(other_paths_have_no_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
