/* The files of the web pages, which are embedded in the binary: README.md. */
#ifndef CONSOLE_PAGES_PAGES_H
#define CONSOLE_PAGES_PAGES_H

#include "base/bytes.h"

struct page_file {
    const char *path; /* such as "/common.css" */
    const char *type; /* for Content-Type */
    struct slice bytes;
};

/* The build writes this table with embed.sh. The path of its last row is NULL. */
extern const struct page_file page_files[];

/* HTTP headers for these files and for the data that they load, each with its line end. The browser
 * then loads scripts and other resources only from this server, and other sites can neither frame
 * the page nor read it. `sources` are further origins from which scripts may fetch, each after a
 * space. */
#define PAGE_HEADERS PAGE_HEADERS_WITH("")
#define PAGE_HEADERS_WITH(sources)                                                                 \
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "           \
    "connect-src 'self'" sources "; img-src 'self' data:; base-uri 'none'; form-action 'none'; "   \
    "frame-ancestors 'none'\r\n"                                                                   \
    "X-Frame-Options: DENY\r\n"                                                                    \
    "X-Content-Type-Options: nosniff\r\n"                                                          \
    "Cross-Origin-Resource-Policy: same-origin\r\n"                                                \
    "Referrer-Policy: no-referrer\r\n"

/* Returns NULL if there is no file with this path. */
const struct page_file *pages_find(struct slice path);

#endif
