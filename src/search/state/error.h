/* The text of an error in a definition, a query, an expression or a document. */
#ifndef SEARCH_STATE_ERROR_H
#define SEARCH_STATE_ERROR_H

/* A zeroed struct means no error. */
struct search_error {
    char text[256];
};

/* Keeps only the first error. Truncates the text, and replaces control characters with spaces. */
void search_error_set(struct search_error *error, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Calls search_error_set and returns false. */
#define search_fail(...) (search_error_set(__VA_ARGS__), false)

static inline bool search_has_failed(const struct search_error *error)
{
    return error->text[0] != '\0';
}

#endif
