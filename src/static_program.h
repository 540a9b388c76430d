/* The program without shared libraries, which `./dev static` makes: it runs on any Linux, so it
 * must not depend on the modules and options of one system. */
#ifndef STATIC_PROGRAM_H
#define STATIC_PROGRAM_H

/* Call it first: it changes how the C library finds names, and what OpenSSL reads. */
void static_program_begin(void);

#endif
