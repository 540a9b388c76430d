/* The exit statuses of the tools, and how a tool reports an error. */
#ifndef TOOLS_COMMON_EXIT_STATUS_H
#define TOOLS_COMMON_EXIT_STATUS_H

/* A shell that reads a pipe exits with the highest status of its commands. */
enum exit_status {
    EXIT_DONE = 0,
    EXIT_NOT = 1,       /* the key does not exist, has another revision, or is not a number */
    EXIT_FAILED = 1,    /* a tool failed, found damage, or skipped some keys */
    EXIT_USAGE = 2,     /* also for an input file or directory that cannot be read */
    EXIT_NO_ANSWER = 3, /* no reply, or the reply could not be printed */
};

/* Prints the line "kvapp SUBCOMMAND: message" to standard error. Returns `exit_status`. */
__attribute__((format(printf, 3, 4))) int
tool_error(const char *subcommand, enum exit_status exit_status, const char *format, ...);

#endif
