#include "config/config_example.h"

#include "config/config_file.h"

enum { LINE_WIDTH = 90 };

/* Prints text as comment lines. */
static void print_comment(FILE *out, const char *text)
{
    size_t column = 1;
    (void)fputc('#', out);
    while (*text != '\0') {
        const size_t size = strcspn(text, " ");
        if (column + 1 + size > LINE_WIDTH) {
            (void)fputs("\n#", out);
            column = 1;
        }
        (void)fprintf(out, " %.*s", (int)size, text);
        column += 1 + size;
        text += size;
        text += strspn(text, " ");
    }
    (void)fputc('\n', out);
}

void config_example_print(FILE *out)
{
    (void)fputs("# Options for `kvapp server`; see kvapp.conf(5). The comments show the defaults.\n"
                "# After editing this file, validate it with `kvapp config check FILE`.\n",
                out);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option *option = &option_table[i];
        if (!config_file_has(option)) {
            continue;
        }
        (void)fputc('\n', out);
        print_comment(out, option->help);
        char range[256];
        option_write_range(option, range, sizeof range);
        if (range[0] != '\0') {
            print_comment(out, range);
        }
        const char *value = option->type == OPTION_FLAG ? "no" : option->value_name;
        (void)fprintf(out, "#%s = %s\n", option->name,
                      option->initial != NULL ? option->initial : value);
    }
}
