/* The administrator's terminal and browser. */
#ifndef CONSOLE_PROXY_DESKTOP_H
#define CONSOLE_PROXY_DESKTOP_H

#include <sys/types.h>

/* A zeroed struct is ready for use. */
struct desktop {
    pid_t opener; /* the process that opens the link; 0: none is running */
    bool has_input_ended;
};

/* Opens the link if the program runs at a terminal with a display. A failure is not reported,
 * because the link has been printed. */
void desktop_open_browser(struct desktop *desktop, const char *link);

/* Returns whether Enter was pressed since the last call. Does not wait. */
bool desktop_poll(struct desktop *desktop);

#endif
