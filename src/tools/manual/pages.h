/* The manual pages of kvapp. */
#ifndef TOOLS_MANUAL_PAGES_H
#define TOOLS_MANUAL_PAGES_H

#include "config/options.h"

#include <stdio.h>

void page_program(FILE *out);                                         /* kvapp(1) */
void page_subcommand(FILE *out, const struct subcommand *subcommand); /* kvapp-server(1), ... */
void page_configuration(FILE *out);                                   /* kvapp.conf(5) */

#endif
