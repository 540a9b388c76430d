/* An example of a configuration file. */
#ifndef CONFIG_CONFIG_EXAMPLE_H
#define CONFIG_CONFIG_EXAMPLE_H

#include <stdio.h>

/* Prints a configuration file with every option as a comment, with its explanation and default. */
void config_example_print(FILE *out);

#endif
