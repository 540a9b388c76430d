/* The files that the build generates from the tables of options and commands. */
#ifndef TOOLS_MANUAL_MANUAL_H
#define TOOLS_MANUAL_MANUAL_H

#include "config/options.h"

#include <stdio.h>

/* ---- completion.c ---- */

void completion_bash(FILE *out);
void completion_zsh(FILE *out);
void completion_fish(FILE *out);

/* ---- pages.c ---- */

void page_program(FILE *out);                                         /* kvapp(1) */
void page_subcommand(FILE *out, const struct subcommand *subcommand); /* kvapp-server(1), ... */
void page_configuration(FILE *out);                                   /* kvapp.conf(5) */

#endif
